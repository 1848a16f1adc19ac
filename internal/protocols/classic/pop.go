package classic

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/protocols/classic/popreceipt"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// POP_MESSAGE (200050): messages that nobody else of the group gets for a while
//
// * of one queue or of any; from the group's retry topics of the topic too
// * none yet, and the client can wait: answered when one arrives or the time is over (210)
// * answered when it is in the log who has them: the receipts are good on every node, and after a restart

// popMessage serves POP_MESSAGE.
func popMessage(w *worker, conn *conn, c *protocol.Command) error {
	h := &w.pop
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	w.receive = popping.Request{
		Group: h.ConsumerGroup, Topic: h.Topic, QueueID: h.QueueId, Max: h.MaxMsgNums, Invisible: h.InvisibleTime, FromEnd: h.InitMode == 1,
		ExpressionType: h.ExpType, Expression: h.Exp, Order: h.Order, Attempt: h.AttemptId, Wait: pollTime(h.PollTime),
	}
	w.loop.Receive(conn.who, &w.receive, conn.reply(c, 0))
	return nil
}

// Received implements broker.Conn.
func (c *conn) Received(to broker.Reply, got *popping.Popped) (err error) {
	out := c.buffer(to)
	switch {
	case to.Tag&tagNotice != 0:
		out = notice(to, got).Append(out)
	case to.Tag&tagPeek != 0:
		out, err = appendPeeked(out, to, got)
	case got.Taken() == 0:
		out = appendNone(out, to, got, c.w.d.b.Config())
	default:
		out, err = appendPopped(out, to, got, &c.heads(to).pop, c.w.d.b.Config().Name)
	}
	if err == nil {
		c.put(to, out)
	}
	return err
}

// popHead is what the header of a pop's answer says of its messages.
type popHead struct{ starts, offsets, counts []byte }

// of fills the header from the result of a pop. Each queue of each kind of topic is listed once.
func (h *popHead) of(got *popping.Popped) {
	h.starts, h.offsets, h.counts = h.starts[:0], h.offsets[:0], h.counts[:0]
	for i := range got.Parts {
		p := &got.Parts[i]
		if p.Void {
			continue
		}
		h.starts, h.offsets = appendQueue(h.starts, p), appendQueue(h.offsets, p)
		for k, off := range got.Offsets(i) {
			if k == 0 {
				h.starts = strconv.AppendInt(h.starts, int64(off), 10)
			} else {
				h.offsets = append(h.offsets, ',')
			}
			h.offsets = strconv.AppendInt(h.offsets, int64(off), 10)
		}
		if got.Order {
			h.counts = strconv.AppendInt(appendQueue(h.counts, p), int64(p.Count), 10)
		}
	}
}

func appendQueue(dst []byte, p *popping.Part) []byte {
	if len(dst) > 0 {
		dst = append(dst, ';')
	}
	dst = append(dst, '0'+byte(p.Kind), ' ')
	return append(strconv.AppendInt(dst, int64(p.Queue), 10), ' ')
}

// appendPopHead appends the header of an answer whose frame begins at the end of dst.
func appendPopHead(dst []byte, to broker.Reply, code int32, remark string, got *popping.Popped, h *popHead) []byte {
	at := len(dst)
	revive := int64(0)
	if got.Order {
		revive = popreceipt.ReviveOrder
	}
	if encodingOf(to) == protocol.Binary {
		dst = beginBinary(dst, code, to.ID, remark)
		dst = protocol.AppendIntField(dst, "invisibleTime", got.Invisible)
		dst = protocol.AppendField(dst, "msgOffsetInfo", h.offsets)
		if got.Order {
			dst = protocol.AppendField(dst, "orderCountInfo", h.counts)
		}
		dst = protocol.AppendIntField(dst, "popTime", got.Time)
		dst = protocol.AppendIntField(dst, "restNum", got.Rest)
		dst = protocol.AppendIntField(dst, "reviveQid", revive)
		dst = protocol.AppendField(dst, "startOffsetInfo", h.starts)
		dst = protocol.EndBinary(dst, at)
	} else {
		dst = append(beginJSON(dst), `{"code":`...)
		dst = strconv.AppendInt(dst, int64(code), 10)
		dst = append(dst, `,"extFields":{"invisibleTime":"`...)
		dst = strconv.AppendInt(dst, got.Invisible, 10)
		dst = append(append(dst, `","msgOffsetInfo":"`...), h.offsets...)
		if got.Order {
			dst = append(append(dst, `","orderCountInfo":"`...), h.counts...)
		}
		dst = strconv.AppendInt(append(dst, `","popTime":"`...), got.Time, 10)
		dst = strconv.AppendInt(append(dst, `","restNum":"`...), got.Rest, 10)
		dst = strconv.AppendInt(append(dst, `","reviveQid":"`...), revive, 10)
		dst = append(append(dst, `","startOffsetInfo":"`...), h.starts...)
		dst = append(dst, '"')
		dst = appendJSONEnd(dst, at, to.ID, remark)
	}
	protocol.EndFrame(dst, at)
	return dst
}

// appendNone appends the answer of a pop that gave nothing. Clients ask again at once, or a little later when a limit is reached.
func appendNone(dst []byte, to broker.Reply, got *popping.Popped, conf *broker.Config) []byte {
	code, remark := int32(protocol.RespPollingFull), ""
	switch {
	case got.Crowded:
		remark = "POLLING_FULL: too many requests wait for messages (max-waiters)"
	case got.Full:
		remark = "POLLING_FULL: the group has " + itoa(int64(conf.MaxPopped)) + " messages of a queue that it has not acknowledged, and gets no more (max-popped)"
	default:
		code, remark = protocol.RespPollingTimeout, "NO_MESSAGE_IN_QUEUE"
	}
	return appendPopHead(dst, to, code, remark, got, &popHead{})
}

// appendPopped appends the answer of a pop with its records; h is memory for it. Those from a retry topic get the topic that was asked for, and
// their receipts: so clients never see retry topics.
func appendPopped(dst []byte, to broker.Reply, got *popping.Popped, h *popHead, shard string) (_ []byte, err error) {
	h.of(got)
	at := len(dst)
	dst = appendPopHead(dst, to, protocol.RespSuccess, "FOUND", got, h)
	records := len(dst)
	for i := range got.Parts {
		p := &got.Parts[i]
		if p.Void {
			continue
		}
		if p.Kind == popping.PopTopic {
			dst, err = got.AppendRecords(dst, i)
		} else {
			dst, err = appendRetried(dst, got, i, shard)
		}
		if err != nil {
			return nil, err
		}
	}
	dst = readable(to, dst, records)
	protocol.EndFrame(dst, at)
	return dst, nil
}

// appendRetried appends records of a retry topic as clients are to see them.
func appendRetried(dst []byte, got *popping.Popped, part int, shard string) ([]byte, error) {
	stored, err := got.AppendRecords(nil, part)
	if err != nil {
		return dst, err
	}
	for _, off := range got.Offsets(part) {
		var rec message.Record
		n, err := rec.Parse(stored)
		if err != nil {
			return dst, err
		}
		raw := stored[:n]
		stored = stored[n:]
		props := message.AppendProperty(append([]byte(nil), rec.Properties...), message.PropertyPopReceipt, string(popreceipt.Append(nil, got, part, shard, off)))
		if len(props) > message.MaxProperties { // clients find the receipt by the header then
			dst = append(dst, raw...)
			continue
		}
		rec.Topic, rec.Properties = got.Topic(), props
		dst = message.AppendRecord(dst, &rec)
	}
	return dst, nil
}
