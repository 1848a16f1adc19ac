package gateway

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

var (
	// receiveWorkOp has a name of its own, so that a node which would ignore Request.WorkQueue refuses it.
	receiveWorkOp = leader.Op[*popping.Request, broker.Received]{Name: "receive-work", Repeatable: true, Large: true}
	requeueOp     = leader.Op[[]popping.Receipt, none]{Name: "requeue", Repeatable: true}
	depthOp       = leader.Op[groupTopic, popping.Depth]{Name: "depth", Repeatable: true}
	unleasedOp    = leader.Op[groupTopic, []popping.Unleased]{Name: "unleased", Repeatable: true}
	// A repeated purge would also take the messages that have arrived meanwhile.
	purgeOp = leader.Op[groupTopic, int64]{Name: "purge-ready"}
)

func (g *Gateway) handleWorkQueues() {
	handle(g, requeueOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, receipts []popping.Receipt) (none, error) {
		return none{}, b.Requeue(ctx, c, receipts...)
	})
	handle(g, depthOp, func(_ context.Context, b *broker.Broker, c *broker.Caller, in groupTopic) (popping.Depth, error) {
		return b.Depth(c, in.Group, in.Topic)
	})
	handle(g, unleasedOp, func(_ context.Context, b *broker.Broker, c *broker.Caller, in groupTopic) ([]popping.Unleased, error) {
		return b.Unleased(c, in.Group, in.Topic)
	})
	handle(g, purgeOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, in groupTopic) (int64, error) {
		return b.PurgeReady(ctx, c, in.Group, in.Topic)
	})
}

// Requeue is [Session.Release], but the deliveries count as attempts.
func (s *Session) Requeue(ctx context.Context, receipts ...popping.Receipt) error {
	return s.giveBack(ctx, requeueOp, receipts)
}

// Reread returns the records of leased messages of one shard, with nil for each whose lease has ended.
func (s *Session) Reread(ctx context.Context, shard string, receipts []popping.Receipt) ([]*message.Record, error) {
	return call(ctx, s, rereadOp, shard, receipts)
}

// Depth is [popping.Service.Depth] at a shard.
func (s *Session) Depth(ctx context.Context, shard, group, topic string) (popping.Depth, error) {
	return call(ctx, s, depthOp, shard, groupTopic{group, topic})
}

// Unleased is [popping.Service.Unleased] at a shard.
func (s *Session) Unleased(ctx context.Context, shard, group, topic string) ([]popping.Unleased, error) {
	return call(ctx, s, unleasedOp, shard, groupTopic{group, topic})
}

// PurgeReady is [popping.Service.Purge] at a shard.
func (s *Session) PurgeReady(ctx context.Context, shard, group, topic string) (int64, error) {
	return call(ctx, s, purgeOp, shard, groupTopic{group, topic})
}
