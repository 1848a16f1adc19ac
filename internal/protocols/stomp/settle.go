package stomp

import (
	"cmp"
	"container/list"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// delivery is a message that the client has yet to acknowledge. It may outlive its subscription.
type delivery struct {
	*queues.Delivery
	id    string
	to    *subscription
	since time.Time
}

// decision is an ACK or a NACK.
type decision struct {
	id      string
	outcome queues.Outcome
}

// settlement has the deliveries of successive decisions with one outcome.
type settlement struct {
	outcome    queues.Outcome
	deliveries []*delivery
}

func (s settlement) isAcknowledged() bool { return s.outcome == queues.Acknowledge }

// track makes a delivery unsettled. REQUIRES: the connection's lock.
func (s *subscription) track(d *delivery) {
	s.used.Add(1)
	s.conn.unsettled[d.id] = s.unsettled.PushBack(d)
	if s.unsettled.Len() == 1 {
		s.timer = panics.AfterFunc(s.conn.opts.Listener.Log, s.timeout(), s.checkTimeout)
	}
}

// take makes a delivery settled. REQUIRES: the connection's lock.
func (s *subscription) take(e *list.Element) *delivery {
	d := s.unsettled.Remove(e).(*delivery)
	delete(s.conn.unsettled, d.id)
	if s.unsettled.Len() == 0 {
		s.timer.Stop()
	}
	return d
}

func (s *subscription) timeout() time.Duration {
	return cmp.Or(s.ackTimeout, s.conn.client.AckTimeout(s.queue))
}

// checkTimeout ends a connection whose client has left a delivery unsettled for too long, or else plans the next check.
func (s *subscription) checkTimeout() {
	c, isOverdue := s.conn, false
	c.mu.Lock()
	if oldest := s.unsettled.Front(); oldest != nil {
		left := s.timeout() - time.Since(oldest.Value.(*delivery).since)
		if isOverdue = left <= 0; !isOverdue {
			s.timer.Reset(left)
		}
	}
	c.mu.Unlock()
	if isOverdue {
		c.fail(refusal.New(refusal.InvalidParameter, "a message was not acknowledged within %v (x-consumer-timeout, or the setting consumer-timeout)", s.timeout()), nil)
	}
}

// acknowledge serves ACK and NACK.
func (c *connection) acknowledge(r *request) error {
	name := "message-id"
	if c.out.version == frame.V12 {
		name = "id"
	}
	id, ok := r.Get(name)
	if !ok {
		return misspelt("Missing header", "%s must include the %q header", r.Command, name)
	}
	t, err := c.transactions.of(r)
	if err != nil {
		return err
	}
	d := decision{id, queues.Acknowledge}
	if r.Command == frame.Nack && r.flag("requeue", true) {
		d.outcome = queues.Requeue
	} else if r.Command == frame.Nack {
		d.outcome = queues.Reject
	}
	c.mu.Lock()
	known := c.unsettled[id] != nil
	c.mu.Unlock()
	switch {
	case !known:
		return refusal.New(refusal.InvalidParameter, "unknown message '%.100s': it is settled already, has the mode auto, or came on another connection", id)
	case t != nil:
		t.decisions = append(t.decisions, d)
		return c.extend(t, r)
	}
	c.settle(d)
	c.confirmWhenStored(r.receipt)
	return nil
}

// settle applies a decision, unless its message is settled. In the mode client, it covers the earlier messages of the subscription too.
func (c *connection) settle(d decision) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.unsettled[d.id]
	if last == nil {
		return
	}
	if n := len(c.settled); n == 0 || c.settled[n-1].outcome != d.outcome {
		c.settled = append(c.settled, settlement{outcome: d.outcome})
	}
	s, batch := last.Value.(*delivery).to, &c.settled[len(c.settled)-1]
	for done := false; !done; {
		e := last
		if s.mode == ackCumulative {
			e = s.unsettled.Front()
		}
		batch.deliveries, done = append(batch.deliveries, s.take(e)), e == last
		if batch.isAcknowledged() { // any other message has to be in its queue before the subscription receives again
			s.returnCredit()
		}
	}
}

func (c *connection) storeSettled() {
	for _, batch := range c.settled {
		if err := c.client.Settle(c.work, batch.outcome, leasesOf(batch.deliveries)); err != nil {
			c.fail(err, nil)
		}
		if !batch.isAcknowledged() {
			for _, d := range batch.deliveries {
				d.to.returnCredit()
			}
		}
	}
	c.settled = nil
}

// leasesOf sorts by queue, so that each queue needs one request.
func leasesOf(deliveries []*delivery) []*queues.Delivery {
	leased := make([]*queues.Delivery, len(deliveries))
	for i, d := range deliveries {
		leased[i] = d.Delivery
	}
	slices.SortStableFunc(leased, func(a, b *queues.Delivery) int { return cmp.Compare(a.Queue.ID, b.Queue.ID) })
	return leased
}

// requeueAll returns the unsettled messages, after all subscriptions have stopped.
func (c *connection) requeueAll() {
	var left []*delivery
	c.mu.Lock()
	for _, e := range c.unsettled {
		left = append(left, e.Value.(*delivery).to.take(e))
	}
	c.mu.Unlock()
	_ = c.client.Settle(c.work, queues.Requeue, leasesOf(left)) // else they come again when their leases end
}
