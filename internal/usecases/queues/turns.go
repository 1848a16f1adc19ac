package queues

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
)

const (
	// handoverTime is how long after a node's last report the leases of its consumers have ended. A single active consumer that began earlier
	// would overtake those messages.
	handoverTime = gateway.DefaultLease + 2*reportPause
	// turnWait bounds one request for a turn. It is below leader.CallTime.
	turnWait = 2 * time.Second
	// busyAfter is how long a consumer with credit may take to receive again before lower priorities get its messages.
	busyAfter = 100 * time.Millisecond
)

type turnRequest struct {
	Node   string
	Serial uint64
	Round  uint64 // counts the consumer's requests
	Busy   bool   // the consumer wants no turn until its next round
}

var turnOp = leader.Op[turnRequest, bool]{Name: "await-queue-turn", Repeatable: true}

func (s *Service) handleTurns() {
	leader.Handle(s.opts.Router, turnOp, func(ctx context.Context, _ leader.Shard, r turnRequest) (bool, error) {
		l := s.control.Leader()
		for timeout := time.After(turnWait); ; {
			granted, changed := s.askTurn(l.Term, &r)
			if changed == nil {
				return granted, nil
			}
			select {
			case <-changed:
				continue
			case <-timeout:
			case <-l.Changed:
			case <-ctx.Done():
			}
			return false, nil
		}
	})
	leader.Handle(s.opts.Router, listConsumersOp, func(_ context.Context, _ leader.Shard, topics []string) (map[string][]Consumer, error) {
		return s.listConsumers(s.control.Leader().Term, topics), nil
	})
}

// askTurn decides about a request at the leader. Unless changed is nil, the request has to wait.
func (s *Service) askTurn(term uint64, r *turnRequest) (granted bool, changed <-chan struct{}) {
	u := &s.usage
	u.lock(term)
	defer u.mu.Unlock()
	n := u.nodes[r.Node]
	if n == nil || n.uses[r.Serial] == nil { // the node has yet to report to this leader
		return false, nil
	}
	one := n.uses[r.Serial]
	all, q := u.users[one.Key], s.queue(one.Key.Topic)
	if !one.hasAsked {
		one.hasAsked = true
		all.notify()
	}
	if r.Round > one.round || r.Round == one.round && r.Busy {
		one.round, one.busy = r.Round, r.Busy
		if r.Busy {
			all.notify()
		}
	}
	switch {
	case r.Busy || q == nil:
		return false, nil
	case q.Settings.SingleActive:
		earlierLeasesEnded := !s.opts.Router.Clustered() || u.created[q.ID] || time.Since(u.began) >= handoverTime
		if all.active == nil && earlierLeasesEnded && time.Now().After(u.handovers[q.Topic]) {
			all.active = slices.MaxFunc(all.list, func(a, b *user) int { return cmp.Compare(a.Priority, b.Priority) })
			all.notify()
		}
		granted = all.active == one
	default:
		justRanked := time.Since(all.rankedAt) < turnWait // an earlier consumer may hold messages that it has taken without a turn
		granted = !slices.ContainsFunc(all.list, func(other *user) bool {
			return other.Priority > one.Priority && !other.busy || justRanked && !other.hasAsked
		})
	}
	if granted {
		return true, nil
	}
	return false, all.awaitChange()
}

// turns is a subscription's side of turnOp.
type turns struct {
	needed bool
	round  uint64
	active bool        // it was the single active consumer at its last request
	began  int64       // when it has begun to wait for messages; ms
	paused bool        // the leader has been told in this round that the consumer has no credit
	busy   *time.Timer // tells the leader that the consumer is busy; may be nil
}

func (t *turns) stop() {
	if t.busy != nil {
		t.busy.Stop()
	}
}

func (s *Service) callTurn(ctx context.Context, r turnRequest) (bool, error) {
	return turnOp.Call(ctx, s.opts.Router, leader.Target{Shard: s.opts.Router.Control(), Identity: admission.ServerIdentity()}, r)
}

// receiveInTurn takes messages only directly after the leader's consent, and otherwise waits until the queue has some.
func (sub *Subscription) receiveInTurn(ctx context.Context, limit int) ([]*Delivery, error) {
	c, q, t := sub.client, sub.queue, &sub.turns
	t.stop()
	t.round, t.paused = t.round+1, false
	request := turnRequest{Node: c.s.presence.node, Serial: sub.serial, Round: t.round}
	granted, err := c.s.callTurn(ctx, request)
	if granted && !t.active && q.Settings.SingleActive {
		t.active = true
		c.s.presence.markActive(sub.serial)
	}
	if !granted {
		t.began = 0
		period.Sleep(ctx, minWatchPause)
		return nil, err
	}
	began := c.s.now()
	list, again, err := c.receive(ctx, q, limit, 0, cmp.Or(t.began, began))
	t.began = 0
	switch {
	case len(list) >= limit:
		sub.Pause()
	case len(list) > 0:
		sub.reportBusy(busyAfter)
	case len(list) == 0 && !again && err == nil:
		r := popRequest(q, 1)
		r.Only, r.Wait, t.began = popping.Ask, turnWait, began
		err = c.s.awaitMessages(ctx, c.session(), q, r)
	}
	return list, err
}

// Pause says that the consumer has no credit, so that lower priorities get messages until its next Receive. A consumer with a priority may
// come later, so Pause has to be called again whenever the result has a value.
func (sub *Subscription) Pause() <-chan struct{} {
	t := &sub.turns
	if !t.paused && sub.queueHasTurns() {
		t.needed, t.paused = true, true
		sub.reportBusy(0)
	}
	return sub.changed
}

// reportBusy tells the leader after a delay that the consumer wants no turn in this round.
func (sub *Subscription) reportBusy(delay time.Duration) {
	s, t := sub.client.s, &sub.turns
	if sub.queue.Settings.SingleActive {
		return
	}
	t.stop()
	request := turnRequest{Node: s.presence.node, Serial: sub.serial, Round: t.round, Busy: true}
	t.busy = panics.AfterFunc(s.opts.Log, delay, func() { _, _ = s.callTurn(context.Background(), request) }) // a new leader knows no credit
}

// awaitMessages runs a request that takes no messages at each shard of a queue, until one has some.
func (s *Service) awaitMessages(ctx context.Context, session *gateway.Session, q *Queue, r *popping.Request) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	shards := s.shardsOf(q)
	if len(shards) == 0 {
		return noQueue(q.Host, q.Name)
	}
	got, errs := leader.Each(shards, func(shard string) (more bool, _ error) {
		defer stop()
		got, err := session.ReceiveFrom(waiting, shard, r)
		if waiting.Err() != nil {
			return false, nil
		}
		return got.More, err
	})
	if slices.Contains(got, true) {
		return nil
	}
	return cmp.Or(errs...)
}
