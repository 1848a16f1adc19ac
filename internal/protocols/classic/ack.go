package classic

import (
	"encoding/binary"
	"iter"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/popreceipt"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// ACK_MESSAGE (200051), BATCH_ACK_MESSAGE (200151): a group acknowledges popped messages.
//
//   - The answer is sent once the acknowledgement is stored. The messages are then never redelivered.
//   - A repeated acknowledgement succeeds.
//   - A receipt that is forged, expired or of another group gives 208 with the reason. The valid receipts of a batch still count.

// ackMessage serves the acknowledgement of one message.
func ackMessage(w *worker, conn *conn, c *protocol.Command) error {
	h := &w.ack
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	r, err := popreceipt.Check(h.ConsumerGroup, h.Topic, h.QueueId, h.Offset, h.ExtraInfo)
	if err != nil {
		return err
	}
	w.loop.Ack(conn.who, &r, conn.reply(c, 0))
	return nil
}

// batchAck serves the acknowledgement of several messages.
func batchAck(w *worker, conn *conn, c *protocol.Command) error {
	var body protocol.BatchAckRequest
	if err := protocol.ParseJSON(c.Body, &body); err != nil {
		return err
	}
	if len(body.Acks) == 0 {
		return &refusal.Error{Reason: refusal.BadReceipt, Text: "the request names no messages (acks)"}
	}
	w.loop.AckAll(conn.who, receiptsOf(&body), conn.reply(c, 0))
	return nil
}

// receiptsOf cuts the bitmaps of a request into receipts for 64 offsets each.
func receiptsOf(body *protocol.BatchAckRequest) iter.Seq[popping.Receipt] {
	return func(yield func(popping.Receipt) bool) {
		shard := append([]byte(nil), body.BrokerName...)
		for i := range body.Acks {
			a := &body.Acks[i]
			r := popping.Receipt{
				Group: []byte(a.ConsumerGroup), Topic: []byte(a.Topic), Broker: shard, Queue: a.QueueId, Time: a.PopTime, Invisible: a.InvisibleTime,
				Order: a.ReviveQueueId == popreceipt.ReviveOrder,
			}
			if len(a.Retry) == 1 {
				r.Kind = popping.Kind(a.Retry[0] - '0')
			}
			for at := 0; at < len(a.Bits); at += 8 {
				var word [8]byte
				copy(word[:], a.Bits[at:])
				r.Base, r.Bits = message.QueueOffset(a.StartOffset+int64(at)*8), binary.LittleEndian.Uint64(word[:])
				if r.Bits != 0 && !yield(r) {
					return
				}
			}
		}
	}
}

// CHANGE_MESSAGE_INVISIBLETIME (200053): changes when a popped message is redelivered. The client builds a new receipt from the answer; the
// old one stays valid.
func changeInvisible(w *worker, conn *conn, c *protocol.Command) error {
	h := &w.hide
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	r, err := popreceipt.Check(h.ConsumerGroup, h.Topic, h.QueueId, h.Offset, h.ExtraInfo)
	if err != nil {
		return err
	}
	to := conn.reply(c, 0)
	if r.Order {
		to.Tag |= tagOrder
	}
	switch report, err := protocol.ReportIn(&c.Ext); {
	case err != nil:
		return err
	case report != protocol.Report{}:
		w.loop.Fail(conn.who, r, h.InvisibleTime, failure.Report(report), to)
	default:
		w.loop.ChangeInvisible(conn.who, &r, h.InvisibleTime, to)
	}
	return nil
}

// Renewed implements broker.Conn.
func (c *conn) Renewed(to broker.Reply, popped, invisible int64) {
	h := protocol.ChangeInvisibleTimeResponse{PopTime: popped, InvisibleTime: invisible}
	if to.Tag&tagOrder != 0 {
		h.ReviveQid = popreceipt.ReviveOrder
	}
	a := response(to, protocol.RespSuccess, "")
	h.Encode(&a.Ext)
	c.write(to, a)
}
