package cluster

import (
	"sync/atomic"
	"time"
)

// Picker chooses the queues for those messages of a producer that may go to any queue.
type Picker struct {
	fastest    bool
	roundRobin atomic.Uint32
}

// NewPicker makes a picker. With fastest, it prefers the broker with the lowest latency.
func NewPicker(fastest bool) *Picker {
	p := &Picker{fastest: fastest}
	// Not all producers begin with the same queue. The time is mixed, because its low bits are zero where the clock counts microseconds.
	p.roundRobin.Store(uint32(uint64(time.Now().UnixNano()) * 0x9E3779B97F4A7C15 >> 32))
	return p
}

// exploring is how many sends of a producer with PickFastest come to one that tries another broker.
const exploring = 64

// Pick chooses a queue round-robin, skipping failing brokers and the broker last, whose attempt has just failed.
func (p *Picker) Pick(r *Route, last *Broker, now int64) QueueLocation {
	first := p.roundRobin.Add(1)
	n := uint32(len(r.Write))
	best := -1
	for i := range n {
		at := int((first + i) % n)
		to := r.Write[at]
		if to.Broker == last || !to.Usable(now) {
			continue
		}
		if !p.fastest || first%exploring == 0 {
			return to
		}
		if best < 0 || to.Latency() < r.Write[best].Latency() {
			best = at
		}
	}
	if best >= 0 {
		return r.Write[best]
	}
	return r.Write[first%n] // all are in trouble, or there is only one
}
