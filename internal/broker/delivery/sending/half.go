package sending

import (
	"cmp"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// isHalf reports whether a message is to wait for its producer's decision. Like in RocketMQ, one that a consumer sends to
// be consumed again, with the properties that it had, is not.
func (p *Pass) isHalf(r *Request, info *scanned) bool {
	if r.internal {
		return r.Resumed
	}
	return info.half && r.dead == "" && (r.Reconsumed == 0 || info.delay == 0)
}

// sendHalf stores a half message, which is invisible until its producer commits it. A requested delay begins at the commit, but is
// validated now.
func (p *Pass) sendHalf(r *Request, d *destination, queueID int32, info *scanned) (Ticket, error) {
	if p.tx.Config.RejectTransactions && !r.internal {
		return Ticket{}, refusal.New(refusal.NoPermission, "the broker[%s] sending transaction message is forbidden (rejectTransactionMessage, reject-transactions)", p.tx.Config.Name)
	}
	if !info.group {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "the half message does not name its producer group (PGROUP), so nobody could decide it")
	}
	if n := p.txns.Len(); n >= p.tx.Config.MaxTransactions && !r.internal {
		return Ticket{}, refusal.New(refusal.Busy, "[OVERLOAD]system busy: %d transactions are open, the limit is %d (max-transactions)", n, p.tx.Config.MaxTransactions)
	}
	if info.timed() {
		if _, err := p.parkingOf(r, info); err != nil {
			return Ticket{}, err
		}
	}
	in := p.find([]byte(message.TopicHalf))
	if in == nil {
		return Ticket{}, refusal.New(refusal.Internal, "topic %s for half messages is missing", message.TopicHalf)
	}
	return p.add(r, d, queueID, info, &parking{in: in, half: true, sender: cmp.Or(r.Sender, p.senders.RecordHalfMessage(r.Caller))})
}
