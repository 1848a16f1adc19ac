package classic

import (
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// END_TRANSACTION (37): what a producer says became of its transaction, one-way as a rule
//
// * commit and rollback: answered once that is stored; a repeat of the decision that was taken succeeds without effect
// * unknown: nothing happens, the producer is asked again
// * no such transaction, or another group or offset: 1; against the decision, or after the immunity that the message
// names: 604

// endTransaction serves END_TRANSACTION on the event loop.
func endTransaction(w *worker, conn *conn, c *protocol.Command) error {
	r, err := endRequest(c)
	if err != nil {
		return err
	}
	w.loop.End(conn.who, &r, conn.reply(c, 0))
	return nil
}

// endRequest decodes a request; without a decision, the producer does not know yet.
func endRequest(c *protocol.Command) (r transactions.EndRequest, err error) {
	var h protocol.EndTransactionRequest
	if err := h.Decode(&c.Ext); err != nil {
		return r, err
	}
	r = transactions.EndRequest{
		Half: message.Position(h.CommitLogOffset), Offset: message.QueueOffset(h.TranStateTableOffset), Group: h.ProducerGroup,
		Answer: h.FromTransactionCheck,
	}
	switch h.CommitOrRollback {
	case 0:
	case message.FlagTransactionCommit:
		r.Decision = entry.Commit
	case message.FlagTransactionRollback:
		r.Decision = entry.Rollback
	default:
		return r, &protocol.FieldError{Field: "commitOrRollback", Why: "is neither 8 (commit) nor 12 (rollback) nor 0 (unknown)", Value: itoa(int64(h.CommitOrRollback))}
	}
	return r, nil
}
