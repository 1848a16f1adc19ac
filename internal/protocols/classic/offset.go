package classic

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// QUERY_CONSUMER_OFFSET (14): where a group stands in a queue, 22 when it has never committed there.
func queryConsumerOffset(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.QueryConsumerOffsetRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	w.loop.Offset(conn.who, &broker.OffsetRequest{Group: h.ConsumerGroup, Topic: h.Topic, QueueID: h.QueueId, FromYoung: h.SetZeroIfNotFound}, conn.reply(c, 0))
	return nil
}

// Offset implements broker.Conn.
func (c *conn) Offset(to broker.Reply, at message.QueueOffset) {
	a := response(to, protocol.RespSuccess, "")
	a.Ext.SetInt("offset", int64(at))
	c.write(to, a)
}

// UPDATE_CONSUMER_OFFSET (15), often one-way
//
// * one that counts is answered once it is stored
// * one that does not is answered with success too, which clients need to let go of a queue, and with a remark
func updateConsumerOffset(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.UpdateConsumerOffsetRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	if !h.HasQueueId || !h.HasCommitOffset {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: "QueueId and offset must be given"}
	}
	r := pulling.CommitRequest{Group: h.ConsumerGroup, Topic: h.Topic, QueueID: h.QueueId, Offset: message.QueueOffset(h.CommitOffset)}
	w.loop.Commit(conn.who, &r, conn.reply(c, 0))
	return nil
}

var commitRemarks = map[pulling.Committed]string{
	pulling.CommitLate:    "the offset was not stored: another member reads the queue now, or the offset was reset, or messages before it may have been lost",
	pulling.CommitUnknown: "the offset was not stored: the broker has just started or begun to lead, or the group's members differ, and this connection has sent no heartbeat since; reset the offset instead",
}

// Committed implements broker.Conn.
func (c *conn) Committed(to broker.Reply, outcome pulling.Committed) {
	c.write(to, response(to, protocol.RespSuccess, commitRemarks[outcome]))
}

// GET_MAX_OFFSET (30): the offset that the queue's next message gets; 0 for an unknown queue.
func getMaxOffset(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.GetMaxOffsetRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	w.loop.Bound(conn.who, h.Topic, h.QueueId, true, conn.reply(c, 0))
	return nil
}

// GET_MIN_OFFSET (31): the queue's smallest offset; 0 for an unknown queue.
func getMinOffset(w *worker, conn *conn, c *protocol.Command) error {
	var h protocol.GetMinOffsetRequest
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	w.loop.Bound(conn.who, h.Topic, h.QueueId, false, conn.reply(c, 0))
	return nil
}
