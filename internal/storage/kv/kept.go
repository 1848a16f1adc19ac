package kv

import (
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/metaqio/metaq/message"
)

// keptKey is, with a position behind it, the key of a record that outlives its place in the log. Do not change.
var keptKey = []byte{0, 'k'}

const keptSize = 10

// KeptKey is the key of the record that is kept for a position.
func KeptKey(pos message.Position) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, keptSize), keptKey...), uint64(pos))
}

// Keep stores the record at a position of the log, which is about to go there.
func (b *Batch) Keep(pos message.Position, record []byte) { b.Set(KeptKey(pos), record) }

// Release says that a record is not needed any more, wherever it is. Nearly all still lie in the log, and cost nothing.
func (b *Batch) Release(pos message.Position) {
	if int64(pos) < b.store.kept.Load() {
		b.Delete(KeptKey(pos))
		b.Set(keyOfReleased(pos), nil) // for the copy, see again.go
	}
}

// CommitKept makes records before a position visible, and safe with the next Flush. They are true for the whole log, so the
// place up to which the store is true stays.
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
