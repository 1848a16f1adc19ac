package metrics

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/message"
)

const (
	// probesPerTick is the approximate number of deliveries of a busy subscription that are timed between two ticks. In a quiet
	// subscription, all deliveries are timed.
	probesPerTick = 64
	// followPulled is how long a pulled message is waited for before another one is followed, in ms.
	followPulled = int64(15 * time.Minute / time.Millisecond)
	queueBits    = 16
)

// LatencyBounds are the upper bounds of the buckets of a Latency, in ms.
var LatencyBounds = [...]int64{1, 5, 25, 100, 500, 2_500, 10_000, 60_000, 600_000, 3_600_000}

// Latency is a histogram of times. The last bucket has no bound.
type Latency struct {
	Counts [len(LatencyBounds) + 1]stats.Counter
	Sum    stats.Counter // ms
}

func (l *Latency) observe(ms int64) {
	i, _ := slices.BinarySearch(LatencyBounds[:], ms)
	l.Counts[i].Add(1)
	l.Sum.Add(max(ms, 0))
}

// Latencies are the delivery and acknowledgement latencies of a sample of a group's messages.
type Latencies struct {
	Delivery Latency // from stored to delivered
	Ack      Latency // from delivered to acknowledged
}

// Latencies returns the latency histograms of each group that has received messages.
func (m *Meters) Latencies() map[string]*Latencies {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.latencies)
}

// Probe times some deliveries of a subscription, and follows one message at a time until it is acknowledged. It is safe for concurrent use.
type Probe struct {
	store *store.Store
	times *Latencies // nil: nothing is timed

	// Counts of delivered messages: the count at which to time the next delivery, the count at the last tick, and the count of the previous
	// period.
	next, ticked, period atomic.Int64

	followed     atomic.Int64 // (offset+1)<<queueBits | queue; 0: none
	since, until atomic.Int64 // ms: when it was delivered, and when it is given up
}

// due returns the probe if the delivery that has brought the count to n is to be timed, else nil.
func (p *Probe) due(n int64) *Probe {
	if n < p.next.Load() || p.times == nil {
		return nil
	}
	p.next.Store(n + max(p.period.Load(), n-p.ticked.Load())/probesPerTick)
	return p
}

func (p *Probe) tick(n int64) {
	p.period.Store(n - p.ticked.Swap(n))
	p.next.Store(0)
}

// Pulled times the first of some stored records, unless p is nil.
func (p *Probe) Pulled(records []byte) {
	if p != nil {
		p.Delivered(records, followPulled)
	}
}

// Delivered times the first of some stored records, whose acknowledgement is expected within so many ms.
func (p *Probe) Delivered(records []byte, within int64) {
	var r message.Record
	if _, err := r.Parse(records); err != nil {
		return
	}
	now := p.store.Now()
	p.times.Delivery.observe(now - r.StoreTime)
	if p.followed.Load() == 0 || now > p.until.Load() {
		p.since.Store(now)
		p.until.Store(now + within)
		p.followed.Store(int64(r.QueueOffset+1)<<queueBits | int64(r.QueueID))
	}
}

// acknowledged records that a group has finished the messages of a queue before an offset, or the messages that bits selects from that
// offset on.
func (p *Probe) acknowledged(queue int32, off message.QueueOffset, bits uint64) {
	f := p.followed.Load()
	if f == 0 || int32(f&(1<<queueBits-1)) != queue {
		return
	}
	i, since := f>>queueBits-1-int64(off), p.since.Load()
	if (bits == 0 && i < 0 || bits>>uint64(i)&1 == 1) && p.followed.CompareAndSwap(f, 0) {
		p.times.Ack.observe(p.store.Now() - since)
	}
}
