package queue

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The time index finds messages by timestamps that may come in any order. It divides the offsets of a queue into blocks of 256, these into
// blocks of 16 blocks, and so on. For a complete block the store may have a bound: no message in the block has a later born time or store
// time. A search skips every block whose bound is too early, so it reads a few bounds on each level and the messages of a few blocks
// (timesearch.go).
//
// A bound never becomes wrong, because a complete block only loses messages. A bound may be missing or too late, which costs time and not
// exactness:
//
//   - The view computes the bounds as it folds messages. It stores nothing about incomplete blocks, so the blocks that were incomplete at a
//     start get no bound. Nor do messages that an earlier release has indexed, or those that only the archive has when the views are
//     rebuilt.
//   - Retention and compaction may remove the message from which a bound came.
//
// A search that has to look into such a block stores the exact bound, so that work is done once. The bounds therefore differ between
// replicas, while the results of searches do not. Releases without a time index can use the store: they ignore the bounds, and cannot make
// one wrong.

// The shape of the time index. Part of the on-disk format.
const (
	blockOffsets = 256 // of a block of level 0
	fanOutBits   = 4
	timeLevels   = 14 // the largest blocks have 2^60 offsets
)

var (
	emptyBound   = shard.Times{Born: math.MinInt64, Stored: math.MinInt64}
	unknownBound = shard.Times{Born: math.MaxInt64, Stored: math.MaxInt64}
)

// block is an aligned range of offsets, with its bound.
type block struct {
	level int
	last  message.QueueOffset
	bound shard.Times
}

func blockMask(level int) message.QueueOffset { return blockOffsets<<(fanOutBits*level) - 1 }

// blockAt returns the block of a level that has an offset.
func blockAt(level int, off message.QueueOffset) block {
	return block{level, off | blockMask(level), unknownBound}
}

func (b *block) first() message.QueueOffset { return b.last &^ blockMask(b.level) }

func (b *block) write(batch *kv.Batch, q *Queue) {
	var key [boundKeyBytes]byte
	var value [16]byte
	binary.BigEndian.PutUint64(value[:], uint64(b.bound.Born))
	binary.BigEndian.PutUint64(value[8:], uint64(b.bound.Stored))
	batch.Set(boundKey(key[:0], q, b.last, b.level), value[:])
}

// read takes the bound from the store, if the store has one.
func (b *block) read(q *Queue) error {
	return q.topic.view.store.Get(boundKey(nil, q, b.last, b.level), func(value []byte) error {
		if len(value) == 16 {
			b.bound = shard.Times{Born: int64(binary.BigEndian.Uint64(value)), Stored: int64(binary.BigEndian.Uint64(value[8:]))}
		}
		return nil
	})
}

// timeBounds is the part of a queue's time index that is not in the store.
type timeBounds struct {
	latest shard.Times         // the bound so far of the incomplete block of level 0
	since  message.QueueOffset // earlier messages were not seen
	upper  *upperBounds        // nil until a block is complete, so that short queues stay small
}

type upperBounds struct {
	latest  [timeLevels]shard.Times // the bounds so far of the incomplete blocks above level 0
	pending []block                 // complete since the last checkpoint, by last offset and level; only appended to, or replaced
}

// completeBlocks records the bounds of the blocks that end at an offset. Where a gap has skipped the end of a block, its messages count for
// the next one.
func (q *Queue) completeBlocks(last message.QueueOffset) {
	if q.topic.kind == light { // nobody searches them, and they may be very numerous
		return
	}
	t := &q.times
	if t.upper == nil {
		t.upper = new(upperBounds)
		for level := range t.upper.latest {
			t.upper.latest[level] = emptyBound
		}
	}
	bound := t.latest
	t.latest = emptyBound
	for level := range timeLevels {
		b, latest := blockAt(level, last), &t.upper.latest[level]
		bound = bound.Max(*latest)
		if b.last != last {
			*latest = bound
			return
		}
		b.bound, *latest = bound, emptyBound
		if b.first() >= t.since {
			t.upper.pending = append(t.upper.pending, b)
		}
	}
}

// pending returns the complete blocks whose bounds are not in the store yet. The result stays valid without the lock.
func (t *timeBounds) pending() []block {
	if t.upper == nil {
		return nil
	}
	return slices.Clip(t.upper.pending)
}

// forget drops the pending blocks before an offset: the store has them.
func (t *timeBounds) forget(before message.QueueOffset) {
	pending := t.pending()
	if i := slices.IndexFunc(pending, func(b block) bool { return b.last >= before }); i >= 0 {
		t.upper.pending = slices.Clone(pending[i:])
	} else if pending != nil {
		t.upper.pending = nil
	}
}

// resetTimes drops the time index of a topic with the next checkpoint. A recovered archive may have messages that no bound covers.
func (v *View) resetTimes(topic string) {
	t := v.topics[topic]
	if t == nil {
		return
	}
	for _, q := range t.Queues {
		q.times = timeBounds{since: q.end}
	}
	v.untimed = append(v.untimed, t)
}

// trimBounds deletes the bounds of the blocks before the queue's oldest message.
func (q *Queue) trimBounds(b *kv.Batch) {
	if low := q.Min(); low >= blockOffsets && q.topic.kind != light {
		b.DeleteRange(boundKey(nil, q, 0, 0), boundKey(nil, q, low, 0))
	}
}

// removeBounds deletes the bounds of the blocks of level 0 that compaction has changed. Most of these blocks become empty, and retention
// may never reach them.
func (r *removal) removeBounds(b *kv.Batch, key []byte) []byte {
	removed := message.QueueOffset(-1)
	for _, g := range r.gone {
		if last := blockAt(0, g.Offset).last; last != removed {
			key, removed = boundKey(key[:0], r.q, last, 0), last
			b.Delete(key)
		}
	}
	return key
}
