package queue

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// change is what a checkpoint writes of one queue: its new full chunks, which
// nobody changes any more, and the chunk that is being filled, packed already.
type change struct {
	q       *Queue
	from    int64 // number of the first chunk
	end     message.QueueOffset
	min     message.QueueOffset
	full    []*chunk
	partial []byte
	recent  []Entry // of a queue that has no chunks
	blocks  []block // of the time index

	compaction *compaction // nil unless the topic is compactable
}

// delta is what has changed since the last checkpoint.
type delta struct {
	view     *View
	counter  []byte
	named    []*Topic
	rows     []topicRow // of named
	dropped  []*Topic
	untimed  []*Topic
	trimmed  []trimmed
	changes  []change
	removals []removal
	edits    map[chunkID]chunkEdit
	horizons []horizon
}

// Checkpoint implements shard.View.
func (v *View) Checkpoint() (write func(*kv.Batch), done func()) {
	c := &delta{view: v, named: v.named, dropped: v.dropped, untimed: v.untimed, removals: v.removals}
	v.mu.Lock()
	c.trimmed, v.trimmed = v.trimmed, nil
	v.mu.Unlock()
	for _, g := range c.trimmed { // their smallest offset is to be written
		g.q.markDirty()
	}
	for i := range c.removals {
		if r := &c.removals[i]; r.q.topic.kind == dense {
			r.punch()
		}
	}
	c.changes = make([]change, 0, len(v.dirty))
	for i, q := range v.dirty {
		q.dirty = false
		v.dirty[i] = nil
		if !q.topic.gone {
			c.changes = append(c.changes, q.change())
		}
	}
	c.edits, c.horizons = v.edits, v.horizons(c.trimmed)
	v.dirty, v.named, v.dropped, v.untimed, v.removals, v.edits = v.dirty[:0], nil, nil, nil, nil, nil
	v.writing, v.taken = min(v.writing, v.taken), kv.AllPositions
	c.counter = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, v.nextID), uint64(v.start))
	for _, t := range c.named {
		c.rows = append(c.rows, t.row())
	}
	return c.write, c.done
}

// horizons are those of the topics whose oldest messages are gone. While the index is recreated, it does not know the oldest ones yet.
func (v *View) horizons(trimmed []trimmed) (list []horizon) {
	if v.refolding {
		return nil
	}
	for _, g := range trimmed {
		if g.q.topic.owns() {
			v.shrunk = append(v.shrunk, g.q.topic)
		}
	}
	slices.SortFunc(v.shrunk, func(a, b *Topic) int { return cmp.Compare(a.id, b.id) })
	for _, t := range slices.Compact(v.shrunk) {
		if !t.gone {
			list = append(list, horizonOf(t))
		}
	}
	v.shrunk = nil
	return list
}

func (c *delta) write(b *kv.Batch) {
	b.Set([]byte{prefix, kindNext}, c.counter)
	for id, e := range c.edits { // first, since what follows may delete or replace the chunks
		b.Fail(e.write(b, id))
	}
	for _, t := range c.dropped { // before what was made: a name may have been used again
		from, to := topicRange(kindIndex, t.id)
		t.releaseKept(b, from, to)
		b.ReleaseBefore(t.id, kv.AllPositions)
		b.Delete(topicKey(t.Name))
		b.DeleteRange(topicRange(kindMeta, t.id))
		b.DeleteRange(from, to)
		if t.kind != light {
			b.DeleteRange(topicRange(kindBound, t.id))
		}
	}
	for _, t := range c.untimed {
		b.DeleteRange(topicRange(kindBound, t.id))
	}
	for i, t := range c.named {
		if !slices.Contains(c.dropped, t) {
			b.Set(topicKey(t.Name), c.rows[i].append(nil))
		}
	}
	for _, g := range c.trimmed {
		from, to := indexKey(nil, g.q.topic.id, g.q.id, 0), indexKey(nil, g.q.topic.id, g.q.id, g.before)
		g.q.topic.releaseKept(b, from, to)
		b.DeleteRange(from, to)
		g.q.trimBounds(b)
	}
	var key, value []byte
	for i := range c.changes {
		key, value = c.changes[i].write(b, key, value)
	}
	for i := range c.removals { // after what was made
		if r := &c.removals[i]; !slices.Contains(c.dropped, r.q.topic) {
			key = r.removeBounds(b, r.remove(b, key))
		}
	}
	for i := range c.horizons {
		c.horizons[i].release(b, c.view.store)
	}
}

func (c *delta) done() {
	for i := range c.changes {
		c.changes[i].q.persisted = c.changes[i].end
		c.changes[i].q.forget(len(c.changes[i].recent))
		c.changes[i].q.times.forget(c.changes[i].end)
	}
	for i := range c.removals {
		c.removals[i].q.topic.removals++
	}
	c.view.writing = kv.AllPositions
	c.view.mem.written()
}

func (q *Queue) change() change {
	c := change{q: q, end: q.end, min: q.Indexed(), recent: slices.Clip(q.recent), blocks: q.times.pending()}
	if q.topic.Compactable() {
		c.compaction = new(q.compacted())
	}
	c.from = int64(max(q.persisted, c.min) / chunkEntries) // what is given up is not written any more
	if len(q.mem) == 0 {                                   // only its smallest offset has changed
		return c
	}
	at := max(c.from-q.firstNo, 0)
	c.from = q.firstNo + at
	full := int64(q.end/chunkEntries) - q.firstNo
	c.full = q.mem[min(at, full):full:full]
	if n := int(q.end % chunkEntries); n > 0 && full < int64(len(q.mem)) {
		c.partial = q.mem[full].pack(nil, n)
	}
	return c
}

func (c *change) write(b *kv.Batch, key, value []byte) ([]byte, []byte) {
	t := c.q.topic.id
	no := c.from
	for _, full := range c.full {
		key = indexKey(key[:0], t, c.q.id, no)
		if c.compaction != nil && full.isEmpty() {
			b.Delete(key)
		} else {
			value = full.pack(value[:0], chunkEntries)
			b.Set(key, value)
		}
		no++
	}
	if len(c.partial) > 0 {
		key = indexKey(key[:0], t, c.q.id, no)
		b.Set(key, c.partial)
	}
	key, value = c.writeRecent(b, key, value)
	for i := range c.blocks {
		if c.blocks[i].last >= c.q.Min() {
			c.blocks[i].write(b, c.q)
		}
	}
	key = metaKey(key[:0], t, c.q.id)
	value = binary.BigEndian.AppendUint64(value[:0], uint64(c.end))
	value = binary.BigEndian.AppendUint64(value, uint64(c.min))
	if c.compaction != nil {
		value = c.compaction.append(value)
	}
	b.Set(key, value)
	return key, value
}
