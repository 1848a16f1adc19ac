package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// elsewhere are the answers after which a message is sent again, to another broker if there is one.
var elsewhere = []int32{
	protocol.RespTopicNotExist, protocol.RespServiceNotAvailable, protocol.RespSystemError, protocol.RespSystemBusy, protocol.RespNoPermission,
	protocol.RespNoBuyerId, protocol.RespNotInCurrentUnit, protocol.RespGoAway, protocol.RespFlowControl, protocol.RespNotLeaderForQueue,
}

// noQueue is the answer when a topic has fewer queues than we think.
const noQueue = protocol.RespInvalidParameter

// deliver sends a parcel until it has arrived, may not be sent again, or the time is over. tried is how often it was sent before.
//
// All sends share this retry loop. An asynchronous send starts a goroutine for it only if the first attempt fails or has to wait: see start.
func (p *Producer) deliver(ctx context.Context, pc *parcel, tried int) (Sent, error) {
	var cause error // of the last attempt that ctx did not cut short
	for away := false; ; p.stats.retried.Add(1) {
		sent, err := p.attempt(ctx, pc)
		if err == nil {
			p.stats.sent.Add(pc.count)
			pc.sent, pc.err = sent, nil
			return sent, nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		wait, before := patience(err, tried), away
		if away = p.awaits(ctx, pc, err); !away {
			tried++
		} else if before { // not the first time: another broker may be there
			wait = cluster.Redial / 2
		}
		if !p.again(err) || tried > p.o.retries || !p.pause(ctx, wait) {
			break
		}
	}
	if over := ctx.Err(); over != nil && !errors.Is(cause, over) {
		cause = fmt.Errorf("%w: %w", over, cause)
	}
	pc.err = p.fail(pc, cause)
	return Sent{}, pc.err
}

// fail gives a parcel up, and makes the error for its sender.
func (p *Producer) fail(pc *parcel, cause error) error {
	if !pc.splits(cause) {
		p.stats.failed.Add(pc.count)
	}
	if p.grace.Err() != nil && !errors.Is(cause, ErrClosed) {
		cause = fmt.Errorf("%w: %w", ErrClosed, cause)
	}
	if pc.doubt && !pc.piece {
		cause = fmt.Errorf("%w: %w", ErrUncertain, cause)
	}
	return fmt.Errorf("send to %s: %w", pc.m.Topic, cause)
}

// pause waits between two attempts, and tells whether the next one is still wanted.
func (p *Producer) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	case <-p.grace.Done():
	}
	return ctx.Err() == nil && p.grace.Err() == nil
}

// deliverAndStay is deliver for a call that goes on afterwards, until depart, and waits for what may need the parcel's room.
func (p *Producer) deliverAndStay(ctx context.Context, pc *parcel) (Sent, error) {
	defer p.gate.Stay(&pc.flight)
	return p.deliver(ctx, pc, 0)
}

// awaits tells whether an attempt has failed for want of a server that is worth waiting for.
func (p *Producer) awaits(ctx context.Context, pc *parcel, err error) bool {
	unsent := pc.link == nil && !errors.Is(err, ErrRefused) && !errors.Is(err, ErrNoQueue)
	switch {
	case !unsent && !errors.Is(err, cluster.ErrStopping) && !errors.Is(err, cluster.ErrLeaderless), p.o.retries == 0, remoting.FailsFast(ctx):
		return false
	case p.overdue(pc):
		return false
	}
	return len(p.c.routes.All()) > 0 // else the address may be wrong, which is better said at once
}

// overdue tells whether Close has waited long enough for a parcel: it does not wait for a far deadline.
func (p *Producer) overdue(pc *parcel) bool {
	return p.gate.IsClosed() && time.Since(time.UnixMilli(pc.born)) > p.o.limit
}

// again tells whether a message may be sent again after an error.
func (p *Producer) again(err error) bool {
	if e, ok := errors.AsType[*ServerError](err); ok {
		return slices.Contains(elsewhere, int32(e.Code)) || int32(e.Code) == noQueue
	}
	return !errors.Is(err, ErrClosed) && !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrNoTopic) && p.c.ctx.Err() == nil
}

