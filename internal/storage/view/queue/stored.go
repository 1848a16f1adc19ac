package queue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"github.com/metaqio/metaq/message"
)

// Stored is what is needed to read entries of a queue from the store without a lock.
type Stored struct {
	q   *Queue
	end message.QueueOffset // entries before it are in the store
}

// Queue is the queue that is read.
func (s Stored) Queue() *Queue { return s.q }

// End is the offset up to which the store has everything.
func (s Stored) End() message.QueueOffset { return s.end }

// Stored captures what is needed to read the store. REQUIRES: the state lock, shared.
func (q *Queue) Stored() Stored {
	return Stored{q: q, end: q.persisted}
}

// Read fills dst with entries from the store, from offset on. It may return fewer
// than are there and reads the disk; call it without any lock.
func (s Stored) Read(from message.QueueOffset, dst []Entry) (n int, err error) {
	if s.q.topic.kind != dense {
		return s.readSparse(from, dst)
	}
	if s.q.topic.thinned.Load() {
		return s.readThinned(from, dst)
	}
	skip := int(from % chunkEntries)
	var broken error
	err = s.scan(int64(from/chunkEntries), func(packed []byte) bool {
		found, bad := unpack(packed, skip, dst[n:])
		n, skip, broken = n+found, 0, bad
		return bad == nil && n < len(dst)
	})
	if err = errors.Join(err, broken); err != nil {
		return 0, fmt.Errorf("read queue index: %w", err)
	}
	for i := range dst[:n] {
		dst[i].Offset = from + message.QueueOffset(i)
	}
	return n, nil
}

// scan hands over the packed chunks that follow each other from number no on, until fn says that it is enough.
func (s Stored) scan(no int64, fn func(packed []byte) bool) error {
	t := s.q.topic
	lower, upper := indexKey(nil, t.id, s.q.id, no), indexKey(nil, t.id, s.q.id, int64(s.end/chunkEntries)+1)
	return t.view.store.Scan(lower, upper, func(k, v []byte) bool {
		if int64(binary.BigEndian.Uint64(k[14:])) != no {
			return false // a gap: given up by retention, or not written yet
		}
		no++
		return fn(v)
	})
}

// Min is the smallest offset whose message retention has left, in the log or in the archive. It needs no lock, nor do the next two.
func (q *Queue) Min() message.QueueOffset {
	if archived := q.archived.Load(); archived > 0 {
		return min(message.QueueOffset(archived-1), q.Indexed())
	}
	return q.Indexed()
}

// Indexed is the smallest offset that the index has. Earlier messages are in the archive, or gone.
func (q *Queue) Indexed() message.QueueOffset { return message.QueueOffset(q.min.Load()) }

// Archived reports whether the archive has messages of the queue.
func (q *Queue) Archived() bool { return q.archived.Load() > 0 }

// SetArchived says which offsets the archive has. The view does not store that.
func (q *Queue) SetArchived(from, end message.QueueOffset) {
	if from >= end || q.topic.kind != dense {
		from = -1
	}
	q.archived.Store(int64(from) + 1)
}

// raise makes the smallest offset at least off. What is before it leaves the store with the next checkpoint.
func (q *Queue) raise(off message.QueueOffset) {
	for {
		before := q.min.Load()
		if int64(off) <= before {
			return
		}
		if q.min.CompareAndSwap(before, int64(off)) {
			break
		}
	}
	if q.topic.kind == dense {
		off /= chunkEntries
	}
	q.topic.view.dropStored(q, int64(off))
}

// dropStored has the next checkpoint delete the chunks or entries of a queue before a number, and then write the new ones.
func (v *View) dropStored(q *Queue, before int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.trimmed = append(v.trimmed, trimmed{q, before})
}

// Bounds captures what Trim needs of every queue that reaches back before the start of the log, as far as is known. REQUIRES: the state
// lock, shared.
func (v *View) Bounds() (out []Bound) {
	for _, t := range v.topics {
		start := t.Start()
		for _, q := range t.Queues {
			if q.end > q.Indexed() && q.minFor.Load() != int64(start) {
				out = append(out, Bound{q: q, start: start, min: q.minInMemory(start), stored: q.Stored()})
			}
		}
	}
	return out
}

// minInMemory returns the offset after the last unstored entry before a position, or else the smallest offset of the index.
func (q *Queue) minInMemory(start message.Position) message.QueueOffset {
	from := max(q.persisted, q.Indexed())
	expired := sort.Search(int(q.end-from), func(i int) bool {
		var e [1]Entry
		n, err := q.Read(from+message.QueueOffset(i), e[:])
		return err != nil || n == 0 || e[0].Position >= start
	})
	if expired == 0 {
		return q.Indexed()
	}
	return from + message.QueueOffset(expired)
}

// Bound is a queue whose smallest offset is to be found again.
type Bound struct {
	q      *Queue
	start  message.Position
	min    message.QueueOffset
	stored Stored
}

// Trim finds the smallest offset of a queue again after retention has given up a
// part of the log. It reads the store; call it without any lock, one at a time.
func (b Bound) Trim() error {
	var failed error
	n := sort.Search(int(max(b.stored.end-b.min, 0)), func(i int) bool {
		var e [1]Entry
		k, err := b.stored.Read(b.min+message.QueueOffset(i), e[:])
		if err != nil {
			failed = err
		}
		if k == 0 {
			return err != nil || b.q.Sparse() // there is nothing behind it
		}
		return e[0].Position >= b.start
	})
	if failed != nil {
		return failed
	}
	b.q.raise(b.min + message.QueueOffset(n))
	b.q.minFor.Store(int64(b.start))
	return nil
}
