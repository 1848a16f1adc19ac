package queue

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// timedQueue is the queue of a topic T with the timestamps of its messages. It counts what searches read.
type timedQueue struct {
	t     *testing.T
	store *kv.Store
	view  *View
	*Queue
	all     []shard.Times // by offset
	removed map[message.QueueOffset]bool
	damaged map[message.QueueOffset]bool

	reads, lookups int
	failAfter      int // reads; 0: never
}

var errInterrupted = errors.New("interrupted")

// newTimedQueue makes a topic that is "plain", "compacted" or "thinned".
func newTimedQueue(t *testing.T, kind string) *timedQueue {
	q := &timedQueue{t: t, store: openStore(t), removed: map[message.QueueOffset]bool{}, damaged: map[message.QueueOffset]bool{}}
	q.view = loaded(t, q.store, 8)
	topic := entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1}
	if kind == "compacted" {
		topic.Attributes = map[string]string{entry.AttributeCleanup: entry.Compaction}
	}
	fold(t, q.view, &entry.PutTopic{Topic: topic})
	if kind == "thinned" {
		fold(t, q.view, &entry.RetainTopic{Topic: "T", Retained: true, Compacted: true})
	}
	q.Queue = q.view.Topic([]byte("T")).Queues[0]
	return q
}

func (q *timedQueue) Entries(from message.QueueOffset, dst []Entry) ([]Entry, error) {
	q.lookups++
	n, cold := read(q.t, q.Queue, from, dst)
	switch {
	case q.Archived() && from < q.Indexed():
		for q.removed[from] {
			from++
		}
		dst[0], n = entryAt(q.Queue, from), 1
	case n == 0 && cold && q.Sparse():
		n, _ = read(q.t, q.Queue, q.persisted, dst)
	}
	return dst[:n], nil
}

func (q *timedQueue) Times(e Entry) (shard.Times, bool, error) {
	if q.reads++; q.reads == q.failAfter {
		return shard.Times{}, false, errInterrupted
	}
	return q.all[e.Offset], !q.damaged[e.Offset], nil
}

// send appends messages whose born times follow from their offsets.
func (q *timedQueue) send(n int, born func(off int64) int64) {
	for range n {
		e := entryAt(q.Queue, q.End())
		q.all = append(q.all, shard.Times{Born: born(int64(e.Offset)), Stored: int64(e.Offset / 100)})
		if !q.Append(e.Offset, e.Position, e.Size, e.Tag, q.all[e.Offset]) {
			q.t.Fatalf("offset %d is refused", e.Offset)
		}
	}
}

func ascending(off int64) int64 { return off }

func (q *timedQueue) checkpoint() { checkpoint(q.t, q.store, q.view) }

func (q *timedQueue) restart() {
	q.checkpoint()
	q.view = loaded(q.t, q.store, 8)
	q.Queue = q.view.Topic([]byte("T")).Queues[0]
}

// loseBounds leaves the store as an earlier release would have written it.
func (q *timedQueue) loseBounds() {
	q.restart()
	write(q.t, q.store, func(b *kv.Batch) { b.DeleteRange(topicRange(kindBound, q.topic.id)) })
}

func (q *timedQueue) trim(before message.QueueOffset) {
	fold(q.t, q.view, &entry.TrimQueues{Topic: "T", Items: []entry.QueueAt{{Offset: before}}})
}

func (q *timedQueue) compact(gone func(off message.QueueOffset) bool) {
	c := &entry.Compact{Topic: "T", Before: q.End()}
	for off := q.Min(); off < q.End(); off++ {
		if !q.removed[off] && gone(off) {
			c.Gone, q.removed[off] = append(c.Gone, entry.Superseded{Offset: off, Position: entryAt(q.Queue, off).Position}), true
		}
	}
	fold(q.t, q.view, c)
	q.checkpoint()
}

