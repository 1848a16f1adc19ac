package backups

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/cluster/health"
)

// Restores has one record, under Key, in a cluster that comes from a backup. Part of the on-disk format.
const Restores = records.Table[health.Restore]("restores")

// BlockedImportFormat is the data format of a restored folder in which an import is blocked. An older release would let the copy take the original's
// clients.
const BlockedImportFormat = 13

// Restored returns the restore that a cluster comes from; nil if there was none.
func Restored(control *records.Store) *health.Restore {
	if row, ok := Restores.Get(control, Key); ok {
		return &row.Value
	}
	return nil
}

// CheckReleased refuses a step of an import that is blocked because the cluster is a restored copy.
func CheckReleased(control *records.Store, shard string, begun time.Time) error {
	if !Restored(control).BlocksImport(shard, begun) {
		return nil
	}
	return &refusal.Error{
		Reason: refusal.IllegalOperation, Text: "this cluster is a restored copy, and the import of " + shard + " belongs to the original",
		Next: "name a node of the original; if this copy replaces that, run `metaq backup release`",
	}
}
