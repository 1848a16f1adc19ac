package gateway

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/popping"
	"github.com/metaqio/metaq/internal/leader"
)

const (
	filterTime  = time.Second           // that a request which does not wait may pass over messages that its filter does not want
	missPause   = 25 * time.Millisecond // after messages have arrived that were not for the request
	awaitTime   = 5 * time.Second       // after which a waiting request looks again which shards have leaders
	failedPause = time.Second           // before a shard that has failed ends the wait at the others
)

// Renewal asks for a new receipt.
type Renewal struct {
	Receipt   popping.Receipt
	Invisible time.Duration
}

var (
	receiveOp = leader.Op[*popping.Request, broker.Received]{Name: "receive", Repeatable: true}
	ackOp     = leader.Op[[]popping.Receipt, none]{Name: "ack", Repeatable: true}
	renewOp   = leader.Op[Renewal, popping.Receipt]{Name: "change-invisible"}
)

func (g *Gateway) handleReceives() {
	handle(g, receiveOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *popping.Request) (broker.Received, error) {
		got, err := b.Receive(ctx, c, r)
		for i := range got.Messages {
			got.Messages[i].Receipt.Broker = []byte(b.Config().Name)
		}
		return got, err
	})
	handle(g, ackOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, receipts []popping.Receipt) (none, error) {
		return none{}, b.Ack(ctx, c, receipts...)
	})
	handle(g, renewOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r Renewal) (popping.Receipt, error) {
		return b.ChangeInvisible(ctx, c, r.Receipt, r.Invisible)
	})
}

// poll runs an operation that may wait for messages. After a change of leader it waits for the rest of the time.
func poll[In, Out any](ctx context.Context, s *Session, op leader.Op[In, Out], shard string, wait time.Duration, in func(left time.Duration) In) (out Out, err error) {
	to, err := s.target(shard)
	if err != nil {
		return out, err
	}
	until := time.Now().Add(max(wait, 0))
	ctx, cancel := context.WithDeadline(ctx, until.Add(leader.CallTime))
	defer cancel()
	err = s.router.Do(ctx, to.Shard, op.Repeatable, func(ctx context.Context, l broker.Leader) (err error) {
		out, err = op.Attempt(ctx, s.router, to, l, in(max(time.Until(until), 0)))
		return err
	})
	return out, err
}

// ReceiveFrom pops messages of one shard. Those that a dying leader has taken for the request come again after their invisible time.
func (s *Session) ReceiveFrom(ctx context.Context, shard string, r *popping.Request) (broker.Received, error) {
	return poll(ctx, s, receiveOp, shard, r.Wait, func(left time.Duration) *popping.Request {
		own := *r
		own.Wait = left
		return &own
	})
}

// Receive returns messages of one shard, as soon as any has some; only names the one shard to be asked, or is "". Full and Crowded are set if no
// shard has more to say.
func (s *Session) Receive(ctx context.Context, only string, request *popping.Request) (broker.Received, error) {
	r := *request
	for began, round := time.Now(), 0; ; round++ {
		shards := []string{only}
		if only == "" {
			shards = s.router.Led()
		}
		if r.Wait = 0; len(shards) == 1 {
			r.Wait = max(request.Wait-time.Since(began), 0)
		}
		got, err := s.receiveAny(ctx, shards, &r)
		switch r.Wait = request.Wait - time.Since(began); {
		case err != nil || len(got.Messages) > 0 || limited(got):
			return got, err
		case got.More && time.Since(began) < max(request.Wait, filterTime):
		case r.Wait <= 0:
			return got, nil
		case round > 0 && !period.Sleep(ctx, missPause):
			return got, context.Cause(ctx)
		case len(shards) > 1:
			s.awaitAny(ctx, shards, r)
		}
	}
}

func limited(got broker.Received) bool { return got.Full || got.Crowded }

// receiveAny tries shards in random order. If all fail or are at a limit, it returns the answer of one.
func (s *Session) receiveAny(ctx context.Context, shards []string, r *popping.Request) (got broker.Received, err error) {
	var empty *broker.Received
	for _, i := range rand.Perm(len(shards)) {
		switch got, err = s.ReceiveFrom(ctx, shards[i], r); {
		case err == nil && len(got.Messages) > 0:
			return got, nil
		case err == nil && !limited(got):
			empty = cmp.Or(empty, new(broker.Received))
			empty.More, empty.Rest = empty.More || got.More, empty.Rest+got.Rest
		}
	}
	if empty != nil {
		return *empty, nil
	}
	return got, err
}

// awaitAny returns when a shard may have messages. It takes none, so the waits at the other shards can be cancelled.
func (s *Session) awaitAny(ctx context.Context, shards []string, r popping.Request) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.Wait, r.Only = min(r.Wait, awaitTime), popping.Ask
	leader.Each(shards, func(shard string) (none, error) {
		defer stop()
		if got, err := s.ReceiveFrom(ctx, shard, &r); err != nil || limited(got) {
			period.Sleep(ctx, min(r.Wait, failedPause))
		}
		return none{}, nil
	})
}

// Ack says that a group is done with messages, of any shards. A repeat succeeds. If a receipt is over, that is the error, and the others count.
func (s *Session) Ack(ctx context.Context, receipts ...popping.Receipt) (err error) {
	byShard := map[string][]popping.Receipt{}
	for _, r := range receipts {
		byShard[string(r.Broker)] = append(byShard[string(r.Broker)], r)
	}
	for shard, list := range byShard {
		err = cmp.Or(err, errorOf(call(ctx, s, ackOp, shard, list)))
	}
	return err
}

// ChangeInvisible has a message come again so long from now, and returns its new receipt.
func (s *Session) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	return call(ctx, s, renewOp, string(r.Broker), Renewal{r, d})
}