// maxRetryAfter bounds the wait that a server asks for: the next attempt may go to another shard, with a limit of its own.
const maxRetryAfter = time.Second

// patience is how long to wait before the next attempt: longer each time when servers are busy, with a bit of chance, so that not all come
// back at once.
func patience(err error, try int) time.Duration {
	if !errors.Is(err, ErrBusy) {
		return time.Duration(rand.Int64N(int64(10 * time.Millisecond)))
	}
	wait := backoff.Jitter(50 * time.Millisecond << min(try, 5))
	if e, ok := errors.AsType[*ServerError](err); ok {
		wait += min(e.RetryAfter, maxRetryAfter)
	}
	return wait
}

// attempt sends a parcel once and waits for the answer. Afterwards pc.link is nil if it has not left.
func (p *Producer) attempt(ctx context.Context, pc *parcel) (Sent, error) {
	ctx, cancel := remoting.Within(ctx, p.c.o.timeout)
	defer cancel()
	pc.link = nil
	if err := p.choose(ctx, pc, time.Now()); err != nil {
		return Sent{}, err
	}
	k, err := pc.to.SendLink(ctx)
	if err != nil {
		p.trouble(pc)
		return Sent{}, err
	}
	if pc.greet || pc.probe {
		if err := p.c.links.Greet(ctx, k); err != nil && (pc.greet || !errors.Is(err, ErrRefused)) {
			pc.to.FailsOver(err)
			return Sent{}, err
		}
	} else {
		p.c.links.Sending(k)
	}
	p.merger.Flush()
	pc.began, pc.link = time.Now(), k
	if err := k.Ask(ctx, p.request(pc), pc.judge); err != nil {
		return Sent{}, p.unanswered(pc, err)
	}
	return pc.sent, pc.err
}

// unanswered notes that a parcel has left, and that no answer came.
func (p *Producer) unanswered(pc *parcel, err error) error {
	pc.probe, pc.doubt = true, true
	pc.to.FailsOver(err)
	p.trouble(pc)
	return cluster.Unanswered(err)
}

// trouble notes that a broker did not answer. Where the topic is may have changed as well.
func (p *Producer) trouble(pc *parcel) {
	pc.to.Failed(time.Now())
	p.c.routes.Soon(pc.topic)
}

// judge reads the answer to an attempt.
func (p *Producer) judge(pc *parcel, answer *protocol.Command) (Sent, error) {
	k := pc.link
	switch answer.Code {
	case protocol.RespSuccess, protocol.RespFlushDiskTimeout, protocol.RespFlushSlaveTimeout, protocol.RespSlaveNotAvailable:
	default:
		err := serverError(protocol.ReqSendMessageV2, k.Addr, answer)
		pc.doubt = pc.doubt || cluster.MayBeStored(err)
		pc.to.FailsOver(err)
		if cluster.Answered(err, elsewhere...) {
			p.trouble(pc)
		}
		if cluster.Answered(err, noQueue) {
			p.c.routes.Doubt(pc.topic)
		}
		return Sent{}, err
	}
	pc.to.Works()
	if p.o.fastest {
		pc.to.Took(time.Since(pc.began))
	}
	if pc.crowded {
		p.merger.Learn(pc.target(), protocol.MergeLimit(&answer.Ext))
	}
	_, spooled := answer.Ext.Get(protocol.FieldSpooled)
	pc.to.NoteSpool(k, spooled)
	if pc.makes || spooled { // after a spooled send, another node may know a leader
		p.c.routes.Soon(pc.topic)
	}
	var h protocol.SendMessageResponse
	err := h.Decode(&answer.Ext)
	if err == nil && pc.merged != nil {
		err = pc.merged.ReadOffsets(&answer.Ext)
	}
	if err != nil {
		pc.doubt = true
		return Sent{}, fmt.Errorf("read answer of %s: %w", k.Addr, err)
	}
	return Sent{
		Spooled: spooled, ID: pc.id, OffsetID: string(h.MsgId), Handle: string(h.RecallHandle), Offset: h.QueueOffset,
		Queue: Queue{Topic: pc.m.Topic, Broker: pc.to.Name, ID: int(h.QueueId)}, Unsafe: answer.Code != protocol.RespSuccess,
	}, nil
}

