package client

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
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
	from, epoch := l.next, l.epoch
	l.mu.Unlock()
	k := l.b.Conn()
	if k == nil || k.Greeted.Load() != l.m.c.state.Load() {
		go l.reconnect(from, epoch)
		return
	}
	l.ask(k, from, epoch)
}

// reconnect pulls when that has to wait for the broker first.
func (l *lane) reconnect(from int64, epoch int) {
	k, err := l.b.Greeted(l.ctx)
	if err != nil {
		l.failed(epoch, err)
		return
	}
	l.ask(k, from, epoch)
}

// everything is the subscription of all messages.
var everything = &protocol.SubscriptionData{SubString: protocol.SubscribeAll, ExpressionType: protocol.ExpressionTag}

// commands are used again and again: their fields keep their memory.
var commands = sync.Pool{New: func() any {
	return &protocol.Command{Language: protocol.LanguageGo, Version: protocol.ServerVersion, Encoding: protocol.Binary}
}}

func (l *lane) ask(k *cluster.Link, from int64, epoch int) {
	cmd := commands.Get().(*protocol.Command) //nolint:forcetypeassert // nothing else is in the pool
	cmd.Code = protocol.ReqPullMessage
	cmd.Ext.Reset()
	n := min(max(l.m.portion()/max(l.size.Load(), 1), 1), int64(l.m.o.pull)) // servers do not heed MaxMsgBytes
	h := protocol.PullMessageRequest{
		ConsumerGroup: []byte(l.m.group), Topic: []byte(l.key.Topic), QueueId: l.key.QueueId, QueueOffset: from, MaxMsgNums: int32(n),
		SysFlag: pullMayWait, SuspendTimeoutMillis: holdPull.Milliseconds(), MaxMsgBytes: maxPullBytes, HasMaxMsgBytes: true, Bname: []byte(l.b.Name), Lo: true,
	}
	sub := cmp.Or(l.sub, everything) // an assigned queue is not subscribed
	h.SubVersion, h.ExpressionType = sub.SubVersion, []byte(sub.ExpressionType)
	if l.m.kind == protocol.ConsumeActively || l.sub == nil {
		h.SysFlag |= pullSubscription
		h.Subscription = []byte(sub.SubString)
	}
	if l.m.o.progressServer && l.m.o.broadcast { // without a commit, a new leader would store the offset of the pull as the progress
		l.mu.Lock()
		h.SysFlag, h.CommitOffset = h.SysFlag|pullCommit, min(max(l.committed, l.began), l.position())
		l.mu.Unlock()
	}
	h.Encode(&cmd.Ext)
	l.m.c.o.access.Sign(cmd)
	start := time.Now()
	k.GoWithin(holdPull+holdGrace, cmd, func(answer *protocol.Command, err error) { l.answered(k, answer, err, epoch, start) })
	commands.Put(cmd)
}

// answered takes the answer to a pull, on the goroutine that reads the connection.
func (l *lane) answered(k *cluster.Link, answer *protocol.Command, err error, epoch int, start time.Time) {
	b := &batch{lane: l, epoch: epoch}
	var h protocol.PullMessageResponse
	if err == nil {
		err = b.read(k, answer, &h)
	}
	switch {
	case err != nil:
		l.failed(epoch, err)
		return
	case answer.Code == protocol.RespPullOffsetMoved:
		l.moved(epoch, h.NextBeginOffset)
		return
	}
	if !l.add(b) {
		return // the place was changed meanwhile: there is another pull, or will be after the pause
	}
	if len(b.msgs) > 0 {
		l.m.stats.received.Add(int64(len(b.msgs)))
		l.m.sink.add(l, b)
	}
	if answer.Code == protocol.RespPullNotFound && time.Since(start) < eager {
		time.AfterFunc(eager, l.pull) // the server does not hold pulls
		return
	}
	l.pull()
}

