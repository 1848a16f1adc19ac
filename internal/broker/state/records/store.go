package records

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// MaxBytes bounds a record. It is half of what the smallest log takes in one entry. Only a principal may be larger, in LargeFormat.
const MaxBytes = 64 << 10

// LargeFormat is the data format that a record above MaxBytes needs. An older release could neither change it nor copy it to a shard.
const LargeFormat = 12

// ErrConflict says that a record did not have the expected version. Nothing was written.
var ErrConflict = refusal.New(refusal.Conflict, "somebody else has changed this meanwhile: look at it again, and repeat the request")

// Store reads and writes the record tables of a shard.
type Store struct {
	store *store.Store
	// writing is taken from the comparison of versions until the write is folded or has failed. The log therefore needs no conditions, and
	// means the same if a part of it is lost.
	writing chan struct{}
	// transfers has one value while no transfer runs: the Transfer.pending of the last one.
	transfers chan chan struct{}
}

// New returns the records of a store. There must be only one for each.
func New(st *store.Store) *Store {
	s := &Store{store: st, writing: make(chan struct{}, 1), transfers: make(chan chan struct{}, 1)}
	s.transfers <- nil
	return s
}

// Now is the time by the broker's clock, in UTC.
func (s *Store) Now() time.Time { return time.UnixMilli(s.store.Now()).UTC() }

// Past reports whether a time has passed according to a clock that has been stable for a while, so that data may safely be deleted as
// expired.
func (s *Store) Past(t time.Time) bool { return s.store.Clock.Old() >= t.UnixMilli() }

// Change sets or removes a record when it is written.
type Change struct {
	put    entry.PutRecord
	expect *uint64
	err    error
}

// If makes the write depend on the record's version; with 0 the record must not exist.
func (c Change) If(version uint64) Change {
	c.expect = &version
	return c
}

func (c Change) size() int {
	const framing = 16
	return len(c.put.Table) + len(c.put.Key) + len(c.put.Value) + framing
}

// Large reports whether the record exceeds MaxBytes.
func (c Change) Large() bool { return c.size() > MaxBytes }

func (c Change) check() error {
	switch {
	case c.err != nil:
		return fmt.Errorf("encode record %q of %s: %w", c.put.Key, c.put.Table, c.err)
	case c.put.Key == "":
		return refusal.New(refusal.InvalidParameter, "a record of %s needs a name", c.put.Table)
	case c.Large() && c.put.Table != admission.Principals: // the log bounds those
		return refusal.New(refusal.InvalidParameter, "a record of %s would have %d bytes, the limit is %d", c.put.Table, c.size(), MaxBytes)
	}
	return nil
}

// Write stores all changes or none, and waits until they can be read. Only the leader can. If ctx ends first, they may be stored all the same.
func (s *Store) Write(ctx context.Context, changes ...Change) error {
	return s.write(ctx, false, changes)
}

// WriteSynced is Write for changes that have to survive a power cut with async durability too.
func (s *Store) WriteSynced(ctx context.Context, changes ...Change) error {
	return s.write(ctx, true, changes)
}

func (s *Store) write(ctx context.Context, sync bool, changes []Change) error {
	if len(changes) == 0 {
		return nil
	}
	for _, c := range changes {
		if err := c.check(); err != nil {
			return err
		}
	}
	if err := s.store.Allow(entry.KindPutRecord); err != nil {
		return err
	}
	select {
	case s.writing <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	tx := s.store.NewTx()
	tx.Begin(&shard.Batch{Sync: sync, Done: func(*shard.Batch) { <-s.writing }})
	for _, c := range changes {
		if c.expect != nil && *c.expect != s.version(&c.put) {
			tx.Unlock()
			<-s.writing
			return ErrConflict
		}
		tx.Batch.Command(&c.put)
	}
	tx.Durable = true
	return tx.Commit(ctx)
}

// version is that of the record which a command would replace. REQUIRES: the state lock, shared.
func (s *Store) version(put *entry.PutRecord) uint64 {
	if r := s.store.Records.Table(put.Table).Get([]byte(put.Key)); r != nil {
		return r.Version
	}
	return 0
}

// WriteAll stores any number of changes in order, in as many entries as they need. After an error the first ones may be stored.
func (s *Store) WriteAll(ctx context.Context, changes ...Change) error {
	return s.writeAll(ctx, false, changes)
}

// WriteAllSynced is WriteAll for changes that have to survive a power cut with async durability too.
func (s *Store) WriteAllSynced(ctx context.Context, changes ...Change) error {
	return s.writeAll(ctx, true, changes)
}

func (s *Store) writeAll(ctx context.Context, sync bool, changes []Change) error {
	from, size := 0, 0
	for i, c := range changes {
		if size += c.size(); size > MaxBytes {
			if err := s.Write(ctx, changes[from:i]...); err != nil {
				return err
			}
			from, size = i, c.size()
		}
	}
	return s.write(ctx, sync, changes[from:])
}

// Follow raises the format of a replica's folder as records arrive from the leader, until ctx ends.
func (s *Store) Follow(ctx context.Context) error {
	for {
		changed := s.store.Records.Changed("")
		var retry <-chan time.Time
		if err := s.store.FollowFormat(); err != nil {
			s.store.Log.Warn("the data folder does not name its format yet; that is tried again", "error", err)
			retry = time.After(formatRetry)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

// formatRetry is the pause between attempts to raise the format.
const formatRetry = 10 * time.Second