// search compares a search with a look at every message, and returns how many records the search has read.
func (q *timedQueue) search(query TimeQuery) (reads int) {
	q.t.Helper()
	want := Found{Offset: -1}
	for off := q.Min(); off < q.End() && (query.Largest || want.Offset < 0); off++ {
		ms := q.all[off].Born
		if query.Stored {
			ms = q.all[off].Stored
		}
		if ms >= query.Time && (want.Offset < 0 || ms > want.Time) && !q.removed[off] && !q.damaged[off] {
			want = Found{off, ms}
		}
	}
	q.reads, q.lookups = 0, 0
	got, err := q.TimeIndex().Search(query, q)
	require.NoError(q.t, err)
	require.Equal(q.t, want, got, "%+v among the offsets from %d to %d", query, q.Min(), q.End())
	return q.reads
}

func (q *timedQueue) storedBounds() (n int) {
	from := []byte{prefix, kindBound}
	require.NoError(q.t, q.store.Scan(from, kv.PrefixEnd(from), func(_, _ []byte) bool { n++; return true }))
	return n
}

var largest = TimeQuery{Largest: true, Time: -1}

func TestASearchByTimeIsExactInAnyHistory(t *testing.T) {
	for seed := range uint64(18) {
		random := rand.New(rand.NewPCG(seed, 1))
		q := newTimedQueue(t, []string{"plain", "compacted", "thinned"}[seed%3])
		orders := []func(int64) int64{
			ascending,
			func(off int64) int64 { return 50_000 - off },
			func(off int64) int64 { return off + random.Int64N(3000) },
			func(int64) int64 { return random.Int64N(50_000) },
			func(int64) int64 { return 7000 },
			func(int64) int64 { return -1 },
		}
		for range 30 {
			switch step := random.IntN(12); {
			case step < 5:
				q.send(random.IntN(3000), orders[random.IntN(len(orders))])
			case step < 7:
				q.checkpoint()
			case step == 7:
				q.restart()
			case step == 8:
				q.loseBounds()
			case step == 9 || !q.Sparse():
				q.trim(q.Min() + message.QueueOffset(random.IntN(1500)))
			default:
				from, keep := q.Min()+message.QueueOffset(random.IntN(2000)), 1+random.IntN(1000)
				q.compact(func(off message.QueueOffset) bool { return off >= from && random.IntN(keep) > 0 })
			}
			q.search(TimeQuery{Time: random.Int64N(55_000)})
			q.search(TimeQuery{Time: random.Int64N(int64(q.End()) + 1)})
			q.search(TimeQuery{Time: random.Int64N(int64(q.End())/100 + 2), Stored: true})
			q.search(TimeQuery{Largest: true, Time: -1, Stored: random.IntN(3) == 0})
		}
	}
}

func TestASearchByTimeReadsFewRecordsOfALongQueue(t *testing.T) {
	const n = 1_100_000
	for name, born := range map[string]func(int64) int64{
		"ascending":  ascending,
		"descending": func(off int64) int64 { return n - off },
		"scattered":  func(off int64) int64 { return off * 7919 % n },
		"equal":      func(int64) int64 { return 5 },
	} {
		q := newTimedQueue(t, "plain")
		searchAll := func(blocks int) {
			for _, query := range []TimeQuery{{}, {Time: n / 2}, {Time: n - 1}, {Time: math.MaxInt64}, {Time: 9000, Stored: true}} {
				require.LessOrEqual(t, q.search(query), blocks*blockOffsets, "%s: %+v", name, query)
			}
			require.LessOrEqual(t, q.search(largest), (blocks+4)*blockOffsets, "%s: one more block for each of the four levels", name)
		}
		q.send(n/2, born)
		q.checkpoint()
		q.send(n/2, born)
		searchAll(2) // the block with the result, and the incomplete one
		q.restart()
		q.trim(1000)
		searchAll(3) // and the one with the oldest message
	}
}

