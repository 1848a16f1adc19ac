package monitoring

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/backups"
)

func TestTheAgeOfTheNewestBackup(t *testing.T) {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	e := newExporter(b, Config{})
	e.opts.Control = b
	require.NotContains(t, ask(e).Body.String(), "metaq_backup_")

	status := backups.Status{Newest: &backups.Backup{Time: b.Records.Now().Add(-5000 * time.Second)}}
	require.NoError(t, b.Records.Write(t.Context(), backups.Table.Put(backups.Key, status)))
	require.Regexp(t, `metaq_backup_age_seconds{cluster="\w*"} 5\d\d\d\b`, ask(e).Body.String())
}
