package classic

import (
	"math"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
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

// pullMessage serves PULL_MESSAGE and LITE_PULL_MESSAGE.
func pullMessage(w *worker, conn *conn, c *protocol.Command) error {
	var r pulling.Request
	err := w.decodePull(&r, c)
	if err == nil {
		to := conn.reply(c, 0)
		if to.Tag&tagOwnClient != 0 {
			if _, ok := c.Ext.Get(protocol.FieldPacked); ok {
				to.Tag |= tagPacked
			}
		}
		w.loop.Pull(conn.who, &r, to)
	}
	return err
}

// decodePull decodes a request, which is valid until the next one.
func (w *worker) decodePull(r *pulling.Request, c *protocol.Command) error {
	h := &w.pull
	if err := h.Decode(&c.Ext); err != nil {
		return err
	}
	r.Group, r.Topic, r.ExpressionType, r.SubVersion, r.Lite = h.ConsumerGroup, h.Topic, h.ExpressionType, h.SubVersion, h.SysFlag&pullLite != 0
	setQueue(r, h.SysFlag, protocol.QueuePull{QueueID: h.QueueId, Max: h.MaxMsgNums, Offset: h.QueueOffset, Commit: h.CommitOffset})
	if h.SysFlag&pullSuspend != 0 {
		r.Suspend = pollTime(h.SuspendTimeoutMillis)
	}
	if h.SysFlag&pullSubscription != 0 {
		r.HasExpression, r.Expression = true, h.Subscription
	}
	return nil
}

func setQueue(r *pulling.Request, sysFlag int32, q protocol.QueuePull) {
	r.QueueID, r.Offset, r.Max, r.Commit = q.QueueID, message.QueueOffset(q.Offset), q.Max, -1
	if sysFlag&pullCommit != 0 {
		r.Commit = message.QueueOffset(q.Commit)
	}
}

// PULL_QUEUES (30010): see [protocol.QueuePull].
func pullQueues(w *worker, conn *conn, c *protocol.Command) error {
	var r pulling.Request
	err := w.decodePull(&r, c)
	if err != nil {
		return err
	}
	if w.queuePulls, err = protocol.ParseQueuePulls(w.queuePulls[:0], c.Body); err != nil {
		return refusal.New(refusal.InvalidParameter, "%v", err)
	}
	to := conn.reply(c, 0)
	if to.OneWay {
		return nil
	}
	out := conn.buffer(to)
	at := len(out)
	out = appendOK(out, to.ID, encodingOf(to))
	next := func(i int) { setQueue(&r, w.pull.SysFlag, w.queuePulls[i]) }
	take := func(i int, got *pulling.Pulled) {
		head := protocol.BeginPulledQueue(out, i, pullCode(got.Status, got.Asked), int64(got.Next))
		if with, err := got.AppendRecords(head); err == nil {
			out = protocol.EndPulledQueue(readable(to, with, len(head)), len(out)) // otherwise the records have left the memory, and an ordinary pull reads them
		}
	}
	if w.loop.PullQueues(conn.who, &r, to, len(w.queuePulls), next, take) {
		protocol.EndFrame(out, at)
		conn.put(to, out)
	}
	return nil
}

// pollTime converts milliseconds to a duration without overflow.
func pollTime(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), math.MaxInt32)) * time.Millisecond
}

// A consumer with pulls of at most this size needs many passes to catch up once farBehind messages wait in a queue.
const smallPull, smallPullBytes, farBehind = 64, 64 << 10, 256

// Pulled implements broker.Conn.
func (c *conn) Pulled(to broker.Reply, got *pulling.Pulled) error {
	out := c.buffer(to)
	at := len(out)
	if !to.Detached && got.Count > 0 && got.Count <= smallPull && got.Max-got.Next > farBehind && got.Bytes() < smallPullBytes {
		c.Behind()
	}
	forms := store.Answer{Members: to.Tag&tagPacked != 0, Lends: !to.Detached && c.link == nil && c.SendsFiles()}
	forms.Overflow = to.Tag&tagLargeProperties != 0
	head := appendPulled(out, to, pullCode(got.Status, got.Asked), &got.Result)
	out, err := got.AppendAs(head, &forms)
	switch {
	case err != nil:
	case forms.Loans == nil:
		out = readable(to, out, len(head))
		protocol.EndFrame(out, at)
		c.put(to, out)
	default:
		files, lent := make([]remoting.FileRangeAt, len(forms.Loans)), 0
		for i, loan := range forms.Loans {
			_, _, size := loan.Range()
			files[i], lent = remoting.FileRangeAt{FileRange: loan.Loan, At: loan.At}, lent+int(size)
		}
		protocol.EndHead(out, at, lent)
		c.PutWithFiles(out, files)
	}
	return err
}