func TestMessagesWithoutBoundsAreReadOnce(t *testing.T) {
	q := newTimedQueue(t, "plain")
	q.send(100_000, ascending)
	q.loseBounds()
	q.failAfter = 60_000
	_, err := q.TimeIndex().Search(largest, q)
	require.ErrorIs(t, err, errInterrupted)
	q.failAfter = 0
	require.InDelta(t, 40_000, q.search(largest), blockOffsets, "the next search continues the work")
	q.restart()
	require.LessOrEqual(t, q.search(TimeQuery{Time: 90_000}), blockOffsets)
}

func TestTheLargestTimeFollowsCompaction(t *testing.T) {
	for _, kind := range []string{"compacted", "thinned"} {
		q := newTimedQueue(t, kind)
		q.send(70_000, func(off int64) int64 { return off%1000*1000 + off/1000 })
		q.checkpoint()
		q.compact(func(off message.QueueOffset) bool { return off%1000 == 999 })
		q.search(largest)
		require.LessOrEqual(t, q.search(largest), 2*blockOffsets)

		q.compact(func(off message.QueueOffset) bool { return off != 3 && off != 69_990 })
		require.Less(t, q.storedBounds(), 20, "empty blocks of level 0 have no bounds")
		q.loseBounds()
		require.Equal(t, 2, q.search(largest))
		require.Less(t, q.lookups, 5, "a gap is passed at once")
	}
}

func TestADamagedRecordIsFoundAfterItsRepair(t *testing.T) {
	q := newTimedQueue(t, "plain")
	q.send(5000, func(off int64) int64 { return -(off - 700) * (off - 700) })
	q.checkpoint()
	q.damaged[700] = true
	q.search(TimeQuery{})
	clear(q.damaged)
	q.search(TimeQuery{})
}

func TestMessagesAreFoundAfterARecoveryHasFilledAGapInTheArchive(t *testing.T) {
	q := newTimedQueue(t, "plain")
	q.send(16*blockOffsets, ascending)
	q.SetArchived(0, 10*blockOffsets)
	q.trim(10 * blockOffsets)
	q.loseBounds()
	q.SetArchived(0, 10*blockOffsets)
	q.all[3*blockOffsets].Born = 1 << 40
	for off := message.QueueOffset(2*blockOffsets + 5); off < 5*blockOffsets; off++ {
		q.removed[off] = true
	}
	q.search(largest)
	clear(q.removed)
	q.search(largest)
}

func TestBoundsLiveAsLongAsTheirMessages(t *testing.T) {
	q := newTimedQueue(t, "plain")
	q.send(16*blockOffsets, ascending)
	q.checkpoint()
	require.Equal(t, 17, q.storedBounds())
	require.Empty(t, q.times.pending())

	q.SetArchived(0, 10*blockOffsets)
	q.trim(10 * blockOffsets)
	q.checkpoint()
	require.Equal(t, blockOffsets, q.search(TimeQuery{Time: 300}), "archived messages keep their bounds")

	q.all[5].Born = 1 << 40 // a recovered archive has other messages
	fold(t, q.view, &entry.PlanObject{Topic: "T", Restart: true})
	q.checkpoint()
	q.search(largest)

	q.SetArchived(0, 0)
	q.trim(12 * blockOffsets)
	q.checkpoint()
	require.Equal(t, 5, q.storedBounds())

	fold(t, q.view, &entry.DeleteTopic{Name: "T"})
	q.checkpoint()
	require.Zero(t, q.storedBounds())
}

func TestARebuiltIndexHasNoBoundsForMessagesThatItHasNotSeen(t *testing.T) {
	q := newTimedQueue(t, "plain")
	q.all = make([]shard.Times, 300) // only in the archive
	q.all[299].Born = 1 << 40
	q.view.Refold()
	require.True(t, q.leap(300, 0))
	q.send(5000, ascending)
	q.view.Settle(0)
	q.SetArchived(0, 300)
	q.checkpoint()
	require.LessOrEqual(t, q.search(largest), 3*blockOffsets)
}
