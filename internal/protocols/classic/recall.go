package classic

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// RECALL_MESSAGE (370): a timed message is not to be delivered
//
// * success: nobody gets it; msgId is its unique key
// * a handle that is none, of another topic or broker, of no message, or of one that is not pending any more: 604, and
// the remark says which
func recallMessage(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.RecallMessageRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	w.loop.Recall(conn.who, timers.RecallRequest{Topic: h.Topic, Handle: h.RecallHandle}, conn.reply(c, 0))
	return nil
}

// Recalled implements broker.Conn.
func (c *conn) Recalled(to broker.Reply, key string) {
	a := response(to, protocol.RespSuccess, "")
	a.Ext.Set("msgId", key)
	c.write(to, a)
}
