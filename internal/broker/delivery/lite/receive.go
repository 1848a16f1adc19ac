package lite

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Result is the result of a receive.
type Result struct {
	Popped  []*popping.Popped // one for each lite topic
	More    bool              // of a request that only asks: there are messages
	Crowded bool              // the request could not wait, because max-waiters is reached

	blockedFor time.Duration // if positive, a read gate blocks the group for this long
}

// Receive takes messages of the lite topics that r.Subscriber has subscribed below r.Topic, and waits for them as long as r allows. A lite
// topic gives nothing more until the group has acknowledged what it got, or its invisible time is over. Filter and queue are ignored.
func (s *Service) Receive(ctx context.Context, c *clients.Caller, r *popping.Request) (Result, error) {
	rc := receive{Service: s, caller: c, request: popping.Request{
		Group: r.Group, Topic: r.Topic, Max: max(r.Max, 1), Invisible: r.Invisible, FromEnd: r.FromEnd, Order: true, Attempt: r.Attempt, Only: r.Only,
		Subscriber: r.Subscriber,
	}}
	if err := rc.begin(ctx); err != nil {
		return Result{}, err
	}
	timeout := time.NewTimer(r.Wait)
	defer timeout.Stop()
	for {
		result, exhausted, err := rc.round(ctx)
		if err != nil || len(result.Popped) > 0 || result.More {
			return result, err
		}
		wake, present := s.table.wakeChannel(rc.subscriber)
		switch {
		case ctx.Err() != nil:
			return result, context.Cause(ctx)
		case !exhausted && result.blockedFor == 0:
			continue
		case !present || r.Wait <= 0:
			return result, rc.leads(ctx)
		}
		if result.Crowded = s.waiting.Add(1) > int64(s.store.Config().MaxWaiters); result.Crowded {
			s.waiting.Add(-1)
			return result, nil
		}
		var retry <-chan time.Time
		if result.blockedFor > 0 {
			wake, retry = nil, time.After(result.blockedFor)
		}
		woken := false
		select {
		case <-retry:
			woken = true
		case <-wake:
			woken = true
		case <-timeout.C:
		case <-ctx.Done():
		case <-s.src.Closed:
		}
		s.waiting.Add(-1)
		if !woken {
			return result, context.Cause(ctx)
		}
	}
}

// receive is a request that is being served.
type receive struct {
	*Service
	caller     *clients.Caller
	request    popping.Request // for the parent topic
	subscriber *subscriber
	admitted   admission.AdmittedRead // by the last check
}

func (r *receive) leads(ctx context.Context) error {
	if r.store.Replicated() && r.store.Term() == 0 || r.store.StillLeads(ctx) != nil {
		return refusal.ErrFollower
	}
	return nil
}

// begin checks the request, creates its group if that is allowed, and finds its subscriber.
func (r *receive) begin(ctx context.Context) error {
	err := r.checkAlone(ctx)
	if errors.Is(err, store.ErrNewGroup) {
		if err = r.src.Registry.EnsureGroups(ctx, []string{string(r.request.Group)}); err == nil {
			err = r.checkAlone(ctx)
		}
	}
	if err != nil {
		return err
	}
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	sub, err := r.join(string(r.request.Group), subscriberID{r.request.Subscriber, r.caller.User, string(r.request.Topic)})
	r.subscriber = sub
	if err == nil && sub.attempt != "" && sub.attempt == string(r.request.Attempt) { // the last answer was lost
		for _, name := range sub.attempted {
			if subscription := sub.subscriptions[name]; subscription != nil {
				subscription.feed.markReady()
			}
		}
	}
	return err
}

func (r *receive) checkAlone(ctx context.Context) error {
	tx := r.store.Begin()
	defer tx.Unlock()
	return r.check(ctx, tx, r.src.Popping.In(tx, nil))
}

// check applies the rules of a pop of the parent topic.
func (r *receive) check(ctx context.Context, tx *store.Tx, pass *popping.Pass) error {
	q := &r.request
	err := r.leads(ctx)
	if err == nil {
		r.admitted, err = tx.AdmitRead(&r.caller.Identity, q.Group, q.Topic)
	}
	if err != nil {
		return err
	}
	if err := pass.Check(q); err != nil {
		return err
	}
	return checkBinding(&r.store.Groups.Get(q.Group).Group, &tx.Find(q.Topic).Config.Topic)
}

// round is one scan of the subscriber's ready feeds, with one log entry for all messages that it takes.
type round struct {
	*receive
	pass        *popping.Pass
	result      Result
	taken       []*feed // those of result.Popped
	count, size int     // of their messages
	full        bool
	cold, spent []*feed // the index is on the disk; the first message has had its last attempt
	blocked     []*feed // feeds that a read gate blocks
}

