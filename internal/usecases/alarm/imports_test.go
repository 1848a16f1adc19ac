package alarm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
)

func TestAnImportStallsUntilItsBrokerHasMoved(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		i := importing.Import{Source: importing.Source{Shard: "east"}, Phase: importing.Following, Reported: w.records.Now()}
		i.Progress.Problem = "connection refused"
		require.NoError(t, w.records.Write(t.Context(), importing.Imports.Put(i.Shard, i)))
		require.Empty(t, w.after(10*time.Minute, &sample.Sample{}))
		require.Equal(t, []string{"all firing east"}, w.after(time.Minute, &sample.Sample{}))
		require.Equal(t, "The import of broker east has made no progress for 11m0s: connection refused", w.find(&sample.Sample{})[key{ImportStalled, "east"}].summary)

		i.Phase = importing.Moved
		require.NoError(t, w.records.Write(t.Context(), importing.Imports.Put(i.Shard, i)))
		var told []string
		for range calmSamples {
			told = append(told, w.after(time.Minute, &sample.Sample{})...)
		}
		require.Equal(t, []string{"all resolved east"}, told)
	})
}
