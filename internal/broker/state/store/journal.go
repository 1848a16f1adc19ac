package store

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// journalLength is how many changes a journal keeps at least.
const journalLength = 1024

// ProgressPrefix begins the names of the tables that change with the flow of messages. The journal leaves them out.
const ProgressPrefix = "progress-"

// Change names a row that a command has put or deleted.
type Change struct {
	Kind  entry.Kind // KindPutTopic, KindPutGroup, KindPopMode, KindPutRecord or KindPutOverride, also for a deletion
	Scope string     // the group of a pop mode, or the table of a record
	Name  string
}

// Journal lists the latest changes of topics, groups, pop modes, records and overrides, so that a reader need not compare whole tables. It is a
// view that stores nothing. The zero value is ready for use. Read it under the state lock.
type Journal struct {
	changes []Change
	first   int64 // the number of changes[0]
	signal  atomic.Pointer[chan struct{}]
}

var _ shard.Restorer = (*Journal)(nil)

// End is the number of the next change.
func (j *Journal) End() int64 { return j.first + int64(len(j.changes)) }

// Since lists the changes from a number on. complete is false if the journal has dropped some of them.
func (j *Journal) Since(number int64) (changes []Change, complete bool) {
	if number < j.first {
		return nil, false
	}
	return slices.Clone(j.changes[number-j.first:]), true
}

// Changed returns a channel that is closed at the next change. It needs no lock.
func (j *Journal) Changed() <-chan struct{} {
	for {
		if c := j.signal.Load(); c != nil {
			return *c
		}
		j.signal.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (j *Journal) notify() {
	if c := j.signal.Swap(nil); c != nil {
		close(*c)
	}
}

// Commands implements shard.CommandView.
func (*Journal) Commands() []entry.Kind {
	return []entry.Kind{
		entry.KindPutTopic, entry.KindDeleteTopic, entry.KindPutGroup, entry.KindDeleteGroup, entry.KindPopMode, entry.KindPutRecord,
		entry.KindPutOverride, entry.KindDeleteOverride,
	}
}

// FoldCommand implements shard.CommandView.
func (j *Journal) FoldCommand(_ shard.At, raw entry.Raw) error {
	command, err := raw.Parse()
	if err != nil {
		return err
	}
	change := changeOf(command)
	if change.Kind == entry.KindPutRecord && strings.HasPrefix(change.Scope, ProgressPrefix) {
		return nil
	}
	if len(j.changes) == 2*journalLength {
		j.changes, j.first = slices.Delete(j.changes, 0, journalLength), j.first+journalLength
	}
	j.changes = append(j.changes, change)
	j.notify()
	return nil
}

func changeOf(command entry.Command) Change {
	switch c := command.(type) {
	case *entry.PutTopic:
		return Change{Kind: entry.KindPutTopic, Name: c.Topic.Name}
	case *entry.DeleteTopic:
		return Change{Kind: entry.KindPutTopic, Name: c.Name}
	case *entry.PutGroup:
		return Change{Kind: entry.KindPutGroup, Name: c.Group.Name}
	case *entry.DeleteGroup:
		return Change{Kind: entry.KindPutGroup, Name: c.Name}
	case *entry.PopMode:
		return Change{Kind: entry.KindPopMode, Scope: c.Group, Name: c.Topic}
	case *entry.PutRecord:
		return Change{Kind: entry.KindPutRecord, Scope: c.Table, Name: c.Key}
	}
	return Change{Kind: entry.KindPutOverride}
}

// Load implements shard.View.
func (*Journal) Load(*kv.Store) error { return nil }

// Checkpoint implements shard.View.
func (*Journal) Checkpoint() (write func(*kv.Batch), done func()) {
	return func(*kv.Batch) {}, func() {}
}

// Lasting implements shard.Restorer.
func (*Journal) Lasting() []string { return nil }

// Reset implements shard.Restorer. No earlier number is complete afterwards.
func (j *Journal) Reset() {
	j.changes, j.first = nil, j.End()+1
	j.notify()
}