// start sends a parcel for the first time and returns: the answer comes later. What does not go at once is left to a goroutine, or to its sequence
// if it has a fixed queue.
func (p *Producer) start(ctx context.Context, pc *parcel) {
	pc.ctx = ctx
	anywhere := p.o.pick == nil && pc.m.OrderKey == ""
	if anywhere && p.merge(pc, "") { // first, because only a message that begins a batch takes a queue's turn
		return
	}
	err := p.choose(ctx, pc, pc.began)
	if err != nil && ctx.Err() == nil && p.again(err) && p.awaits(ctx, pc, err) {
		if anywhere {
			go p.rest(ctx, pc, 0)
			return
		}
		err = p.awaitRoute(ctx, pc, err)
	}
	if err != nil {
		p.finish(pc, Sent{}, p.fail(pc, err))
		return
	}
	switch pc.link = pc.to.SendConn(); {
	case pc.link == nil && anywhere:
		go p.rest(ctx, pc, 0)
	case pc.link == nil || !p.merge(pc, pc.to.Name):
		p.merger.Flush()
		p.transmit(pc, pc.answer)
	}
}

// awaitRoute repeats choose while no name server answers. The caller waits, because a parcel without a queue has no sequence that could hold it.
func (p *Producer) awaitRoute(ctx context.Context, pc *parcel, err error) error {
	ctx, cancel := p.limited(ctx)
	defer cancel()
	for err != nil && p.again(err) && p.awaits(ctx, pc, err) && p.pause(ctx, cluster.Redial/2) {
		err = p.choose(ctx, pc, time.Now())
	}
	if over := ctx.Err(); err != nil && over != nil && !errors.Is(err, over) {
		return fmt.Errorf("%w: %w", over, err)
	}
	return err
}

// outcome reads the answer to the first attempt, or the error in its place.
func (pc *parcel) outcome(answer *protocol.Command, err error) (Sent, error) {
	if err != nil {
		return Sent{}, pc.p.unanswered(pc, err)
	}
	return pc.p.judge(pc, answer)
}

// answered takes the answer to an attempt for which nobody waits.
func (pc *parcel) answered(answer *protocol.Command, err error) {
	defer pc.sequence.answered()
	sent, err := pc.outcome(answer, err)
	if err != nil {
		pc.p.retry(pc, err)
		return
	}
	pc.p.stats.sent.Add(pc.count)
	pc.p.finish(pc, sent, nil)
}

// retry goes on with a parcel after such an attempt has failed, or gives it up.
func (p *Producer) retry(pc *parcel, err error) {
	if p.o.retries > 0 && p.again(err) && p.grace.Err() == nil {
		if pc.sequence == nil {
			go p.rest(pc.ctx, pc, 1)
			return
		}
		if pc.sequence.repeat(pc, err) {
			return
		}
	}
	p.finish(pc, Sent{}, p.fail(pc, err))
}

// rest sends a parcel for which nobody waits.
func (p *Producer) rest(ctx context.Context, pc *parcel, tried int) {
	ctx, cancel := p.limited(ctx)
	defer cancel()
	sent, err := p.deliver(ctx, pc, tried)
	p.finish(pc, sent, err)
}

// finish tells what became of a parcel.
func (p *Producer) finish(pc *parcel, sent Sent, err error) {
	pc.conclude(sent, err)
	if pc.parts != nil {
		p.finishParts(pc)
		return
	}
	pc.dropBody()
	p.gate.CallBack(&pc.flight)
}

// conclude notes what became of a parcel.
func (pc *parcel) conclude(sent Sent, err error) {
	pc.sent, pc.err = sent, err
	if pc.notify != nil {
		pc.notify(sent, err)
	}
}
