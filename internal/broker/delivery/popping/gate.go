package popping

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// passesGates reports whether the read gates let a pop take the messages that it has found. The gates are asked once for all queues. Peeks
// and repeated requests always pass, because they take nothing new.
func (p *Pass) passesGates(q *attempt) bool {
	if q.asked || q.Only == Peek {
		return !q.got.IsBlocked
	}
	q.asked = true
	grant := q.admitted.Allow(p.asReader(q), q.max)
	if q.got.IsBlocked = grant.Wait > 0; q.got.IsBlocked {
		q.blockedUntil(q.got.Time + grant.Wait.Milliseconds())
		return false
	}
	if q.noRetries = grant.NoRetries; q.noRetries {
		q.blockedUntil(q.got.Time + time.Second.Milliseconds())
	}
	q.max = q.got.count + min(grant.Max, q.max-q.got.count)
	return true
}

// beforeBarrier reports whether a pop may read a queue from an offset on, and sets q.end to the offset at which it has to stop.
func (p *Pass) beforeBarrier(q *attempt, kind Kind, from *queue.Queue, start message.QueueOffset) bool {
	q.end = 0
	if kind != PopTopic || !q.Order && !q.ByMessageGroup {
		return true
	}
	end, bounded := p.store.Gates.End(readgate.Reader{Group: q.group, Topic: q.dest.Config, Queue: from, Offset: int64(start)}, true)
	q.end = end
	if bounded && end <= start {
		q.blockedUntil(q.got.Time + readgate.BarrierPause.Milliseconds())
		return false
	}
	return true
}

func (g *Popped) asDelivery() readgate.Delivery {
	d := readgate.Delivery{Messages: g.count, Bytes: g.bytes, Leased: true}
	for i := range g.Parts {
		d.First += g.Parts[i].firstDeliveries()
	}
	return d
}

// firstDeliveries returns how many of the part's messages are not retries.
func (p *Part) firstDeliveries() int {
	if p.Kind != PopTopic || p.Count != 0 {
		return 0
	}
	return p.end - p.at
}

func (p *Pass) asReader(q *attempt) readgate.Reader {
	r := readgate.Reader{Group: q.group, Topic: q.dest.Config}
	if q.Subscriber != "" {
		if parent, _, ok := queue.SplitLite(q.dest.Config.Name); ok {
			if t := p.store.TopicOf([]byte(parent)); t != nil {
				r.Topic = t
			}
		}
	}
	return r
}
