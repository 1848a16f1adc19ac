package gateway

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// reportTime bounds how long a report delays the answer to a refused send.
const reportTime = time.Second

type refusedSend struct {
	Reason refusal.Reason
	Text   string
}

var refusedSendOp = leader.Op[refusedSend, none]{Name: "refused-send"}

func serveRefusedSend(_ context.Context, b *broker.Broker, _ *broker.Caller, r refusedSend) (none, error) {
	if int(r.Reason) >= refusal.Reasons { // from a newer release
		r.Reason = refusal.Internal
	}
	_ = b.SendRefusal(&refusal.Error{Reason: r.Reason, Text: r.Text}) // only its counting is wanted
	return none{}, nil
}

// ReportRefusedSend has the control shard count a send that was refused before it reached a shard, so that metrics and alarms show it.
func (s *Session) ReportRefusedSend(ctx context.Context, reason refusal.Reason, text string) {
	ctx, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()
	_, _ = call(ctx, s, refusedSendOp, s.router.Control(), refusedSend{reason, text}) // a missing leader has its own alarm
}
