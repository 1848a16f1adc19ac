package queue

import (
	"sort"

	"github.com/metaqio/metaq/internal/storage/isolation"
	"github.com/metaqio/metaq/message"
)

// The index has the messages of Kafka's transactions like any others, and Read and Stored return them all. Whoever hands messages to a
// client passes the entries through Committed.

// Isolation returns the open and aborted offsets; nil if the queue has had no transaction. It needs no lock.
func (q *Queue) Isolation() *isolation.Queue { return q.isolation.Load() }

// SetIsolation sets the result of Isolation, and wakes the readers. Only the log writer may call it.
func (q *Queue) SetIsolation(state *isolation.Queue) {
	q.isolation.Store(state)
	q.wake()
}

// StableEnd is the offset at which readers of committed messages stop: the first one of an open transaction, or else End.
func (q *Queue) StableEnd() message.QueueOffset {
	if state := q.Isolation(); state != nil {
		return min(max(state.FirstOpen(), q.Min()), q.end)
	}
	return q.end
}

// Count returns the number of offsets from one to the end that are not aborted.
func (q *Queue) Count(from message.QueueOffset) int64 {
	return max(int64(q.end-from), 0) - q.Isolation().CountAborted(from, q.end)
}

// Committed cuts entries off at the stable end, and returns that end or [isolation.None]. Aborted entries get the size 0, like those of
// lost messages. It needs no lock, but has to be called after the entries were read.
func (q *Queue) Committed(entries []Entry) (_ []Entry, end message.QueueOffset) {
	state := q.Isolation()
	if state == nil {
		return entries, isolation.None
	}
	end = max(state.FirstOpen(), q.Min())
	entries = entries[:sort.Search(len(entries), func(i int) bool { return entries[i].Offset >= end })]
	q.HideAborted(entries)
	return entries, end
}

// HideAborted is Committed for a reader that also wants the messages of open transactions.
func (q *Queue) HideAborted(entries []Entry) {
	state := q.Isolation()
	var next isolation.Range
	for i := 0; state != nil && i < len(entries); i++ {
		e := &entries[i]
		if e.Offset >= next.End {
			next = state.NextAborted(e.Offset)
		}
		if e.Offset >= next.From {
			e.Size = 0
		}
	}
}
