package gateway

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/leader"
)

// releaseTime bounds a release for a caller that has gone. If it fails, the messages come again after their invisible time.
const releaseTime = 10 * time.Second

// Renewal asks for a new receipt.
type Renewal struct {
	Receipt   popping.Receipt
	Invisible time.Duration
	MessageID string         `cbor:",omitempty"` // by which a pending report is found
	Report    failure.Report `cbor:",omitzero"`
}

var (
	ackOp        = leader.Op[[]popping.Receipt, none]{Name: "ack", Repeatable: true}
	renewOp      = leader.Op[Renewal, popping.Receipt]{Name: "change-invisible"}
	postponeOp   = leader.Op[Renewal, popping.Receipt]{Name: "postpone"}
	releaseOp    = leader.Op[[]popping.Receipt, none]{Name: "release", Repeatable: true}
	deadLetterOp = leader.Op[popping.Receipt, none]{Name: "dead-letter", Repeatable: true}
)

func (g *Gateway) handleAcks() {
	handle(g, ackOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, receipts []popping.Receipt) (none, error) {
		return none{}, b.Ack(ctx, c, receipts...)
	})
	handle(g, renewOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r Renewal) (popping.Receipt, error) {
		return b.Fail(ctx, c, r.Receipt, r.Invisible, r.MessageID, r.Report)
	})
	handle(g, postponeOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r Renewal) (popping.Receipt, error) {
		return b.Postpone(ctx, c, r.Receipt, r.Invisible)
	})
	handle(g, releaseOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, receipts []popping.Receipt) (none, error) {
		return none{}, b.Release(ctx, c, receipts...)
	})
	handle(g, deadLetterOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r popping.Receipt) (none, error) {
		return none{}, b.DeadLetter(ctx, c, r)
	})
}

// callDetached is call for an operation that needs only the session's identity, and so works after the session has been closed.
func callDetached[In, Out any](ctx context.Context, s *Session, op leader.Op[In, Out], shard string, in In) (out Out, err error) {
	if shard, err = s.router.Resolve(shard); err != nil {
		return out, err
	}
	return op.Call(ctx, s.router, leader.Target{Shard: shard, Identity: s.identity}, in)
}

func byShard(receipts []popping.Receipt) map[string][]popping.Receipt {
	if len(receipts) > 0 && !slices.ContainsFunc(receipts, func(r popping.Receipt) bool { return !bytes.Equal(r.Broker, receipts[0].Broker) }) {
		return map[string][]popping.Receipt{string(receipts[0].Broker): receipts}
	}
	lists := map[string][]popping.Receipt{}
	for _, r := range receipts {
		lists[string(r.Broker)] = append(lists[string(r.Broker)], r)
	}
	return lists
}

// Ack acknowledges messages of any shards. A repeated acknowledgement succeeds. If a receipt has expired, Ack returns that error, but still
// acknowledges the other messages.
func (s *Session) Ack(ctx context.Context, receipts ...popping.Receipt) (err error) {
	for shard, list := range byShard(receipts) {
		_, failed := call(ctx, s, ackOp, shard, list)
		err = cmp.Or(err, failed)
		if failed == nil { // else the leases are renewed until the client repeats the request
			s.settled(list...)
		}
	}
	return err
}

// ChangeInvisible makes a message visible again after d, and returns its new receipt. The server stops renewing the message's lease.
func (s *Session) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	return s.Fail(ctx, Renewal{Receipt: r, Invisible: d})
}

// Fail is ChangeInvisible with the report of a failure: see [broker.Broker.Fail].
func (s *Session) Fail(ctx context.Context, r Renewal) (popping.Receipt, error) {
	return s.changeTime(ctx, renewOp, r)
}

// Postpone is ChangeInvisible after which the next delivery counts no attempt.
func (s *Session) Postpone(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	return s.changeTime(ctx, postponeOp, Renewal{Receipt: r, Invisible: d})
}

func (s *Session) changeTime(ctx context.Context, op leader.Op[Renewal, popping.Receipt], r Renewal) (popping.Receipt, error) {
	changed, err := call(ctx, s, op, string(r.Receipt.Broker), r)
	if err == nil {
		s.settled(r.Receipt)
	}
	return changed, err
}

// DeadLetter moves a message to its group's dead letters. It succeeds without a change if the message has been acknowledged or has come again.
func (s *Session) DeadLetter(ctx context.Context, r popping.Receipt) error {
	_, err := call(ctx, s, deadLetterOp, string(r.Broker), r)
	if err == nil {
		s.settled(r)
	}
	return err
}

// Release makes messages available for redelivery at once, without counting an attempt. It serves callers whose client has gone, so it
// works after ctx has ended and after Close.
func (s *Session) Release(ctx context.Context, receipts ...popping.Receipt) error {
	return s.giveBack(ctx, releaseOp, receipts)
}

func (s *Session) giveBack(ctx context.Context, op leader.Op[[]popping.Receipt, none], receipts []popping.Receipt) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	s.settled(receipts...)
	for shard, list := range byShard(receipts) {
		err = cmp.Or(err, errorOf(callDetached(ctx, s, op, shard, list)))
	}
	return err
}

// StopRenewing lets the leases of messages end by themselves.
func (s *Session) StopRenewing(receipts ...popping.Receipt) { s.settled(receipts...) }

// Abandon is Release for a message that may be the reason why its client has gone: the delivery counts as an attempt.
func (s *Session) Abandon(ctx context.Context, r popping.Receipt) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	s.settled(r)
	_, _ = callDetached(ctx, s, renewOp, string(r.Broker), Renewal{Receipt: r}) // see releaseTime
}
