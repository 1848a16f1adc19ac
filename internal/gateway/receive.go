package gateway

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

const (
	filterTime  = time.Second           // how long a request without a wait may skip messages that its filter rejects
	missPause   = 25 * time.Millisecond // at most, after messages have arrived that were not for the request
	awaitTime   = 5 * time.Second       // after which a waiting request looks again which shards have leaders
	failedPause = time.Second           // before a shard that has failed ends the wait at the others
)

var receiveOp = leader.Op[*popping.Request, broker.Received]{Name: "receive", Repeatable: true, Large: true}

func (g *Gateway) handleReceives() {
	receive := func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *popping.Request) (broker.Received, error) {
		got, err := g.windows.receive(ctx, b, c, r)
		for i := range got.Messages {
			got.Messages[i].Receipt.Broker = []byte(b.Config().Name)
		}
		return got, err
	}
	handle(g, receiveOp, receive)
	handle(g, receiveFIFOOp, receive)
	handle(g, receiveLiteOp, receive)
	handle(g, receiveWorkOp, receive)
	g.handleWorkQueues()
	g.handleAcks()
	g.handleRenewals()
	g.handleAttempts()
	g.handleOtherTopics()
}

// poll runs an operation that may wait for messages. After a change of leader it waits for the rest of the time. See [leader.Target] for linger.
func poll[In, Out any](ctx context.Context, s *Session, op leader.Op[In, Out], shard string, wait time.Duration, linger bool, in func(left time.Duration) In) (out Out, err error) {
	to, err := s.target(shard)
	if err != nil {
		return out, err
	}
	to.Linger = linger
	until := time.Now().Add(max(wait, 0))
	ctx, cancel := context.WithDeadline(ctx, until.Add(leader.CallTime))
	defer cancel()
	err = s.router.Do(ctx, to.Shard, op.Repeatable, func(ctx context.Context, l broker.Leader) (err error) {
		out, err = op.Attempt(ctx, s.router, to, l, in(max(time.Until(until), 0)))
		return err
	})
	return out, err
}

// ReceiveFrom pops messages of one shard. If ctx ends, the messages that the request has taken come again at once. Those that a dying leader has
// taken for the request come again after their invisible time.
func (s *Session) ReceiveFrom(ctx context.Context, shard string, r *popping.Request) (broker.Received, error) {
	takes := r.Only == popping.Take
	got, err := poll(ctx, s, receiveOpOf(r), shard, r.Wait, takes, func(left time.Duration) *popping.Request {
		own := *r
		own.Wait = left
		return &own
	})
	if takes && err == nil && ctx.Err() != nil {
		_ = s.Release(ctx, got.Receipts()...) // see releaseTime
		return broker.Received{}, context.Cause(ctx)
	}
	return got, err
}

// Receive returns messages from one shard, as soon as any shard has some. If only is not empty, only that shard is asked. got.Full and
// got.Crowded report a limit only if no shard could serve the request. A receive ends without messages when the client leaves the group.
func (s *Session) Receive(ctx context.Context, only string, request *popping.Request) (got broker.Received, err error) {
	if s.peer == nil {
		if request.Renew {
			return got, errRenewWithoutPeer
		}
		return s.awaitMessages(ctx, only, request, func() bool { return false })
	}
	r := *request
	if r.Renew && r.Invisible <= 0 {
		r.Invisible = DefaultLease.Milliseconds()
	}
	left, done := s.watchDeparture(r.Group)
	defer done()
	key, repeatable := s.attemptOf(&r)
	if repeatable {
		if earlier := s.gateway.attempts.find(key); earlier != nil {
			got, err = s.repeat(ctx, &r, earlier)
		}
	}
	if err == nil && len(got.Messages) == 0 {
		got, err = s.awaitMessages(ctx, only, &r, left.Load)
	}
	switch {
	case err != nil || len(got.Messages) == 0 || r.Only != popping.Take:
	case !s.keep(&r, &got, left):
		_ = s.Release(ctx, got.Receipts()...) // see releaseTime
		return broker.Received{}, nil
	case repeatable:
		s.gateway.attempts.remember(key, got.Messages)
	}
	return got, err
}

