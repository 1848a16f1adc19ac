package kv

import (
	"context"
	"fmt"
)

// CompactViewKeys frees the space of the views' overwritten keys. It is for a store whose keys are all written again before each flush: the
// engine would keep up to eight copies of them. It does nothing while records take most of the store, because they would be rewritten too.
func (s *Store) CompactViewKeys() error {
	first, end := []byte{1}, []byte{0xff} // the store's own keys and the records begin with 0
	keys, err := pebbleDB(s).EstimateDiskUsage(first, end)
	if err != nil {
		return fmt.Errorf("measure the keys of the views: %w", err)
	}
	records, err := pebbleDB(s).EstimateDiskUsage([]byte{0}, first)
	if err != nil {
		return fmt.Errorf("measure the kept records: %w", err)
	}
	if keys < max(records, leastReclaimed) {
		return nil
	}
	if err := s.compact(first, end); err != nil {
		return fmt.Errorf("compact the keys of the views: %w", err)
	}
	return nil
}

func (s *Store) compact(first, end []byte) error {
	return s.state.unlessAbandoned(func() error { return pebbleDB(s).Compact(context.Background(), first, end, false) })
}
