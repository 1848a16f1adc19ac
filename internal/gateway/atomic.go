package gateway

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/leader"
)

var onePhaseOp = leader.Op[*branches.Work, none]{Name: "commit-one-phase", Repeatable: true}

// serveOnePhase gives the broker a copy, because the broker adds the caller to each message, and the next leader may need the original.
func serveOnePhase(ctx context.Context, b *broker.Broker, c *broker.Caller, w *branches.Work) (none, error) {
	own := branches.Work{XID: w.XID, Receipts: w.Receipts, Messages: make([]*sending.Request, len(w.Messages))}
	for i, m := range w.Messages {
		own.Messages[i] = new(*m)
	}
	return none{}, b.Branches.CommitOnePhase(ctx, c, &own)
}

// CommitOnePhase acknowledges and sends messages in one shard: all of them, or none. A repeat with the same XID succeeds without effect.
func (s *Session) CommitOnePhase(ctx context.Context, shard string, w *branches.Work) error {
	return errorOf(call(ctx, s, onePhaseOp, shard, w))
}
