package queue

import (
	"encoding/binary"
	"sort"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// The queues of a topic that keeps the newest message of each key are compacted: entries of others are taken away, one by one, and offsets stay as they
// are. Retention of the log leaves such queues alone: what they still have is copied into the store when its segment goes (shard.Holder).

// Compacted says whether the queue has, in its older part, only the newest message of each key.
func (q *Queue) Compacted() bool { return q.topic.kind == newest }

// CompactedTo is the offset up to which the queue was compacted, and how many messages there are before it. REQUIRES: the state lock, shared.
func (q *Queue) CompactedTo() (before message.QueueOffset, left int64) { return q.compactedTo, q.left }

// removal is what compaction took away since the last checkpoint. It can be read until the next one.
type removal struct {
	q    *Queue
	gone []entry.Superseded
}

func (v *View) compact(c *entry.Compact) {
	t := v.topics[c.Topic]
	if t == nil || t.kind != newest || c.Queue < 0 || int(c.Queue) >= len(t.Queues) {
		return
	}
	q := t.Queues[c.Queue]
	q.compactedTo, q.left = max(q.compactedTo, min(c.Before, q.end)), c.Left
	v.removals = append(v.removals, removal{q, c.Gone})
	q.mark()
}

// remove takes entries out of the store, and what was kept of their records.
func (r *removal) remove(b *kv.Batch, key []byte) []byte {
	for _, g := range r.gone {
		key = indexKey(key[:0], r.q.topic.id, r.q.id, int64(g.Offset))
		b.Delete(key)
		b.Release(g.Position)
	}
	return key
}

// release gives up all records of a topic that is deleted.
func (t *Topic) release(b *kv.Batch) {
	if t.kind != newest {
		return
	}
	from, to := topicRange(kindIndex, t.id)
	var e Entry
	var broken error
	err := t.view.store.Scan(from, to, func(_, packed []byte) bool {
		if broken = e.unpack(packed); broken == nil {
			b.Release(e.Position)
		}
		return broken == nil
	})
	for _, err := range []error{err, broken} {
		if err != nil {
			b.Fail(err)
		}
	}
}

// Needed implements shard.Holder.
func (*Records) Needed(s kv.Reader, from, to message.Position, f func(message.Position, int32) error) (next message.Position, err error) {
	next = -1
	ids := map[uint64]int{} // topics to their number of queues
	prefix := []byte{prefix, kindTopic}
	if err := s.Scan(prefix, kv.PrefixEnd(prefix), func(_, b []byte) bool {
		if len(b) > 12 && kind(b[12]) == newest {
			ids[binary.BigEndian.Uint64(b)] = int(binary.BigEndian.Uint32(b[8:]))
		}
		return true
	}); err != nil {
		return next, err
	}
	for id, queues := range ids {
		for q := range int32(queues) {
			behind, err := needed(s, id, q, from, to, f)
			if err != nil {
				return next, err
			}
			if behind >= 0 && (next < 0 || behind < next) {
				next = behind
			}
		}
	}
	return next, nil
}

// needed is Needed for one queue. Positions grow with the offsets.
func needed(s kv.Reader, topic uint64, queue int32, from, to message.Position, f func(message.Position, int32) error) (next message.Position, err error) {
	var failed error
	scan := func(off int64, fn func(off int64, e *Entry) bool) {
		var e Entry
		_, end := topicRange(kindIndex, topic)
		if queue < 1<<31-1 {
			end = indexKey(nil, topic, queue+1, 0)
		}
		err := s.Scan(indexKey(nil, topic, queue, off), end, func(k, b []byte) bool {
			failed = e.unpack(b)
			return failed == nil && fn(int64(binary.BigEndian.Uint64(k[14:])), &e)
		})
		if err != nil {
			failed = err
		}
	}
	last := int64(-1) // the offset of the newest message
	if err := s.Get(metaKey(nil, topic, queue), func(b []byte) error {
		last = int64(binary.BigEndian.Uint64(b)) - 1
		return nil
	}); err != nil {
		return -1, err
	}
	first := sort.Search(int(last+1), func(i int) bool {
		behind := true
		scan(int64(i), func(_ int64, e *Entry) bool {
			behind = e.Position >= from
			return false
		})
		return behind
	})
	next = -1
	scan(int64(first), func(_ int64, e *Entry) bool {
		if e.Position >= to {
			next = e.Position
			return false
		}
		failed = f(e.Position, e.Size)
		return failed == nil
	})
	return next, failed
}
