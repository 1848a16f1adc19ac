package classic

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// NOTIFICATION (200054): whether there is something to pop, as soon as there is, or when the time is over
func notification(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.NotificationRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	w.loop.Receive(conn.who, &popping.Request{
		Group: h.ConsumerGroup, Topic: h.Topic, QueueID: h.QueueId, Max: 1, ExpressionType: h.ExpType, Expression: h.Exp, Order: h.Order, Attempt: h.AttemptId,
		Wait: pollTime(h.PollTime), Only: popping.Ask,
	}, conn.reply(c, tagNotice))
	return nil
}

// notice is the answer to a NOTIFICATION.
func notice(to broker.Reply, got *popping.Popped) *protocol.Command {
	a := response(to, protocol.RespSuccess, "")
	h := protocol.NotificationResponse{HasMsg: got.More, PollingFull: got.Crowded}
	h.Encode(&a.Ext)
	return a
}

// PEEK_MESSAGE (200052): messages that could be popped, as they are stored; they stay where they are. 19 when there is none
func peekMessage(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.PeekMessageRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	r := popping.Request{Group: h.ConsumerGroup, Topic: h.Topic, QueueID: h.QueueId, Max: h.MaxMsgNums, Only: popping.Peek}
	w.loop.Receive(conn.who, &r, conn.reply(c, tagPeek))
	return nil
}

func appendPeeked(dst []byte, to broker.Reply, got *popping.Popped) (_ []byte, err error) {
	if got.Count() == 0 {
		return appendPopHead(dst, to, protocol.RespPullNotFound, "NO_MESSAGE_IN_QUEUE", got, &popHead{}), nil
	}
	at := len(dst)
	dst = appendPopHead(dst, to, protocol.RespSuccess, "FOUND", got, &popHead{})
	records := len(dst)
	for i := range got.Parts {
		if dst, err = got.AppendRecords(dst, i); err != nil {
			return dst, err
		}
	}
	dst = readable(to, dst, records)
	protocol.EndFrame(dst, at)
	return dst, nil
}
