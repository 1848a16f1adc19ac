package queue

import (
	"encoding/binary"
	"sort"

	"github.com/metaqio/metaq/internal/base/minheap"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The queues of a retained topic do not follow the start of the log: only TrimQueues and Compact remove their messages. Each replica copies their records
// into its store before it deletes a segment. The owner of those records is the topic's id. A topic that was created compacted has kept records instead.

// Retained reports whether the topic's messages outlive the log on this disk. It needs no lock.
func (t *Topic) Retained() bool { return t.retained.Load() }

// CreatedCompacted reports whether the topic has been compacted from its beginning, whatever its policy is now.
func (t *Topic) CreatedCompacted() bool { return t.kind == newest }

// Start is the position before which the log's retention has given up the topic's messages. REQUIRES: the state lock, shared.
func (t *Topic) Start() message.Position {
	if t.Retained() {
		return t.floor
	}
	return t.view.start
}

// RetainedBytes is what the copies of the topic's records take in the view store. It needs no lock, and may read the disk.
func (t *Topic) RetainedBytes() int64 { return t.view.store.RetainedBytes(t.id) }

// OutlivesLog reports whether the queue may have messages whose segments are deleted. It needs no lock.
func (q *Queue) OutlivesLog() bool { return q.topic.Retained() || q.Archived() }

// RetainedTopics yields the retained topics. REQUIRES: the state lock, shared.
func (v *View) RetainedTopics(yield func(*Topic) bool) {
	for _, t := range v.topics {
		if t.Retained() && !yield(t) {
			return
		}
	}
}

// RetentionChanges counts how often a topic has begun or ceased to be retained. REQUIRES: the state lock, shared.
func (v *View) RetentionChanges() int64 { return v.retentionChanges }

func (v *View) retain(at shard.At, c *entry.RetainTopic) {
	t := v.topics[c.Topic]
	if t == nil || t.kind == light {
		return
	}
	if c.Compacted && t.kind == dense {
		t.thinned.Store(true)
	}
	if was := t.retained.Swap(c.Retained); c.Retained && !was {
		t.floor, t.retainedAt = c.Start, at.Position
		v.taken, v.retainsSince = min(v.taken, t.floor), max(v.retainsSince, at.Position)
	}
	v.retentionChanges++
	v.named = append(v.named, t)
}

// owns reports whether the store may have retained records of the topic. REQUIRES: the state lock, shared.
func (t *Topic) owns() bool { return t.kind == dense && t.retainedAt > 0 }

// Taken implements shard.LatePinner: the last checkpoint does not know of a topic that is retained since.
func (f *Records) Taken() message.Position { return min(f.v.taken, f.v.writing) }

// RetainsSince implements shard.Retainer.
func (f *Records) RetainsSince() message.Position { return f.v.retainsSince }

// RecallRetained implements shard.Retainer.
func (f *Records) RecallRetained(owner uint64, at shard.At, r *shard.Record) {
	t := f.v.topics[string(r.Topic)]
	if t == nil || t.id != owner || !t.Retained() || r.QueueID < 0 || int(r.QueueID) >= len(t.Queues) {
		return
	}
	if q := t.Queues[r.QueueID]; r.QueueOffset >= f.v.recallFrom[q] { // records are released only when all queues have passed them
		q.Append(r.QueueOffset, at.Position, at.Size, message.TagHash(r.Tags), r.Times())
	}
}

// Retained implements shard.Retainer. It merges the queues, so that a segment is read once.
func (*Records) Retained(s kv.Reader, from, to message.Position, f func(owner uint64, pos message.Position, size int32) error) error {
	topics, err := retainedTopics(s, dense)
	if err != nil {
		return err
	}
	var all minheap.Heap[*cursor, byNextEntry]
	for _, t := range topics {
		for id := range int32(t.queues) {
			c := &cursor{store: s, topic: t.id, queue: id, from: max(from, t.floor), to: to}
			if err := c.seek(); err != nil {
				return err
			}
			if len(c.entries) > 0 {
				all = append(all, c)
			}
		}
	}
	for all.Init(); len(all) > 0; {
		c := all[0]
		if err := f(c.topic, c.entries[0].Position, c.entries[0].Size); err != nil {
			return err
		}
		c.entries = c.entries[1:]
		if err := c.fill(); err != nil {
			return err
		}
		if len(c.entries) == 0 {
			all.Pop()
		} else {
			all.Fix(0)
		}
	}
	return nil
}

// retainedTopics reads those of a kind from a checkpoint.
func retainedTopics(s kv.Reader, k kind) (list []topicRow, err error) {
	from := []byte{prefix, kindTopic}
	err = s.Scan(from, kv.PrefixEnd(from), func(_, b []byte) bool {
		if row := parseTopicRow(b); row.kind == k && row.retained {
			list = append(list, row)
		}
		return true
	})
	return list, err
}

// cursor reads the stored entries of a queue with chunks that lie between two positions.
type cursor struct {
	store    kv.Reader
	topic    uint64
	queue    int32
	from, to message.Position
	min      message.QueueOffset
	next     int64 // the number of the next chunk
	end      int64 // and of the one behind the last
	entries  []Entry
}

// seek reads the first entries.
func (c *cursor) seek() error {
	err := c.store.Get(metaKey(nil, c.topic, c.queue), func(b []byte) error {
		c.end, c.min = int64(binary.BigEndian.Uint64(b))/chunkEntries+1, message.QueueOffset(binary.BigEndian.Uint64(b[8:]))
		return nil
	})
	if err != nil {
		return err
	}
	low := int64(c.min / chunkEntries)
	c.next = low + int64(sort.Search(int(max(c.end-low, 0)), func(i int) bool {
		var chunk []Entry
		if err == nil {
			chunk, _, err = c.chunkFrom(low + int64(i))
		}
		return len(chunk) == 0 || chunk[len(chunk)-1].Position >= c.from
	}))
	if err != nil {
		return err
	}
	return c.fill()
}

// fill reads further entries, unless there are some.
func (c *cursor) fill() error {
	for len(c.entries) == 0 && c.next < c.end {
		chunk, no, err := c.chunkFrom(c.next)
		if err != nil {
			return err
		}
		c.next, c.entries = no+1, chunk[:0]
		if len(chunk) == 0 || chunk[len(chunk)-1].Position >= c.to {
			c.next = c.end
		}
		for i, e := range chunk {
			if e.Size > 0 && message.QueueOffset(no*chunkEntries+int64(i)) >= c.min && c.from <= e.Position && e.Position < c.to {
				c.entries = append(c.entries, e)
			}
		}
	}
	return nil
}

// chunkFrom reads the first chunk from a number on; none if there is none.
func (c *cursor) chunkFrom(from int64) (entries []Entry, no int64, broken error) {
	err := c.store.Scan(indexKey(nil, c.topic, c.queue, from), indexKey(nil, c.topic, c.queue, c.end), func(k, packed []byte) bool {
		entries, no = make([]Entry, chunkEntries), int64(binary.BigEndian.Uint64(k[14:]))
		var n int
		n, broken = unpack(packed, 0, entries)
		entries = entries[:n]
		return false
	})
	if err != nil {
		return nil, 0, err
	}
	return entries, no, broken
}

// byNextEntry orders cursors by the position of their next entry.
type byNextEntry struct{}

func (byNextEntry) Less(a, b *cursor) bool { return a.entries[0].Position < b.entries[0].Position }
func (byNextEntry) SetIndex(*cursor, int)  {}

// horizon finds the position of a topic's oldest message, before which its retained records are released.
type horizon struct {
	owner  uint64
	before message.Position // by the queues whose first entry is in memory
	cold   []Stored
	mins   []message.QueueOffset // of cold
}

// horizonOf captures what a checkpoint needs. REQUIRES: the state lock.
func horizonOf(t *Topic) horizon {
	h := horizon{owner: t.id, before: kv.AllPositions}
	for _, q := range t.Queues {
		var first [1]Entry
		low := q.Indexed()
		if low < q.persisted {
			h.cold, h.mins = append(h.cold, q.Stored()), append(h.mins, low)
			low = q.persisted // compaction may have left nothing before
		}
		if n, err := q.Read(low, first[:]); err != nil {
			h.before = 0
		} else if n > 0 {
			h.before = min(h.before, first[0].Position)
		}
	}
	return h
}

func (h *horizon) release(b *kv.Batch, s *kv.Store) {
	if !s.Retains(h.owner) {
		return
	}
	for i, stored := range h.cold {
		var first [1]Entry
		switch n, err := stored.Read(h.mins[i], first[:]); {
		case err != nil:
			b.Fail(err)
			return
		case n > 0:
			h.before = min(h.before, first[0].Position)
		case !stored.q.Sparse():
			return // nothing is released on a guess
		}
	}
	b.ReleaseBefore(h.owner, h.before)
}

var _ shard.Retainer = (*Records)(nil)
