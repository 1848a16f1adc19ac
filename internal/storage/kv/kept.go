package kv

import (
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/metaqio/metaq/message"
)

// keptKey, followed by a position, is the key of a record that is kept after retention has deleted its segment. Do not change.
var keptKey = []byte{0, 'k'}

const keptSize = 10

// KeptKey is the key of the record that is kept for a position.
func KeptKey(pos message.Position) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, keptSize), keptKey...), uint64(pos))
}

// Keep stores a copy of the record at pos, whose segment is about to be deleted.
func (b *Batch) Keep(pos message.Position, record []byte) { b.Set(KeptKey(pos), record) }

// Release deletes the kept copy of a record that is no longer needed. Most records have no copy, and releasing them costs nothing.
func (b *Batch) Release(pos message.Position) {
	if int64(pos) < b.store.kept.Load() {
		b.Delete(KeptKey(pos))
		b.Set(keyOfReleased(pos), nil) // for the copy, see rebuild.go
	}
}

// CommitKept makes the kept records before a position visible, and durable with the next Flush. It leaves the applied position unchanged,
// because kept records do not depend on it.
func (s *Store) CommitKept(b *Batch, before message.Position) error {
	if int64(before) > s.kept.Load() {
		s.kept.Store(int64(before))
	}
	return s.commit(b)
}

// Kept appends the record that was at a position of the log to dst; found is false when it was not kept.
func (r Reader) Kept(dst []byte, pos message.Position) (record []byte, found bool, err error) {
	err = r.Get(KeptKey(pos), func(b []byte) error {
		dst, found = append(dst, b...), true
		return nil
	})
	return dst, found, err
}

// loadKept finds out up to where records are kept.
func (s *Store) loadKept() error {
	it, err := pebbleDB(s).NewIter(&pebble.IterOptions{LowerBound: keptKey, UpperBound: PrefixEnd(keptKey)})
	if err != nil {
		return fmt.Errorf("look for kept records: %w", err)
	}
	if it.Last() && len(it.Key()) == keptSize {
		s.kept.Store(int64(binary.BigEndian.Uint64(it.Key()[len(keptKey):])) + 1)
	}
	if err := it.Close(); err != nil {
		return reading("look for kept records in", err)
	}
	return nil
}
