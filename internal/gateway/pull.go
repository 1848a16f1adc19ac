package gateway

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

type pullResult struct {
	Result  pulling.Result
	Records []message.Record
}

var (
	pullOp     = leader.Op[*pulling.Request, pullResult]{Name: "pull", Repeatable: true, Large: true}
	commitOp   = leader.Op[*pulling.CommitRequest, pulling.Committed]{Name: "commit", Repeatable: true}
	offsetOp   = leader.Op[*broker.OffsetRequest, message.QueueOffset]{Name: "offset", Repeatable: true}
	sendBackOp = leader.Op[*retries.Request, none]{Name: "send-back"}
)

func (g *Gateway) handleOffsets() {
	handle(g, pullOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *pulling.Request) (p pullResult, err error) {
		p.Result, p.Records, err = b.Pull(ctx, c, r)
		return p, err
	})
	handle(g, commitOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *pulling.CommitRequest) (pulling.Committed, error) {
		return b.Commit(ctx, c, r)
	})
	handle(g, offsetOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *broker.OffsetRequest) (message.QueueOffset, error) {
		return b.Offset(ctx, c, r)
	})
	handle(g, sendBackOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *retries.Request) (none, error) {
		return none{}, b.SendBack(ctx, c, r)
	})
}

// Pull reads a queue of a shard from an offset.
func (s *Session) Pull(ctx context.Context, shard string, r *pulling.Request) (pulling.Result, []message.Record, error) {
	p, err := poll(ctx, s, pullOp, shard, r.Suspend, false, func(left time.Duration) *pulling.Request {
		own := *r
		own.Suspend = left
		return &own
	})
	return p.Result, p.Records, err
}

// Commit stores how far a group has consumed a queue of a shard.
func (s *Session) Commit(ctx context.Context, shard string, r *pulling.CommitRequest) (pulling.Committed, error) {
	return call(ctx, s, commitOp, shard, r)
}

// Offset returns a group's committed offset in a queue of a shard.
func (s *Session) Offset(ctx context.Context, shard string, r *broker.OffsetRequest) (message.QueueOffset, error) {
	return call(ctx, s, offsetOp, shard, r)
}

// SendBack schedules a pulled message of a shard for later redelivery to a group.
func (s *Session) SendBack(ctx context.Context, shard string, r *retries.Request) error {
	return errorOf(call(ctx, s, sendBackOp, shard, r))
}
