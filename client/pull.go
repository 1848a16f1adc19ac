package client

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// How long a server may hold a pull for which there is nothing yet, and how much longer we wait for its answer.
const (
	holdPull  = 15 * time.Second
	holdGrace = 15 * time.Second
)

// Bits of a pull's sysFlag.
const (
	pullCommit       = 1
	pullMayWait      = 2
	pullSubscription = 4
)

// maxPullBytes is how much one answer may have. Apache's brokers have a limit of their own.
const maxPullBytes = 1 << 20

// pull fetches what comes next, unless that is under way or enough is there.
func (l *lane) pull() {
	l.mu.Lock()
	if l.pulling || l.m.paused.Load() || l.gone.Load() || l.full() || !l.ours(time.Now()) {
		l.mu.Unlock()
		return
	}
	l.pulling = true
	p := nextPull{l, l.next, l.epoch}
	l.mu.Unlock()
	switch k := l.place.Broker.Conn(); {
	case k == nil || !l.m.c.links.Greeted(k):
		go p.reconnect()
	case l.joins(k):
		l.m.pulls.join(k, p)
	default:
		p.ask(k)
	}
}

// reconnect pulls when that has to wait for the broker first.
func (p nextPull) reconnect() {
	k, err := p.place.Broker.Greeted(p.ctx)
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
	return &protocol.Command{Language: protocol.LanguageGo, Version: protocol.ServerVersion, Encoding: protocol.Binary}
}}

// ask sends a long poll.
func (p nextPull) ask(k *cluster.Link) {
	start := time.Now()
	p.send(k, protocol.ReqPullMessage, nil, func(answer *protocol.Command, err error) { p.answered(k, answer, err, start) })
}

// part is what the request says of the queue.
func (p nextPull) part() protocol.QueuePull {
	n := min(max(p.m.portion()/max(p.size.Load(), 1), 1), int64(p.m.o.pull)) // servers do not heed MaxMsgBytes
	q := protocol.QueuePull{QueueID: p.place.Key.QueueId, Offset: p.from, Max: int32(n)}
	if p.commitsWithPulls() {
		p.mu.Lock()
		defer p.mu.Unlock()
		q.Commit = min(max(p.committed, p.began), p.position())
	}
	return q
}

// commitsWithPulls is true where, without a commit, a new leader would store the offset of the pull as the progress.
func (l *lane) commitsWithPulls() bool { return l.m.o.progressServer && l.m.o.broadcast }

func (p nextPull) send(k *cluster.Link, code int32, body []byte, answered func(*protocol.Command, error)) {
	cmd := commands.Get().(*protocol.Command) //nolint:forcetypeassert // nothing else is in the pool
	cmd.Code, cmd.Body = code, body
	cmd.Ext.Reset()
	l, q := p.lane, p.part()
	h := protocol.PullMessageRequest{
		ConsumerGroup: []byte(l.m.group), Topic: []byte(l.place.Key.Topic), QueueId: q.QueueID, QueueOffset: q.Offset, MaxMsgNums: q.Max, CommitOffset: q.Commit,
		SysFlag: pullMayWait, SuspendTimeoutMillis: holdPull.Milliseconds(), MaxMsgBytes: maxPullBytes, HasMaxMsgBytes: true, Bname: []byte(l.place.Broker.Name), Lo: true,
	}
	sub := cmp.Or(l.sub, everything) // an assigned queue is not subscribed
	h.SubVersion, h.ExpressionType = sub.SubVersion, []byte(sub.ExpressionType)
	if l.m.kind == protocol.ConsumeActively || l.sub == nil {
		h.SysFlag |= pullSubscription
		h.Subscription = []byte(sub.SubString)
	}
	if l.commitsWithPulls() {
		h.SysFlag |= pullCommit
	}
	h.Encode(&cmd.Ext)
	l.m.c.o.access.Sign(cmd)
	k.GoWithin(holdPull+holdGrace, cmd, answered)
	commands.Put(cmd)
}

// answered takes the answer to a long poll, on the goroutine that reads the connection.
func (p nextPull) answered(k *cluster.Link, answer *protocol.Command, err error, start time.Time) {
	var h protocol.PullMessageResponse
	if err == nil {
		err = readPulled(k, answer, &h)
	}
	switch {
	case err != nil:
		p.failed(p.epoch, err)
	case answer.Code == protocol.RespPullNotFound && time.Since(start) < backoff.Idle: // the server does not hold pulls
		if p.add(&batch{lane: p.lane, epoch: p.epoch, next: h.NextBeginOffset}) {
			time.AfterFunc(backoff.Idle, p.pull)
		}
	default:
		p.take(answer.Code, h.NextBeginOffset, answer.Body)
	}
}

// readPulled decodes the header of an answer.
func readPulled(k *cluster.Link, answer *protocol.Command, h *protocol.PullMessageResponse) error {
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
	return serverError(protocol.ReqPullMessage, k.Addr, answer)
}

// take takes the result of a pull, and pulls again.
func (p nextPull) take(code int32, next int64, records []byte) {
	if code == protocol.RespPullOffsetMoved {
		p.moved(p.epoch, next)
		return
	}
	b := &batch{lane: p.lane, epoch: p.epoch, next: next}
	if code == protocol.RespSuccess {
		if err := b.parse(b.trim(records)); err != nil {
			p.failed(p.epoch, err)
			return
		}
	}
	if !p.add(b) {
		return // the place was changed meanwhile: there is another pull, or will be after the pause
	}
	if len(b.msgs) > 0 {
		p.m.stats.received.Add(int64(len(b.msgs)))
		p.m.sink.add(p.lane, b)
	}
	p.pull()
}

// moved goes on where the server says: the offset was outside of the queue, or an administrator has reset it.
func (l *lane) moved(epoch int, to int64) {
	if !l.moveSince(epoch, to) {
		return // who has sought meanwhile knows better
	}
	l.m.c.o.log.Warn("the server sends us to another offset: messages were deleted, or the group was reset", "queue", l.queue, "to", to)
	l.pull()
}

// failed pulls again later.
func (l *lane) failed(epoch int, err error) {
	l.mu.Lock()
	if epoch != l.epoch {
		l.mu.Unlock()
		return
	}
	l.pulling = false
	l.trouble++
	rest := min(backoff.First<<min(l.trouble, 10), backoff.Max)
	first := l.trouble == 1
	l.mu.Unlock()
	if l.gone.Load() || l.ctx.Err() != nil {
		return
	}
	if first {
		l.m.c.o.log.Warn("cannot pull; it is tried again until it works", "queue", l.queue, "error", err)
	}
	l.place.Broker.FailsOver(err)
	l.m.c.routes.Soon(l.place.Key.Topic)
	time.AfterFunc(backoff.Jitter(rest), l.pull)
}
