package collector

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const (
	nowhere message.Position = math.MaxInt64
	// headBytes is the length of the record prefix that contains the store time, for any kind of host address. No record is shorter.
	headBytes = 76
	// diskTime is how long a reading may wait for the disk. Ages that are missing then come with the next one.
	diskTime = 2 * time.Second
)

type queueLocation struct {
	queue  *queue.Queue
	offset message.QueueOffset
}

// oldest finds which of some messages comes first in the log, so that only that one is read.
type oldest struct {
	position message.Position
	cold     []queueLocation // whose index entries are on disk
}

func (o *oldest) reset() { o.position, o.cold = nowhere, o.cold[:0] }

// consider adds a message. REQUIRES: the state lock, shared.
func (o *oldest) consider(q *queue.Queue, off message.QueueOffset) {
	var e [1]queue.Entry
	if n, err := q.Read(off, e[:]); err != nil {
		o.cold = append(o.cold, queueLocation{q, off})
	} else if n > 0 && e[0].Size > 0 {
		o.position = min(o.position, e[0].Position)
	}
}

// memo is a cache that keeps each value used in one reading until the end of the next reading.
type memo[K comparable, V any] struct{ now, before map[K]V }

func (m *memo[K, V]) rotate() { m.now, m.before = make(map[K]V, len(m.now)), m.now }

func (m *memo[K, V]) get(k K, read func(K) (V, bool)) (v V, ok bool) {
	if v, ok = m.now[k]; ok {
		return v, true
	}
	if v, ok = m.before[k]; !ok {
		v, ok = read(k)
	}
	if ok {
		m.now[k] = v
	}
	return v, ok
}

// ages computes how long the messages of a subscription have waited. A group that makes no progress costs no disk read.
type ages struct {
	lag, ready oldest // of the messages that were delivered, and of those that were not

	store     *store.Store
	now       int64 // ms
	deadline  time.Time
	positions memo[queueLocation, message.Position]
	times     memo[message.Position, int64]
}

func (a *ages) begin(st *store.Store) {
	a.store, a.now, a.deadline = st, st.Now(), time.Now().Add(diskTime)
	a.positions.rotate()
	a.times.rotate()
}

func (a *ages) mayRead() bool { return time.Now().Before(a.deadline) && a.store.Shard.Hangs() == nil }

func (a *ages) since(ms int64) time.Duration {
	return time.Duration(max(a.now-ms, 0)) * time.Millisecond
}

// found gives the age of the oldest message that was considered, and of the oldest that is ready; 0 if there is none, or it cannot be read.
func (a *ages) found() (lag, ready time.Duration) {
	ready = a.of(&a.ready)
	return max(a.of(&a.lag), ready), ready
}

func (a *ages) of(o *oldest) time.Duration {
	var archived time.Duration // by the catalog: a reading must not wait for the bucket
	for _, p := range o.cold {
		if stored, ok := a.store.ArchivedSince(p.queue, p.offset); ok {
			archived = max(archived, a.since(stored))
		} else if at, ok := a.positions.get(p, a.readPosition); ok {
			o.position = min(o.position, at)
		}
	}
	if o.position != nowhere && archived == 0 {
		if stored, ok := a.times.get(o.position, a.readTime); ok {
			return a.since(stored)
		}
	}
	return archived
}

func (a *ages) readPosition(p queueLocation) (message.Position, bool) {
	if !a.mayRead() {
		return 0, false
	}
	var e [1]queue.Entry
	found, err := a.store.RawEntries(p.queue, p.offset, e[:])
	return e[0].Position, err == nil && len(found) > 0 && e[0].Size > 0
}

func (a *ages) readTime(at message.Position) (int64, bool) {
	head, err := a.store.AppendRecords(nil, []queue.Entry{{Position: at, Size: headBytes}}, !a.mayRead())
	if err != nil {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(head[message.StoreTimeAt(head):])), true
}
