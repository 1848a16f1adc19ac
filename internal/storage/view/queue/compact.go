package queue

import (
	"encoding/binary"
	"errors"
	"sort"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The queues of a topic that keeps the newest message of each key are compacted: entries of others are taken away, one by one, and offsets
// stay as they are. Such a topic is retained. If it was created so, what it still has is kept when its segment goes (shard.Pinner).

// Compactable reports whether compaction may remove messages of the topic, or may have done so. It needs no lock.
func (t *Topic) Compactable() bool { return t.kind == newest || t.thinned.Load() }

// Removals grows when messages that compaction has removed can no longer be read. REQUIRES: the state lock, shared.
func (t *Topic) Removals() int64 { return t.removals }

// Tombstones says that no message before an offset has the key of a later tombstone before that offset, and since which entry.
type Tombstones struct {
	Before   message.QueueOffset // 0: no tombstone waits
	Position message.Position
	Time     int64 // ms
}

// compaction is how far a queue is compacted. It is replaced, not changed.
type compaction struct {
	before     message.QueueOffset
	left       int64
	tombstones Tombstones
}

func (q *Queue) compacted() compaction {
	if q.compaction == nil {
		return compaction{}
	}
	return *q.compaction
}

// CompactedTo is the offset up to which the queue was compacted, and at most how many messages there are before it. REQUIRES: the state lock, shared.
func (q *Queue) CompactedTo() (before message.QueueOffset, left int64) {
	c := q.compacted()
	return c.before, min(c.left, int64(max(c.before-q.Indexed(), 0)))
}

// Tombstones are those whose time runs. REQUIRES: the state lock, shared.
func (q *Queue) Tombstones() Tombstones { return q.compacted().tombstones }

func (c *compaction) append(dst []byte) []byte {
	numbers := []int64{int64(c.before), c.left, int64(c.tombstones.Before), int64(c.tombstones.Position), c.tombstones.Time}
	if c.tombstones.Before == 0 {
		numbers = numbers[:2]
	}
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

func parseCompaction(b []byte) *compaction {
	var n [5]int64
	for i := range min(len(b)/8, len(n)) {
		n[i] = int64(binary.BigEndian.Uint64(b[8*i:]))
	}
	return &compaction{message.QueueOffset(n[0]), n[1], Tombstones{message.QueueOffset(n[2]), message.Position(n[3]), n[4]}}
}

// removal is what compaction took away since the last checkpoint. It can be read until the next one.
type removal struct {
	q    *Queue
	gone []entry.Superseded
}

func (v *View) compact(at shard.At, c *entry.Compact) {
	t := v.topics[c.Topic]
	if t == nil || !t.Compactable() || c.Queue < 0 || int(c.Queue) >= len(t.Queues) {
		return
	}
	q := t.Queues[c.Queue]
	next := q.compacted()
	next.before, next.left = max(next.before, min(c.Before, q.end)), c.Left
	if c.Marks {
		next.tombstones = Tombstones{c.Tombstones, at.Position, at.Time}
	}
	q.compaction = &next
	if len(c.Gone) > 0 {
		v.removals = append(v.removals, removal{q, c.Gone})
	}
	q.markDirty()
}

// remove releases the records, and takes the entries of a queue without chunks out of the store.
func (r *removal) remove(b *kv.Batch, key []byte) []byte {
	t := r.q.topic
	retains := t.view.store.Retains(t.id)
	for _, g := range r.gone {
		switch {
		case t.kind == newest:
			key = indexKey(key[:0], t.id, r.q.id, int64(g.Offset))
			b.Delete(key)
			b.Release(g.Position)
		case retains:
			b.ReleaseOne(t.id, g.Position)
		}
	}
	return key
}

// releaseKept releases the records of the entries between two keys, if the topic was created compacted.
func (t *Topic) releaseKept(b *kv.Batch, from, to []byte) {
	if t.kind != newest {
		return
	}
	var e Entry
	var broken error
	err := t.view.store.Scan(from, to, func(_, packed []byte) bool {
		if broken = e.unpack(packed); broken == nil {
			b.Release(e.Position)
		}
		return broken == nil
	})
	b.Fail(errors.Join(err, broken))
}

// Needed implements shard.Pinner.
func (*Records) Needed(s kv.Reader, from, to message.Position, f func(message.Position, int32) error) (next message.Position, err error) {
	topics, err := retainedTopics(s, newest)
	for _, t := range topics {
		for q := int32(0); q < int32(t.queues) && err == nil; q++ {
			err = needed(s, t.id, q, max(from, t.floor), to, f)
		}
	}
	return to, err // a topic may become retained later
}

// needed is Needed for one queue. Positions grow with the offsets.
func needed(s kv.Reader, topic uint64, queue int32, from, to message.Position, f func(message.Position, int32) error) error {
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
		return err
	}
	first := sort.Search(int(last+1), func(i int) bool {
		behind := true
		scan(int64(i), func(_ int64, e *Entry) bool {
			behind = e.Position >= from
			return false
		})
		return behind
	})
	scan(int64(first), func(_ int64, e *Entry) bool {
		if e.Position >= to {
			return false
		}
		failed = f(e.Position, e.Size)
		return failed == nil
	})
	return failed
}