// round takes what the ready feeds have. exhausted says that none is left.
func (r *receive) round(ctx context.Context) (_ Result, exhausted bool, err error) {
	tx := r.store.Begin()
	n := round{receive: r, pass: r.src.Popping.In(tx, match.NewPicker(r.store, tx))}
	err = r.check(ctx, tx, n.pass)
	for looked := 0; err == nil && !n.full && !exhausted && looked < feedsPerLock; looked++ {
		f := r.table.claim(r.subscriber)
		if exhausted = f == nil; !exhausted {
			err = n.pop(f)
		}
	}
	for _, f := range n.blocked {
		r.table.release(f, true, 0)
	}
	tx.Batch.Done = func(b *shard.Batch) {
		r.store.BatchCompleted(b)
		r.src.Popping.CompleteBatch(b, n.result.Popped, nil)
	}
	stored := tx.Commit(context.WithoutCancel(ctx)) // the claims need the outcome
	n.settle(stored == nil)
	exhausted = exhausted && len(n.cold)+len(n.spent) == 0
	err = cmp.Or(stored, err, n.prepare(ctx))
	if len(n.result.Popped) > 0 { // the error concerns another lite topic
		err = nil
	}
	return n.result, exhausted, err
}

// requestFor is the ordered pop of a feed's light queue.
func (n *round) requestFor(f *feed) *popping.Request {
	q := n.request
	q.Topic, q.Max = []byte(f.queue), q.Max-int32(n.count)
	return &q
}

// pop takes the messages of a claimed feed. It releases the feed, or leaves that to settle or prepare.
func (n *round) pop(f *feed) error {
	q := n.requestFor(f)
	if n.store.Queues.Topic(q.Topic) == nil {
		n.table.release(f, false, 0)
		return nil
	}
	g := &n.store.Groups.Get(q.Group).Group
	if out, ok := n.src.Pops.InOrder(q.Group, q.Topic, 0); ok {
		repeated := out.Attempt != "" && out.Attempt == string(q.Attempt)
		switch left := out.Until - n.store.Now(); {
		case !repeated && left > 0:
			n.table.release(f, false, time.Duration(left+1)*time.Millisecond)
			return nil
		case !repeated && lastAttemptFailed(&out, g) && n.pass.SpendsAttempt(q, g, &out):
			n.spent = append(n.spent, f)
			return nil
		case n.count > 0 && bits.OnesCount64(out.Left) > int(q.Max): // unacknowledged messages come again together
			n.full = true
			n.table.release(f, true, 0)
			return nil
		}
	}
	got, err := n.pass.Pop(n.admitted, q)
	switch {
	case errors.Is(err, store.ErrCold):
		n.cold = append(n.cold, f)
	case err != nil:
		n.table.release(f, false, 0)
		return err
	case got.IsBlocked: // a breaker learns of the failures in other feeds only if the round goes on
		n.full, n.result.blockedFor, n.blocked = !n.pass.BreakerBlocks(g), got.MaxWait(time.Hour), append(n.blocked, f)
	case got.Idle() && got.Blocked != 0: // a probe passes over retries
		n.table.release(f, false, got.MaxWait(time.Hour))
	case got.Taken() == 0:
		n.result.More = got.More && q.Only == popping.Ask
		n.full = n.result.More
		n.table.release(f, got.More, 0)
	default:
		n.result.Popped, n.taken = append(n.result.Popped, got), append(n.taken, f)
		n.count, n.size = n.count+got.Count(), n.size+got.Bytes()
		n.full = n.count >= int(n.request.Max) || n.size >= n.store.Config().MaxPullBytes
	}
	return nil
}

// settle releases the feeds that were popped, and keeps only the pops that count in the result.
func (n *round) settle(stored bool) {
	all := n.result.Popped
	n.result.Popped = nil
	var queues []string
	for i, got := range all {
		counts := stored && got.Taken() > 0
		n.table.release(n.taken[i], !counts, time.Duration(got.Invisible+1)*time.Millisecond)
		if counts {
			n.result.Popped, queues = append(n.result.Popped, got), append(queues, n.taken[i].queue)
			n.src.Meters.Stats.Popped.Add(int64(got.Count()))
			n.src.Meters.Stats.PoppedBytes.Add(int64(got.Bytes()))
		}
	}
	if queues != nil {
		n.table.mu.Lock()
		defer n.table.mu.Unlock()
		n.subscriber.attempt, n.subscriber.attempted = string(n.request.Attempt), queues
	}
}

// prepare does the blocking work that feeds need before the next round. A feed whose work fails waits for Rescan, and delays no other feed.
func (n *round) prepare(ctx context.Context) (first error) {
	finish := func(f *feed, err error) {
		n.table.release(f, err == nil || ctx.Err() != nil || errors.Is(err, diskbudget.ErrLimited), 0)
		first = cmp.Or(first, err)
	}
	n.count = 0
	for _, f := range n.cold {
		if errors.Is(first, diskbudget.ErrLimited) { // each would wait as long again
			finish(f, first)
			continue
		}
		finish(f, n.src.Popping.Warm(ctx, n.requestFor(f)))
	}
	for _, f := range n.spent {
		finish(f, n.giveUp(ctx, f))
	}
	return first
}
