package queue

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/storage/isolation"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// ErrCold means that entries are not in memory: read them with [Queue.Stored].
var ErrCold = errors.New("index entries are not in memory")

// Topic is a topic's queues. The slice only grows; a deleted topic is not reused.
type Topic struct {
	Name   string
	Queues []*Queue
	// Parked grows by the bytes of each delayed message for the topic, and shrinks by those of each delivered one. Only its changes have a meaning.
	Parked atomic.Int64

	id   uint64
	gone bool
	kind kind
	view *View

	retained   atomic.Bool      // see retain.go
	thinned    atomic.Bool      // see thinned.go
	floor      message.Position // the start of the log when the topic became retained
	retainedAt message.Position // of the entry that did so; 0 if there was none
	removals   int64            // see Removals

	created message.Position // see Created
	losses  int              // of the view, when it was made after another one of its name

	lastUse atomic.Int64 // of a light queue, see Use
}

// Created is the position of the entry that created the topic, or 0 if that is unknown. What is before it was sent to an earlier topic of the name.
func (t *Topic) Created() message.Position { return t.created }

// Gone reports whether the topic was deleted; who kept a pointer has to look it up again.
func (t *Topic) Gone() bool { return t.gone }

// Queue is one queue of a topic. It implements shard.Target.
type Queue struct {
	// Waiters wait for messages in this queue.
	Waiters waiters.List

	topic *Topic
	id    int32
	dirty bool // changed since the last checkpoint
	woken bool // in the view's list of queues to be told of

	end       message.QueueOffset // next offset to be folded
	persisted message.QueueOffset // entries before it are in the store
	firstNo   int64               // number of mem[0]
	mem       []*chunk
	newest    *chunk  // the last of mem; nil when that is empty
	recent    []Entry // not in the store yet, of a queue that has no chunks
	ahead     atomic.Pointer[ahead]
	min       atomic.Int64 // smallest offset of the index; only grows, see raise
	archived  atomic.Int64 // one more than the smallest offset in the archive; 0 if that has none
	minFor    atomic.Int64 // start of the log that min was found for
	bytes     int64        // of the messages that this process has indexed
	times     timeBounds

	compaction *compaction                     // nil until the first run, so that other queues stay small
	isolation  atomic.Pointer[isolation.Queue] // nil until the first transaction

	next message.QueueOffset // belongs to the log writer: next offset to be assigned
	term uint64              // likewise: the leadership that next is good for
}

// Topic is the queue's topic. Its name needs no lock.
func (q *Queue) Topic() *Topic { return q.topic }

// ID is the queue's number in its topic.
func (q *Queue) ID() int32 { return q.id }

// End is the offset that the next message gets: one more than the newest readable.
func (q *Queue) End() message.QueueOffset { return q.end }

// Bytes is the size of the messages that came since the process began: for rates.
func (q *Queue) Bytes() int64 { return q.bytes }

// Append implements shard.Target.
func (q *Queue) Append(off message.QueueOffset, pos message.Position, size, tag int32, times shard.Times) bool {
	if q.topic.gone || off != q.end && !q.leap(off, pos) {
		return false
	}
	// With the test for nil the compiler leaves out its own, which would read the chunk: with many queues that is in no cache.
	if c, i := q.newest, uint64(off)%chunkEntries; c != nil && i != 0 {
		c[i] = indexed{pos, size, tag}
	} else if q.topic.kind != dense {
		q.recent = append(q.recent, Entry{Position: pos, Offset: off, Tag: tag, Size: size})
	} else if !q.put(off, pos, size, tag) {
		return false
	}
	q.end = off + 1
	q.bytes += int64(size)
	q.times.latest = q.times.latest.Max(times)
	if uint64(off)%blockOffsets == blockOffsets-1 {
		q.completeBlocks(off)
	}
	if !q.dirty {
		q.markDirty()
	}
	q.wake()
	return true
}

// wake has the queue's waiters notified after the fold.
func (q *Queue) wake() {
	if !q.woken && !q.Waiters.Empty() {
		q.woken = true
		q.topic.view.arrived = append(q.topic.view.arrived, q)
	}
}

// put adds an entry to the newest chunk.
func (q *Queue) put(off message.QueueOffset, pos message.Position, size, tag int32) bool {
	i := int(off % chunkEntries)
	if i == 0 || len(q.mem) == 0 {
		if err := q.grow(int64(off / chunkEntries)); err != nil {
			q.topic.view.broken = err
			return false
		}
	}
	q.newest[i] = indexed{pos, size, tag}
	return true
}

// markDirty adds the queue to the list that the next checkpoint writes.
func (q *Queue) markDirty() {
	if !q.dirty {
		q.dirty = true
		q.topic.view.dirty = append(q.topic.view.dirty, q)
	}
}

// grow adds chunk no to the memory; when it has entries in the store already, they are read.
func (q *Queue) grow(no int64) error {
	c := q.topic.view.mem.take(q, no)
	if len(q.mem) == 0 {
		q.firstNo = no
	}
	if int64(q.end) > no*chunkEntries {
		found := 0
		key := indexKey(nil, q.topic.id, q.id, no)
		err := q.topic.view.store.Get(key, func(v []byte) (err error) { found, err = c.load(v); return err })
		if err != nil {
			return fmt.Errorf("index of %s queue %d, chunk %d: %w", q.topic.Name, q.id, no, err)
		}
		if want := int(q.end % chunkEntries); found < want && q.Indexed() >= q.end { // what was there is gone, and need not be in the store: see startAt
			clear(c[:]) // all of it, because packed positions must ascend
		} else if found < want {
			return fmt.Errorf("%w: index of %s queue %d: chunk %d has %d entries instead of %d", kv.ErrDamaged, q.topic.Name, q.id, no, found, want)
		}
	}
	q.mem, q.newest = append(q.mem, c), c
	return nil
}

// giveUp frees chunk no, its oldest one in memory, if the store has all of it.
func (q *Queue) giveUp(no int64) bool {
	if len(q.mem) == 0 || q.firstNo != no {
		return true // it has been given up already, with its topic
	}
	if q.persisted < q.end && q.persisted < message.QueueOffset((no+1)*chunkEntries) {
		return false
	}
	q.topic.view.mem.give(q.mem[0])
	q.mem[0] = nil
	if q.mem = q.mem[1:]; len(q.mem) == 0 {
		q.newest = nil
	}
	q.firstNo++
	return true
}

// Read fills dst with entries from offset on and returns how many: all that there are, or those that somebody has read ahead. ErrCold means
// that they have to be read with Stored.
func (q *Queue) Read(from message.QueueOffset, dst []Entry) (int, error) {
	n := min(len(dst), int(q.end-from))
	if from < 0 || n <= 0 {
		return 0, nil
	}
	if q.topic.kind != dense {
		return q.recently(from, dst)
	}
	if q.topic.thinned.Load() {
		return q.readThinned(from, dst)
	}
	if from < q.Indexed() && q.Archived() {
		return 0, ErrCold
	}
	no := int64(from/chunkEntries) - q.firstNo
	if len(q.mem) == 0 || no < 0 {
		return q.readAhead(from, dst[:n])
	}
	i := int(from % chunkEntries)
	for rest := dst[:n]; len(rest) > 0; i, no = 0, no+1 {
		some := q.mem[no][i:]
		some = some[:min(len(some), len(rest))]
		for k := range some {
			rest[k] = some[k].entry(from)
			from++
		}
		rest = rest[len(some):]
	}
	return n, nil
}
