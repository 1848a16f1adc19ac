package store

import (
	"bytes"
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/topic"
)

// Tx reads the views and collects changes in one batch, which is stored atomically. From Begin to Finish or Unlock it holds the state lock:
// do not block, and call nothing that takes that lock. A Tx belongs to one goroutine, which may reuse it.
type Tx struct {
	Batch   *shard.Batch
	Config  *config.Config
	Term    uint64 // see shard.Batch.Term; 0: this node does not lead
	Durable bool   // a response confirms that the commands are stored, so they are synced
	Prompt  bool   // the commits may not wait for a later batch
	// Version changes with the configuration and the tables of topics, groups and records. Lookups cached under another version are
	// invalid.
	Version int64
	// Admission is what Admit reads.
	Admission admission.State

	store   *Store
	limits  admission.Limiter // nil until it is needed
	changes [4]int64          // of the tables, in this Version
	known   map[string]*Topic
	last    *Topic

	// The offsets that were looked up last; invalid once the state lock is released.
	lastPair  Pair
	lastTable *offset.Table

	commits       []pendingCommit
	items         [1]entry.QueueAt
	commitCommand entry.CommitOffsets
}

// Topic is a topic's configuration with its queues.
type Topic struct {
	Name   []byte
	Config *topic.Topic
	Queues *queue.Topic
}

// MaxKnown bounds the look-ups that are remembered with a Tx.
const MaxKnown = 1024

// NewTx creates a Tx that has not begun.
func (s *Store) NewTx() *Tx { return &Tx{store: s, known: map[string]*Topic{}} }

// Begin begins a new Tx with a new batch.
func (s *Store) Begin() *Tx {
	tx := s.NewTx()
	tx.Begin(&shard.Batch{Done: s.BatchCompleted})
	return tx
}

// Begin takes the state lock for reading. Changes are collected in batch.
func (tx *Tx) Begin(batch *shard.Batch) {
	s := tx.store
	tx.Term = s.Term() // before the views
	s.Shard.RLock()
	if s.commitsMayHaveFailed.Load() && s.commitsMayHaveFailed.Swap(false) {
		s.Offsets.Forget()
	}
	tx.Batch, tx.lastTable = batch, nil
	if conf, changes := s.Config(), [...]int64{s.Topics.Changes(), s.Queues.LightsGone(), s.Groups.Changes(), s.Records.Changes()}; conf != tx.Config || changes != tx.changes {
		clear(tx.known)
		tx.Config, tx.Admission, tx.changes, tx.last = conf, s.admissionState(conf), changes, nil
		tx.Admission.Caches = true
		tx.Version++
	}
}

// Unlock releases the state lock and leaves the batch unchanged, for a later Begin or to be dropped.
func (tx *Tx) Unlock() { tx.store.Shard.RUnlock() }

// Finish releases the state lock and returns the batch, which the caller must submit unless it is empty.
func (tx *Tx) Finish() *shard.Batch {
	tx.flushCommits()
	if tx.store.Replicated() && !tx.Batch.Empty() {
		tx.Batch.Term = cmp.Or(tx.Batch.Term, tx.Term, noTerm)
	}
	tx.Unlock()
	return tx.Batch
}

// Commit is Finish and [Store.Submit].
func (tx *Tx) Commit(ctx context.Context) error { return tx.store.Submit(ctx, tx.Finish()) }

// Find looks up a topic; nil when there is none.
func (tx *Tx) Find(name []byte) *Topic {
	if tx.last != nil && bytes.Equal(tx.last.Name, name) {
		return tx.last
	}
	d := tx.known[string(name)]
	if d == nil {
		t := tx.store.TopicOf(name)
		if t == nil {
			return nil
		}
		if len(tx.known) >= MaxKnown {
			clear(tx.known)
		}
		d = &Topic{Name: []byte(t.Name), Config: t, Queues: tx.store.Queues.Topic(name)}
		tx.known[t.Name] = d
	}
	tx.last = d
	return d
}

// Queue is one of the topic's queues; nil when it, or the topic, does not exist.
func (t *Topic) Queue(id int32) *queue.Queue {
	if t == nil || id < 0 || int(id) >= len(t.Queues.Queues) {
		return nil
	}
	return t.Queues.Queues[id]
}
