package kv

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Reader reads either the live store or a snapshot.
type Reader struct{ from opaque }

// Snapshot is a consistent view of the store at one moment. Close it soon, because it delays the removal of deleted data.
type Snapshot struct {
	Reader
	of    opaque
	state *state
}

// Snapshot takes one; that costs next to nothing.
//
//go:noinline
func (s *Store) Snapshot() Snapshot {
	of := pebbleDB(s).NewSnapshot()
	return Snapshot{Reader{of}, of, s.state}
}

// Close releases the snapshot.
func (s Snapshot) Close() error {
	if err := s.state.unlessAbandoned(s.of.Close); err != nil {
		return fmt.Errorf("close snapshot of view store: %w", err)
	}
	return nil
}

// Get calls fn with the value of key, which is valid until fn returns. When there
// is no such key, fn is not called and the error is nil.
func (r Reader) Get(key []byte, fn func(value []byte) error) error {
	v, closer, err := pebbleReader(r).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return reading("read", err)
	}
	return errors.Join(fn(v), closer.Close())
}

// Scan calls fn for all keys k with from <= k < to in ascending order; key and
// value are valid until fn returns. It ends early when fn returns false.
func (r Reader) Scan(from, to []byte, fn func(key, value []byte) (more bool)) error {
	return r.scan(from, to, false, fn)
}

// ScanBackward is Scan in descending order.
func (r Reader) ScanBackward(from, to []byte, fn func(key, value []byte) (more bool)) error {
	return r.scan(from, to, true, fn)
}

func (r Reader) scan(from, to []byte, backward bool, fn func(key, value []byte) (more bool)) error {
	it, err := pebbleReader(r).NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return reading("scan", err)
	}
	first, next := it.First, it.Next
	if backward {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		if !fn(it.Key(), it.Value()) {
			break
		}
	}
	if err := it.Close(); err != nil {
		return reading("scan", err)
	}
	return nil
}

func reading(what string, err error) error {
	if pebble.IsCorruptionError(err) {
		err = damage(err)
	}
	return fmt.Errorf("%s view store: %w", what, err)
}
