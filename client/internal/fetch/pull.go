package fetch

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// longPollGrace is how much longer than the long-poll timeout the client waits for the response to a pull.
const longPollGrace = 15 * time.Second

// Bits of a pull's sysFlag.
const (
	pullCommit       = 1
	pullMayWait      = 2
	pullSubscription = 4
)

// maxPullBytes is how much one answer may have. Apache's brokers have a limit of their own.
const maxPullBytes = 1 << 20

// An answer may have maxPull messages. While more than fewBacklogs queues have a backlog, it may have half as many, which saves memory.
// So many concurrent pulls hide the round trip anyway. A fetcher that reuses its memory keeps the full size.
const maxPull, fewBacklogs = 1024, 8

// Pull starts the next pull, unless one is in flight or the buffer is full.
func (q *Queue[M]) Pull() {
	q.mu.Lock()
	if q.pulling || q.f.Paused() || q.Stopped() || q.full() || !q.reader.MayConsume() {
		q.mu.Unlock()
		return
	}
	q.pulling = true
	p := nextPull[M]{q, q.next, q.epoch}
	q.mu.Unlock()
	switch k := q.location.Broker.Conn(); {
	case k == nil || !q.f.Member.Links.Greeted(k):
		go p.reconnect()
	case q.joins(k):
		q.f.joint.join(k, p)
	default:
		p.ask(k)
	}
}

// reconnect pulls after waiting for a connection to the broker.
func (p nextPull[M]) reconnect() {
	k, err := p.location.Broker.Greeted(p.ctx)
	if err != nil {
		p.failed(p.epoch, err)
		return
	}
	p.ask(k)
}

// everything is the subscription of all messages.
var everything = &protocol.SubscriptionData{SubString: protocol.SubscribeAll, ExpressionType: protocol.ExpressionTag}

// commands are used again and again: their fields keep their memory.
var commands = sync.Pool{New: func() any {
	return &protocol.Command{Language: protocol.LanguageGo, Version: protocol.ServerVersion, Flag: protocol.FlagLargeProperties, Encoding: protocol.Binary}
}}

// ask sends a long poll.
func (p nextPull[M]) ask(k *cluster.Link) {
	start := time.Now()
	p.send(k, protocol.ReqPullMessage, nil, func(answer *protocol.Command, err error) { p.answered(k, answer, err, start) })
}

// part returns the queue's part of a pull request.
func (p nextPull[M]) part() protocol.QueuePull {
	n := min(max(p.f.portion()/max(p.size.Load(), 1), 1), maxPull) // servers do not heed MaxMsgBytes
	if p.f.backlogs.Load() > fewBacklogs && !p.f.Reuses {
		n = min(n, maxPull/2)
	}
	part := protocol.QueuePull{QueueID: p.location.Key.QueueId, Offset: p.from, Max: int32(n)}
	if p.f.Commits {
		part.Commit = min(p.reader.CommittedOffset(), p.State().Position)
	}
	return part
}

func (p nextPull[M]) send(k *cluster.Link, code int32, body []byte, answered func(*protocol.Command, error)) {
	cmd := commands.Get().(*protocol.Command) //nolint:forcetypeassert // nothing else is in the pool
	cmd.Code, cmd.Body = code, body
	cmd.Ext.Reset()
	q, part := p.Queue, p.part()
	h := protocol.PullMessageRequest{
		ConsumerGroup: []byte(q.f.Member.Group), Topic: []byte(q.location.Key.Topic), QueueId: part.QueueID, QueueOffset: part.Offset, MaxMsgNums: part.Max, CommitOffset: part.Commit,
		SysFlag: pullMayWait, SuspendTimeoutMillis: group.LongPollTimeout.Milliseconds(), MaxMsgBytes: maxPullBytes, HasMaxMsgBytes: true, Bname: []byte(q.location.Broker.Name), Lo: true,
	}
	sub := cmp.Or(q.sub, everything) // an assigned queue is not subscribed
	h.SubVersion, h.ExpressionType = sub.SubVersion, []byte(sub.ExpressionType)
	if q.f.SendsSubscription || q.sub == nil {
		h.SysFlag |= pullSubscription
		h.Subscription = []byte(sub.SubString)
	}
	if q.f.Commits {
		h.SysFlag |= pullCommit
	}
	h.Encode(&cmd.Ext)
	cmd.Ext.Set(protocol.FieldPacked, "true")
	q.f.Member.Links.Sign(cmd)
	k.GoWithin(group.LongPollTimeout+longPollGrace, cmd, answered)
	commands.Put(cmd)
}

