package toy

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// handle serves a request that needs only the session.
func handle(ctx context.Context, s *gateway.Session, r *Request) Answer {
	a := Answer{ID: r.ID}
	var err error
	switch r.Op {
	case "Send":
		a.Sent, err = s.Send(ctx, r.Shard, r.Send)
	case "Recall":
		a.Key, err = s.Recall(ctx, r.Recall)
	case "End":
		r.End.EndRequest.Decision = entry.Decision(r.End.Decision)
		err = s.End(ctx, r.Shard, &r.End.EndRequest)
	case "Pull":
		a.Pulled, a.Records, err = s.Pull(ctx, r.Shard, r.Pull)
	case "Commit":
		a.Outcome, err = s.Commit(ctx, r.Shard, r.Commit)
	case "Offset":
		a.Offset, err = s.Offset(ctx, r.Shard, r.Offset)
	case "SendBack":
		err = s.SendBack(ctx, r.Shard, r.SendBack)
	case "Receive":
		a.Received, err = s.ReceiveFrom(ctx, r.Shard, r.Receive)
	case "Ack":
		err = s.Ack(ctx, r.Receipts...)
	case "ChangeInvisible":
		a.Receipt, err = s.ChangeInvisible(ctx, r.Receipts[0], r.For)
	case "Heartbeat":
		err = s.Heartbeat(ctx, r.Heartbeat)
	case "Unregister":
		err = s.Unregister(ctx, r.Client, r.Producers, r.Group)
	case "Lock":
		a.Held, err = s.Lock(ctx, r.Shard, r.Group, r.Client, r.Queues)
	case "Partners":
		a.Partners, err = s.Partners(ctx, r.Group)
	case "Unlock":
		err = s.Unlock(ctx, r.Shard, r.Group, r.Client, r.Queues)
	default:
		panic("the toy has no operation " + r.Op) // for the tests of panics
	}
	if err != nil {
		a.Refused = refusal.Of(err)
	}
	return a
}
