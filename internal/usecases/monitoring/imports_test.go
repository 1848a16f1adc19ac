package monitoring

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
)

func TestEachImportHasItsLagAndSilence(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	e := newExporter(b, Config{})
	e.opts.Control = b
	require.NotContains(t, ask(e).Body.String(), "metaq_import_")

	then := b.Records.Now().Add(-5000 * time.Second)
	require.NoError(t, b.Records.Write(t.Context(),
		importing.Imports.Put("east", importing.Import{Phase: importing.Following, Reported: then, Progress: importing.Progress{Lag: 42}}),
		importing.Imports.Put("west", importing.Import{Phase: importing.Moved, Reported: then})))
	text := ask(e).Body.String()
	require.Contains(t, text, `metaq_import_lag_messages{broker="east"} 42`+"\n")
	require.Regexp(t, `metaq_import_silence_seconds{broker="east"} 5\d\d\d\b`, text)
	require.Contains(t, text, `metaq_import_silence_seconds{broker="west"} 0`+"\n")
	requireNoLintProblems(t, text)
}