// answered takes the answer to a long poll, on the goroutine that reads the connection.
func (p nextPull[M]) answered(k *cluster.Link, answer *protocol.Command, err error, start time.Time) {
	var h protocol.PullMessageResponse
	if err == nil {
		err = p.readPulled(k, answer, &h)
	}
	switch {
	case err != nil:
		p.failed(p.epoch, err)
	case answer.Code == protocol.RespPullNotFound && time.Since(start) < backoff.Idle: // the server does not long-poll
		if p.add(&Batch[M]{epoch: p.epoch, next: h.NextBeginOffset}) {
			time.AfterFunc(backoff.Idle, p.Pull)
		}
	default:
		p.take(answer.Code, h.NextBeginOffset, answer.Body, answer.Given)
	}
}

// readPulled decodes the header of an answer.
func (p nextPull[M]) readPulled(k *cluster.Link, answer *protocol.Command, h *protocol.PullMessageResponse) error {
	switch answer.Code {
	case protocol.RespSuccess, protocol.RespPullNotFound, protocol.RespPullRetryImmediately, protocol.RespPullOffsetMoved:
		if err := h.Decode(&answer.Ext); err != nil {
			return fmt.Errorf("read answer of %s: %w", k.Addr, err)
		}
		_, announced := answer.Ext.Get(protocol.FieldMerge)
		k.PullsQueues.Store(announced)
		return nil
	case protocol.RespSubscriptionNotExist, protocol.RespSubscriptionNotLatest, protocol.RespFilterDataNotExist, protocol.RespFilterDataNotLatest:
		k.Forgotten() // it has forgotten us, or never heard
	}
	return p.f.Member.Links.Refusal(protocol.ReqPullMessage, k.Addr, answer)
}

// take takes the result of a pull, and pulls again.
func (p nextPull[M]) take(code int32, next int64, records, given []byte) {
	if code == protocol.RespPullOffsetMoved {
		p.moved(p.epoch, next)
		return
	}
	if code == protocol.RespPullRetryImmediately && next < p.from { // the server has lost messages, and does not know which of the others are done
		p.moved(p.epoch, min(next, p.State().Position))
		return
	}
	b := &Batch[M]{epoch: p.epoch, next: next}
	if code == protocol.RespSuccess {
		if err := p.parse(b, records, given); err != nil {
			p.failed(p.epoch, err)
			return
		}
	}
	if !p.f.Reuses {
		p.f.headroom.observe(b.bytes)
	}
	if !p.add(b) {
		return // the offset was changed meanwhile: another pull is running, or starts after the pause
	}
	if len(b.Messages) > 0 {
		p.reader.Deliver(b)
	}
	p.Pull()
}

// moved continues at the offset that the server gives, because the old one was out of range or an administrator has reset it.
func (q *Queue[M]) moved(epoch int, to int64) {
	if !q.moveSince(epoch, to) {
		return // a seek that happened meanwhile takes precedence
	}
	q.f.Member.Log.Warn("the server sends us to another offset: messages were deleted or lost, or the group was reset", "queue", q.location.Name, "to", to)
	q.Pull()
}

// failed pulls again later.
func (q *Queue[M]) failed(epoch int, err error) {
	q.mu.Lock()
	if epoch != q.epoch {
		q.mu.Unlock()
		return
	}
	q.pulling = false
	q.trouble++
	rest := min(backoff.First<<min(q.trouble, 10), backoff.Max)
	first := q.trouble == 1
	q.mu.Unlock()
	if q.Stopped() || q.ctx.Err() != nil {
		return
	}
	if first {
		q.f.Member.Log.Warn("cannot pull; it is tried again until it works", "queue", q.location.Name, "error", err)
	}
	q.location.Broker.FailsOver(err)
	q.f.Member.Routes.RefreshAsync(q.location.Key.Topic)
	time.AfterFunc(backoff.Jitter(rest), q.Pull)
}

// Record pulls the stored record at an offset, outside of any Queue. It is nil if the queue has none there.
func Record(ctx context.Context, b *cluster.Broker, groupName, topic string, queue int32, offset int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, b.RequestTimeout())
	defer cancel()
	answer, err := b.Call(ctx, protocol.ReqPullMessage, &protocol.PullMessageRequest{
		ConsumerGroup: []byte(groupName), Topic: []byte(topic), QueueId: queue, QueueOffset: offset, MaxMsgNums: 1, SysFlag: pullSubscription,
		Subscription: []byte(protocol.SubscribeAll), ExpressionType: []byte(protocol.ExpressionTag), Bname: []byte(b.Name), Lo: true,
	})
	switch {
	case cluster.Answered(err, protocol.RespPullNotFound, protocol.RespPullOffsetMoved, protocol.RespPullRetryImmediately):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return answer.Body, nil
}
