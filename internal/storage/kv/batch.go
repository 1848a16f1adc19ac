package kv

import "fmt"

// Batch is a set of changes that are committed atomically. It is not safe for concurrent use.
type Batch struct {
	b     opaque
	store *Store
	err   error

	owners map[uint64]bool // for which it has retained records
}

// Set gives key a value; both are copied.
func (b *Batch) Set(key, value []byte) { b.keep(pebbleBatch(b).Set(key, value, nil)) }

// Delete removes key; a key that is not there is no error.
func (b *Batch) Delete(key []byte) { b.keep(pebbleBatch(b).Delete(key, nil)) }

// DeleteRange removes all keys k with from <= k < to.
func (b *Batch) DeleteRange(from, to []byte) { b.keep(pebbleBatch(b).DeleteRange(from, to, nil)) }

// Fail records an error in preparing the batch, so that the batch cannot be committed.
func (b *Batch) Fail(err error) { b.keep(err) }

func (b *Batch) keep(err error) {
	if b.err == nil && err != nil {
		b.err = fmt.Errorf("fill batch: %w", err)
	}
}
