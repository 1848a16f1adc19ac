package popping

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/gate"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// passes says whether the gates let a pop take the messages that it has found. They are asked once for all queues. Peeks and repeated requests
// always pass, because they take nothing new.
func (p *Pass) passes(q *attempt) bool {
	if q.asked || q.Only == Peek {
		return !q.got.Held
	}
	q.asked = true
	allowed, wait := p.store.Gates.Allow(p.asReader(q), q.max)
	if q.got.Held = wait > 0; q.got.Held {
		q.until(q.got.Time + int64(wait/time.Millisecond))
		return false
	}
	q.max = q.got.count + min(allowed, q.max-q.got.count)
	return true
}

func (p *Pass) asReader(q *attempt) gate.Reader {
	r := gate.Reader{Group: q.group, Topic: q.dest.Config, User: q.User}
	if q.Subscriber != "" {
		if parent, _, ok := queue.SplitLite(q.dest.Config.Name); ok {
			if t := p.store.TopicOf([]byte(parent)); t != nil {
				r.Topic = t
			}
		}
	}
	return r
}
