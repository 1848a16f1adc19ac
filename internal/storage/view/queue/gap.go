package queue

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Messages may be missing in the log: the disk has damaged them, or retention took the part that they were in and the index is made again. Queues go on
// where the next message says then. Otherwise an offset that is not the next one is that of a message to an older topic of the name, and counts for nothing.

// maxGap bounds how many consecutive offsets of a queue may be missing. No single loss can contain more messages.
const maxGap = 1 << 26

// Lost implements shard.QueueView.
func (v *View) Lost() { v.losses++ }

// made records where a topic was created, so that it does not inherit the offsets of an earlier topic with its name.
func (t *Topic) made(at message.Position) {
	_, follows := t.view.deleted[t.Name]
	if follows {
		t.losses = t.view.losses
	}
	if follows || !t.view.refolding || t.view.losses == 0 { // else the entry that created it may be lost
		t.created = at
	}
}

// forgotten records that a topic was deleted, for as long as that matters.
func (v *View) forgotten(t *Topic) {
	if v.losses == 0 {
		return
	}
	if v.deleted == nil {
		v.deleted = map[string]struct{}{}
	}
	v.deleted[t.Name] = struct{}{}
}

// leap reports whether a message may come that is not the next one, and has the queue go on there. What is missing before it has entries
// without a size, unless it is the first that the queue has.
func (q *Queue) leap(off message.QueueOffset, pos message.Position) bool {
	t := q.topic
	switch {
	case t.gone || off < q.end:
		return false
	case t.kind == light: // it has gaps where topics were deleted
		return true
	case t.view.refolding && t.thinned.Load() && t.view.losses > t.losses:
		return q.leapThinned(off, pos)
	case t.view.losses <= t.losses || off-q.end > maxGap && q.end > 0:
		return false
	case t.kind != dense:
		q.end = off
		return true
	case q.end == 0:
		return q.startAt(off)
	}
	q.times.since = off // the archive may have the missing messages
	for ; q.end < off; q.end++ {
		if !q.put(q.end, pos, 0, 0) {
			return false
		}
	}
	return true
}

// startAt has a queue without entries begin at an offset.
func (q *Queue) startAt(off message.QueueOffset) bool {
	q.end, q.persisted, q.times.since = off, off, off
	q.raise(off)
	return true
}

// skip has queues continue at the offsets of a command.
func (v *View) skip(c *entry.SkipOffsets) {
	t := v.topics[c.Topic]
	if t == nil || t.kind == light {
		return
	}
	for _, it := range c.Items {
		if it.Queue < 0 || int(it.Queue) >= len(t.Queues) || it.Offset <= t.Queues[it.Queue].end {
			continue
		}
		q := t.Queues[it.Queue]
		if t.kind == dense || q.end == 0 {
			q.dropChunks()
			q.startAt(it.Offset)
		}
		if t.kind == dense { // the chunk of the new offset may be stored with earlier entries
			v.dropStored(q, int64(it.Offset/chunkEntries)+1)
		}
		q.end, q.next = it.Offset, max(q.next, it.Offset)
		q.markDirty()
	}
}

// dropChunks frees the entries that a queue has in memory.
func (q *Queue) dropChunks() {
	for _, c := range q.mem {
		q.topic.view.mem.leave(c)
	}
	q.mem, q.newest = nil, nil
}

var _ shard.QueueView = (*View)(nil)
