package classic

import (
	"math"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/pulling"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// PULL_MESSAGE (11), LITE_PULL_MESSAGE (361)
//
// * messages at the offset: as many as the client asks for, within the limit of bytes (max-pull-bytes), one at least
// * none yet, and the client can wait: answered when one arrives or the time is over (19)
// * filtered to nothing: 20 with the offset to go on from
// * offset out of the queue: 21 with the offset to use
// * the offset that the group has consumed is committed with the first look, whatever that finds

// Bits of a pull's sysFlag.
const (
	pullCommit       = 1
	pullSuspend      = 2
	pullSubscription = 4
	pullLite         = 16
)

// pullMessage serves both codes.
func pullMessage(w *worker, conn *conn, c *protocol.Command) error {
	h := &w.pull
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	r := pulling.Request{
		Group: h.ConsumerGroup, Topic: h.Topic, QueueID: h.QueueId, Offset: message.QueueOffset(h.QueueOffset), Max: h.MaxMsgNums,
		Commit: -1, ExpressionType: h.ExpressionType, SubVersion: h.SubVersion, Lite: h.SysFlag&pullLite != 0,
	}
	if h.SysFlag&pullCommit != 0 {
		r.Commit = message.QueueOffset(h.CommitOffset)
	}
	if h.SysFlag&pullSuspend != 0 {
		r.Suspend = pollTime(h.SuspendTimeoutMillis)
	}
	if h.SysFlag&pullSubscription != 0 {
		r.HasExpression, r.Expression = true, h.Subscription
	}
	w.loop.Pull(conn.who, &r, conn.reply(c, 0))
	return nil
}

// pollTime is so many ms, as far as that is a duration.
func pollTime(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), math.MaxInt32)) * time.Millisecond
}

// Pulled implements broker.Conn.
func (c *conn) Pulled(to broker.Reply, got *pulling.Pulled) error {
	out := c.buffer(to)
	at := len(out)
	out, err := got.AppendRecords(appendPulled(out, encodingOf(to), to.ID, pullCode(got.Status, got.Asked), &got.Result))
	if err == nil {
		protocol.EndFrame(out, at)
		c.put(to, out)
	}
	return err
}
