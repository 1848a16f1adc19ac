package gateway

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/leader"
)

var receiveFIFOOp = leader.Op[*popping.Request, broker.Received]{Name: "receive-fifo", Repeatable: true, Large: true}

func receiveOpOf(r *popping.Request) leader.Op[*popping.Request, broker.Received] {
	switch {
	case r.Subscriber != "":
		return receiveLiteOp
	case r.WorkQueue:
		return receiveWorkOp
	case r.ByMessageGroup:
		return receiveFIFOOp
	}
	return receiveOp
}

// findAttempt asks all shards for the messages that they have leased to the attempt ID of a FIFO receive. This must happen before any shard
// leases other messages. found is also true, with More set, while such a lease is being stored. A failing shard does not delay the others.
func (s *Session) findAttempt(ctx context.Context, shards []string, r popping.Request) (got broker.Received, found bool) {
	if !r.ByMessageGroup || r.Subscriber != "" || len(r.Attempt) == 0 || len(shards) < 2 {
		return got, false
	}
	r.RepeatOnly, r.Wait = true, 0
	for _, shard := range shards {
		if got, err := s.ReceiveFrom(ctx, shard, &r); err == nil && (len(got.Messages) > 0 || got.More) {
			return got, true
		}
	}
	return got, false
}
