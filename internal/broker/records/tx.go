package records

import "github.com/metaqio/metaq/internal/broker/store"

// AddTo adds changes to the entry of a Tx, for a table whose writer orders its changes by itself. Conditions are not checked.
// REQUIRES: the store allows entry.KindPutRecord.
func AddTo(tx *store.Tx, changes ...Change) error {
	for _, c := range changes {
		if err := c.check(); err != nil {
			return err
		}
		tx.Batch.Command(&c.put)
	}
	return nil
}
