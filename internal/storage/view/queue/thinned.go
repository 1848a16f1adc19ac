package queue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// A topic that becomes compacted later keeps its chunks, so the change rewrites nothing. Such a topic is thinned: compaction sets the size of an entry
// to 0, and a full chunk with only such holes is deleted. Readers get no holes.

type chunkID struct {
	q  *Queue
	no int64
}

// chunkEdit is a change of a chunk that the next checkpoint makes in the store.
type chunkEdit struct {
	packed []byte // the chunk, if the store does not have it yet
	gone   uint64 // a bit for each entry that becomes a hole
}

func (v *View) edit(id chunkID, change func(*chunkEdit)) {
	if v.edits == nil {
		v.edits = map[chunkID]chunkEdit{}
	}
	e := v.edits[id]
	change(&e)
	v.edits[id] = e
}

// punch makes holes of the removed entries. REQUIRES: the state lock, and no checkpoint is being written.
func (r *removal) punch() {
	q := r.q
	for _, g := range r.gone {
		no, i := int64(g.Offset/chunkEntries), uint64(g.Offset)%chunkEntries
		if at := no - q.firstNo; at >= 0 && at < int64(len(q.mem)) && g.Offset < q.end {
			q.mem[at][i].size, q.mem[at][i].tag = 0, 0
		}
		q.topic.view.edit(chunkID{q, no}, func(e *chunkEdit) { e.gone |= 1 << i })
	}
}

// write changes the stored chunk. A chunk that is only in memory has its holes already.
func (e chunkEdit) write(b *kv.Batch, id chunkID) (err error) {
	var c chunk
	key, n := indexKey(nil, id.q.topic.id, id.q.id, id.no), 0
	load := func(packed []byte) (err error) { n, err = c.load(packed); return err }
	if e.packed != nil {
		err = load(e.packed)
	} else {
		err = id.q.topic.view.store.Get(key, load)
	}
	if err != nil || n == 0 {
		return err
	}
	for i := range n {
		if e.gone>>i&1 != 0 {
			c[i].size, c[i].tag = 0, 0
		}
	}
	if n == chunkEntries && c.isEmpty() {
		b.Delete(key)
	} else {
		b.Set(key, c.pack(nil, n))
	}
	return nil
}

func (c *chunk) isEmpty() bool {
	return !slices.ContainsFunc(c[:], func(e indexed) bool { return e.size > 0 })
}

// readThinned is Read of a thinned queue.
func (q *Queue) readThinned(from message.QueueOffset, dst []Entry) (n int, err error) {
	if from < q.persisted {
		return 0, ErrCold
	}
	for off := max(from, message.QueueOffset(q.firstNo*chunkEntries)); off < q.end && n < len(dst); off++ {
		if e := &q.mem[int64(off/chunkEntries)-q.firstNo][off%chunkEntries]; e.size > 0 {
			dst[n] = e.entry(off)
			n++
		}
	}
	return n, nil
}

// readThinned is Read of a thinned queue.
func (s Stored) readThinned(from message.QueueOffset, dst []Entry) (n int, err error) {
	t := s.q.topic
	if from >= s.end {
		return 0, nil
	}
	var chunk [chunkEntries]Entry
	var broken error
	lower, upper := indexKey(nil, t.id, s.q.id, int64(from/chunkEntries)), indexKey(nil, t.id, s.q.id, int64(s.end/chunkEntries)+1)
	err = t.view.store.Scan(lower, upper, func(k, packed []byte) bool {
		var found int
		found, broken = unpack(packed, 0, chunk[:])
		for i, e := range chunk[:found] {
			e.Offset = message.QueueOffset(binary.BigEndian.Uint64(k[14:])*chunkEntries) + message.QueueOffset(i)
			if e.Size > 0 && from <= e.Offset && e.Offset < s.end && n < len(dst) {
				dst[n] = e
				n++
			}
		}
		return broken == nil && n < len(dst)
	})
	if err = errors.Join(err, broken); err != nil {
		return 0, fmt.Errorf("read queue index: %w", err)
	}
	return n, nil
}

// leapThinned is leap while the index is recreated. A gap may have billions of offsets, so the chunks between get no memory.
func (q *Queue) leapThinned(off message.QueueOffset, pos message.Position) bool {
	fill := func(end message.QueueOffset) bool {
		for ; q.end < end; q.end++ {
			if !q.put(q.end, pos, 0, 0) {
				return false
			}
		}
		return true
	}
	filled, next := (q.end+chunkEntries-1)/chunkEntries*chunkEntries, off/chunkEntries*chunkEntries
	if filled < next {
		if !fill(filled) {
			return false
		}
		for i, c := range q.mem {
			q.topic.view.edit(chunkID{q, q.firstNo + int64(i)}, func(e *chunkEdit) { e.packed = c.pack(nil, chunkEntries) })
			q.topic.view.mem.give(c)
		}
		q.mem, q.newest, q.end, q.persisted = nil, nil, next, next
	}
	return fill(off)
}
