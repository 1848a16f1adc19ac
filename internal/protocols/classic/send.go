package classic

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// SEND_MESSAGE (10), SEND_MESSAGE_V2 (310), SEND_BATCH_MESSAGE (320)
//
// * success: where the message is (msgId: its position; for a batch all of them), once it is stored
// * the batch branch is chosen by the header, not by the code
// * unknown topic: made from the template in the header, if that is allowed; else 17
// * every answer, errors too, carries MSG_REGION and TRACE_ON

// sendMessage serves SEND_MESSAGE, SEND_MESSAGE_V2 and SEND_BATCH_MESSAGE on the event loop.
func sendMessage(w *worker, conn *conn, c *protocol.Command) error {
	var r sending.Request
	chain := c.Flag >> protocol.ChainShift & protocol.MaxChain
	if len(conn.brokenChains) > 0 && conn.brokenChains[chain] {
		if c.Flag&protocol.FlagFollows != 0 {
			conn.Refused(conn.reply(c, tagSend), errChainBroken)
			return nil
		}
		delete(conn.brokenChains, chain)
	}
	if accepted := w.decodeSend(&r, conn, c) && w.loop.Send(conn.who, &r, conn.reply(c, sendTag(&r))); !accepted && chain != 0 {
		if conn.brokenChains == nil {
			conn.brokenChains = map[int32]bool{}
		}
		conn.brokenChains[chain] = true
	}
	return nil
}

var errChainBroken = &refusal.Error{
	Reason: refusal.Busy, Detail: refusal.OutOfSequence, Text: "an earlier message was refused, and this one must not overtake it: nothing was stored",
}

// decodeSend decodes a request, which is valid until the next one, or refuses it.
func (w *worker) decodeSend(r *sending.Request, conn *conn, c *protocol.Command) bool {
	h := &w.send
	err := h.Decode(&c.Ext)
	if err == nil && h.Batch {
		err = w.decodeMerge(r, c)
	}
	if err != nil {
		conn.Refused(conn.reply(c, tagSend), codes.Outcome(w.d.b.SendRefusal, err))
		return false
	}
	if h.Properties != nil {
		r.Properties = c.Ext.Value(h.Properties)
	}
	r.Topic, r.DefaultTopic, r.DefaultQueues, r.QueueID = h.Topic, h.DefaultTopic, h.DefaultTopicQueueNums, h.QueueId
	r.SysFlag, r.Flag, r.BornTime, r.Reconsumed, r.MaxReconsume = h.SysFlag, h.Flag, h.BornTimestamp, h.ReconsumeTimes, -1
	r.Producer, r.Batch, r.Body = h.ProducerGroup, h.Batch, c.Body
	if c.Flag&protocol.FlagLargeProperties != 0 && !r.Merged { // only small messages are merged
		r.AllowLargeProperties()
	}
	if r.Queues != nil {
		r.QueueID = slices.Max(r.Queues)
	}
	if h.HasMaxReconsumeTimes && hasOwnLimit(c.Version) {
		r.MaxReconsume = h.MaxReconsumeTimes
	}
	return true
}

// decodeMerge decodes the fields of a batch that only MetaQ's Go client sends.
func (w *worker) decodeMerge(r *sending.Request, c *protocol.Command) (err error) {
	_, r.Merged = c.Ext.Get(protocol.FieldMerge)
	list, ok := c.Ext.Get(protocol.FieldQueues)
	if !ok {
		return nil
	}
	if !r.Merged || c.Encoding != protocol.Binary {
		return refusal.New(refusal.MessageIllegal, "the field %s needs a binary header with the field %s", protocol.FieldQueues, protocol.FieldMerge)
	}
	if len(list) > protocol.MergeBytes {
		return refusal.New(refusal.MessageIllegal, "the field %s has %d bytes, the limit is %d", protocol.FieldQueues, len(list), protocol.MergeBytes)
	}
	if w.sendQueues, err = protocol.ParseNumbers(w.sendQueues[:0], list); err != nil {
		return refusal.New(refusal.MessageIllegal, "the field %s: %v", protocol.FieldQueues, err)
	}
	r.Queues = w.sendQueues
	return nil
}

// storedFactor is an upper bound of the factor by which a batch of the smallest messages grows when it is stored.
const storedFactor = 8

// mergeBytes is the size of a merged batch that the server takes.
func (d *Server) mergeBytes(conf *broker.Config) int {
	return max(min(protocol.MaxMergeBytes, conf.MaxMessageBytes, d.b.Shard().MaxBatch()/storedFactor), protocol.MergeBytes)
}

func sendTag(r *sending.Request) uint16 {
	if r.Queues != nil {
		return tagSend | tagOffsets
	}
	return tagSend
}

// versionOwnLimit is 3.4.9: from it on, a client's limit of attempts overrides the group's.
const versionOwnLimit = 121

// hasOwnLimit reports whether that limit counts. A negative version did not fit into the binary header, so it is new.
func hasOwnLimit(version int32) bool { return version >= versionOwnLimit || version < 0 }

// Sent implements broker.Conn.
func (c *conn) Sent(to broker.Reply, sent *sending.Sent) {
	if to.Tag&tagReply != 0 {
		c.replied(to, sent)
		return
	}
	buffer := c.appendSent(c.buffer(to), to, sent)
	if c.link != nil {
		c.link.Put(to, buffer, proxy.Verdict{Stored: sent.Positions})
	} else {
		c.put(to, buffer)
	}
}
