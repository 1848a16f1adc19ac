package classic

import (
	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// CONSUMER_SEND_MSG_BACK (36): the group gets the message again later, or never: then it goes to its dead letters.
func sendMessageBack(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.ConsumerSendMsgBackRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	report, err := protocol.ReportIn(&c.Ext)
	if err != nil {
		return err
	}
	r := retries.Request{Group: h.Group, Position: message.Position(h.Offset), MessageID: h.OriginMsgId, DelayLevel: h.DelayLevel, MaxReconsume: -1, Report: failure.Report(report)}
	if h.HasMaxReconsumeTimes && hasOwnLimit(c.Version) {
		r.MaxReconsume = h.MaxReconsumeTimes
	}
	w.loop.SendBack(conn.who, r, conn.reply(c, 0))
	return nil
}