// read takes what an answer says.
func (b *batch) read(k *cluster.Link, answer *protocol.Command, h *protocol.PullMessageResponse) error {
	switch answer.Code {
	case protocol.RespSuccess, protocol.RespPullNotFound, protocol.RespPullRetryImmediately, protocol.RespPullOffsetMoved:
		if err := h.Decode(&answer.Ext); err != nil {
			return fmt.Errorf("read answer of %s: %w", k.Addr, err)
		}
	case protocol.RespSubscriptionNotExist, protocol.RespSubscriptionNotLatest, protocol.RespFilterDataNotExist, protocol.RespFilterDataNotLatest:
		k.Greeted.Store(0) // it has forgotten us, or never heard
		fallthrough
	default:
		return serverError(protocol.ReqPullMessage, k.Addr, answer)
	}
	b.next = h.NextBeginOffset
	if answer.Code == protocol.RespSuccess {
		return b.parse(b.trim(answer.Body))
	}
	return nil
}

// trim leaves the messages of an answer to the next pull that are beyond a portion, but never the first.
func (b *batch) trim(body []byte) []byte {
	most := b.lane.m.portion()
	if int64(len(body)) <= most || message.IsLight(b.lane.key.Topic) { // records of a light queue have the offsets of their topic
		return body
	}
	var r message.Record
	for at := 0; at < len(body); {
		n, err := r.Parse(body[at:])
		if err != nil {
			break // parse tells it
		}
		if at > 0 && int64(at+n) > most {
			b.next = int64(r.QueueOffset)
			return body[:at]
		}
		at += n
	}
	return body
}

// eager is how soon a pull is not repeated for which there was nothing.
const eager = 20 * time.Millisecond

// parse takes the messages of an answer, and leaves out those that only had the hash of a wanted tag.
func (b *batch) parse(body []byte) error {
	body = slices.Clone(body) // the answer's memory is used again
	b.bytes = int64(len(body))
	msgs, err := parseDeliveries(body)
	if err != nil {
		return err
	}
	l := b.lane
	l.size.Store(b.bytes / int64(max(len(msgs), 1)))
	kept := 0
	retries, dead := l.retries(), message.IsDLQTopic(l.key.Topic)
	for i := range msgs {
		d := &msgs[i]
		if l.sub != nil && !wanted(l.sub, d) || retries && l.sub == nil && l.m.kind == protocol.ConsumePassively && d.Property(propertyMember) != l.m.c.id {
			continue
		}
		d.Queue = l.queue
		switch {
		case retries:
			d.Topic = l.m.c.o.ns.Unwrap(cmp.Or(d.Property(propertyReadFrom), d.Property(message.PropertyRetryTopic), l.key.Topic))
		case dead:
			d.Attempt = 1 // the others were those of the group that gave it up
		}
		if kept++; kept <= i {
			msgs[kept-1] = *d
		}
	}
	b.msgs, b.done = msgs[:kept], b.bits[:]
	if words := (kept + 63) / 64; words > len(b.done) {
		b.done = make([]atomic.Uint64, words)
	}
	b.left.Store(int64(kept))
	return nil
}

// wanted tells whether a message has a tag that was subscribed: servers look at hashes only.
func wanted(sub *protocol.SubscriptionData, d *Delivery) bool {
	return !sub.IsTag() || len(sub.TagsSet) == 0 || slices.Contains(sub.TagsSet, d.Tag())
}

// moved goes on where the server says: the offset was outside of the queue, or an administrator has reset it.
func (l *lane) moved(epoch int, to int64) {
	if !l.moveSince(epoch, to) {
		return // who has sought meanwhile knows better
	}
	l.m.c.o.log.Warn("the server sends us to another offset: messages were deleted, or the group was reset", "queue", l.queue, "to", to)
	l.pull()
}

// Waits after a pull that failed: longer each time.
const (
	firstRest = 50 * time.Millisecond
	maxRest   = 3 * time.Second
)

// failed pulls again later.
func (l *lane) failed(epoch int, err error) {
	l.mu.Lock()
	if epoch != l.epoch {
		l.mu.Unlock()
		return
	}
	l.pulling = false
	l.trouble++
	rest := min(firstRest<<min(l.trouble, 10), maxRest)
	first := l.trouble == 1
	l.mu.Unlock()
	if l.gone.Load() || l.ctx.Err() != nil {
		return
	}
	if first {
		l.m.c.o.log.Warn("cannot pull; it is tried again until it works", "queue", l.queue, "error", err)
	}
	l.b.FailsOver(err)
	l.m.c.routes.Soon(l.key.Topic)
	time.AfterFunc(rest/2+time.Duration(rand.Int64N(int64(rest/2))), l.pull)
}
