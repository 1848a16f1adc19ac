package backups

import (
	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/cluster/health"
)

// Restores has one record, under Key, in a cluster that comes from a backup. Part of the on-disk format.
const Restores = records.Table[health.Restore]("restores")

// HoldFormat is the data format of a restored folder that holds an import. An older release would let the copy take the original's clients.
const HoldFormat = 13

// Restored returns the restore that a cluster comes from; nil if there was none.
func Restored(control *records.Store) *health.Restore {
	if row, ok := Restores.Get(control, Key); ok {
		return &row.Value
	}
	return nil
}
