package alarm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/backups"
	"github.com/metaqio/metaq/internal/broker/sample"
)

func TestABackupIsMissedFromTheFirstAttemptOn(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		require.Empty(t, w.after(100*time.Hour, &sample.Sample{}))
		status, control := backups.Status{Begun: w.records.Now()}, w.opts.Broker.Config().Name
		require.NoError(t, w.records.Write(t.Context(), backups.Table.Put(backups.Key, status)))
		require.Empty(t, w.after(26*time.Hour, &sample.Sample{}))
		require.Equal(t, []string{"all firing " + control}, w.after(time.Minute, &sample.Sample{}))

		status.Newest = &backups.Backup{ID: "b1", Time: w.records.Now(), Place: "/backup"}
		require.NoError(t, w.records.Write(t.Context(), backups.Table.Put(backups.Key, status)))
		var told []string
		for range calmSamples {
			told = append(told, w.after(time.Minute, &sample.Sample{})...)
		}
		require.Equal(t, []string{"all resolved " + control}, told)
		require.Equal(t, []string{"all firing " + control}, w.after(26*time.Hour, &sample.Sample{}))
		require.Contains(t, w.find(&sample.Sample{})[key{BackupAge, control}].summary, "old: b1 in /backup")
	})
}