// awaitMessages is the long poll of Receive. It ends early if left reports true.
func (s *Session) awaitMessages(ctx context.Context, only string, request *popping.Request, left func() bool) (broker.Received, error) {
	r := *request
	var first string        // the shard that has reported messages
	var pause time.Duration // grows while reports follow each other at once and bring nothing
	others := s.otherTopics(ctx, request)
	for began := time.Now(); ; {
		shards := []string{only}
		if only == "" {
			shards = s.router.FilterWithLeader(s.shardsOf(string(r.Topic)))
		}
		r.Wait = 0
		if len(shards) == 1 && others == nil {
			r.Wait = max(request.Wait-time.Since(began), 0)
		}
		got, err := s.receiveAny(ctx, shards, first, &r)
		switch r.Wait = request.Wait - time.Since(began); {
		case err != nil || len(got.Messages) > 0 || limited(got) || left():
			return got, err
		case got.More && time.Since(began) < max(request.Wait, filterTime):
			continue
		case r.Wait <= 0:
			return got, nil
		case pause > 0 && !period.Sleep(ctx, pause):
			return got, context.Cause(ctx)
		}
		waiting := time.Now()
		if len(shards) > 1 || others != nil {
			var elsewhere bool
			if first, elsewhere = s.awaitAny(ctx, shards, r, others); elsewhere {
				period.Sleep(ctx, otherTopicPause)
				return got, nil
			}
		}
		pause = min(max(2*pause, time.Millisecond), missPause)
		if time.Since(waiting) >= missPause {
			pause = 0
		}
	}
}

func limited(got broker.Received) bool { return got.Full || got.Crowded }

// receiveAny tries one shard first, and the others in random order. If all fail or are at a limit, it returns the answer of one.
func (s *Session) receiveAny(ctx context.Context, shards []string, first string, r *popping.Request) (got broker.Received, err error) {
	if got, found := s.findAttempt(ctx, shards, *r); found {
		return got, nil
	}
	order := rand.Perm(len(shards))
	if i := slices.Index(order, slices.Index(shards, first)); i > 0 {
		order[0], order[i] = order[i], order[0]
	}
	var empty *broker.Received
	for _, i := range order {
		switch got, err = s.ReceiveFrom(ctx, shards[i], r); {
		case err == nil && len(got.Messages) > 0:
			return got, nil
		case ctx.Err() != nil:
			return got, context.Cause(ctx)
		case err == nil && !limited(got):
			empty = cmp.Or(empty, new(broker.Received))
			empty.More, empty.Rest = empty.More || got.More, empty.Rest+got.Rest
		case err != nil && refusal.Of(err).Reason == refusal.Conflict: // it concerns the group, whichever shard knows it
			return got, err
		}
	}
	if empty != nil {
		return *empty, nil
	}
	return got, err
}

// awaitAny returns when a shard may have messages, and names it if it knows which. elsewhere says that only one of the other topics has some.
// It takes none, so the other waits can be cancelled.
func (s *Session) awaitAny(ctx context.Context, shards []string, r popping.Request, others []string) (shard string, elsewhere bool) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.Wait, r.Only = min(r.Wait, awaitTime), popping.Ask
	targets, asks := slices.Clone(shards), slices.Repeat([]popping.Request{r}, len(shards))
	for _, topic := range others {
		where := shards
		if s.followsTopics() {
			where = s.router.FilterWithLeader(s.shardsOf(topic))
		}
		ask := popping.Request{Group: r.Group, Topic: []byte(topic), QueueID: r.QueueID, Wait: r.Wait, FromEnd: r.FromEnd, Only: popping.Ask}
		targets, asks = append(targets, where...), append(asks, slices.Repeat([]popping.Request{ask}, len(where))...)
	}
	more := make([]bool, len(asks))
	var waits panics.Group
	for i := range more {
		waits.Go(func() {
			defer stop()
			got, err := s.ReceiveFrom(ctx, targets[i], &asks[i])
			switch more[i] = got.More; {
			case err != nil && i >= len(shards): // the topic's own receive reports that
				period.Sleep(ctx, r.Wait)
			case err != nil || limited(got):
				period.Sleep(ctx, min(r.Wait, failedPause))
			}
		})
	}
	waits.Wait()
	i := slices.Index(more, true)
	if i >= 0 && i < len(shards) {
		return shards[i], false
	}
	return "", i >= 0
}
