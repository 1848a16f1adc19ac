package amqp

import (
	"cmp"
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// unsettled is a delivery that the client has yet to acknowledge or reject.
type unsettled struct {
	*queues.Delivery
	tag      uint64
	consumer *consumer // nil for basic.get
	since    time.Time
}

// settlement is the client's decision about some deliveries.
type settlement struct {
	outcome    queues.Outcome
	deliveries []*unsettled
}

func refusalOutcome(requeue bool) queues.Outcome {
	if requeue {
		return queues.Requeue
	}
	return queues.Reject
}

// settle decides about the delivery with a tag or, with multiple, about all up to that tag. 0 then stands for the last one.
func (ch *channel) settle(tag uint64, multiple bool, outcome queues.Outcome) error {
	deliveries, ok := ch.take(tag, multiple)
	switch s := (settlement{outcome, deliveries}); {
	case !ok:
		return refuse(wire.PreconditionFailed, "unknown delivery tag %d", tag)
	case ch.transaction != nil:
		ch.transaction.settled = append(ch.transaction.settled, s)
	default:
		ch.store(s)
	}
	return nil
}

// take removes deliveries from the unsettled ones.
func (ch *channel) take(tag uint64, multiple bool) (taken []*unsettled, ok bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	last := ch.byTag[tag]
	if last == nil && (tag != 0 || !multiple) {
		return nil, false
	}
	for done := false; !done && ch.unsettled.Len() > 0; {
		e := last
		if multiple {
			e = ch.unsettled.Front()
		}
		u := ch.unsettled.Remove(e).(*unsettled)
		delete(ch.byTag, u.tag)
		taken, done = append(taken, u), e == last
	}
	return taken, true
}

// restore undoes take.
func (ch *channel) restore(deliveries []*unsettled) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	slices.SortFunc(deliveries, func(a, b *unsettled) int { return cmp.Compare(a.tag, b.tag) })
	next := ch.unsettled.Front()
	for _, u := range deliveries {
		for next != nil && next.Value.(*unsettled).tag < u.tag {
			next = next.Next()
		}
		var e *list.Element
		if next == nil {
			e = ch.unsettled.PushBack(u)
		} else {
			e = ch.unsettled.InsertBefore(u, next)
		}
		ch.byTag[u.tag] = e
	}
}

// store has a settlement stored. The consumers get their credit back at once, unless the messages have to be in their queue first.
func (ch *channel) store(s settlement) {
	if s.outcome == queues.Acknowledge {
		ch.returnCredit(s.deliveries)
	}
	ch.settler.add(s)
}

func (ch *channel) recover(requeue, noWait bool) error {
	if !requeue {
		return refuse(wire.NotImplemented, "requeue=false")
	}
	deliveries, _ := ch.take(0, true)
	ch.store(settlement{queues.Requeue, deliveries})
	return ch.reply(noWait, &wire.BasicRecoverOK{})
}

func deliveriesOf(list []*unsettled) []*queues.Delivery {
	deliveries := make([]*queues.Delivery, len(list))
	for i, u := range list {
		deliveries[i] = u.Delivery
	}
	return deliveries
}

// requeueNow returns some unsettled messages of a channel that is ending, without the goroutine that reads.
func (ch *channel) requeueNow(selects func(*unsettled) bool) {
	var taken []*unsettled
	ch.mu.Lock()
	for e := ch.unsettled.Front(); e != nil; {
		u, next := e.Value.(*unsettled), e.Next()
		if selects(u) {
			ch.unsettled.Remove(e)
			delete(ch.byTag, u.tag)
			taken = append(taken, u)
		}
		e = next
	}
	ch.mu.Unlock()
	_ = ch.conn.client.Settle(ch.conn.work, queues.Requeue, deliveriesOf(taken)) // else they come again when their leases end
}

// settler stores the settlements of a channel in order. Those that arrive during a request share the next one.
type settler struct {
	channel *channel
	tasks   panics.Tasks

	mu      sync.Mutex // guards the following
	pending []settlement
	running bool
}

func (s *settler) add(next settlement) {
	if len(next.deliveries) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.pending); n > 0 && s.pending[n-1].outcome == next.outcome {
		s.pending[n-1].deliveries = append(s.pending[n-1].deliveries, next.deliveries...)
	} else {
		s.pending = append(s.pending, next)
	}
	if !s.running {
		s.running = true
		s.tasks.Go(s.channel.conn.server.opts.Listener.Log, s.run)
	}
}

// wait returns when all settlements are stored. Only the goroutine that adds them may call it.
func (s *settler) wait() { s.tasks.Wait() }

func (s *settler) takePending() []settlement {
	s.mu.Lock()
	defer s.mu.Unlock()
	round := s.pending
	s.pending, s.running = nil, len(round) > 0
	return round
}

func (s *settler) run() {
	ch := s.channel
	for round := s.takePending(); len(round) > 0; round = s.takePending() {
		for _, one := range round {
			if err := ch.conn.client.Settle(ch.conn.work, one.outcome, deliveriesOf(one.deliveries)); err != nil {
				ch.failLater(err, wire.IDBasicAck)
			}
			if one.outcome != queues.Acknowledge {
				ch.returnCredit(one.deliveries)
			}
		}
	}
}
