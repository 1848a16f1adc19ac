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

// retryableCodes lists the response codes after which a send is retried, on another broker if possible.
var retryableCodes = []int32{
	protocol.RespTopicNotExist, protocol.RespServiceNotAvailable, protocol.RespSystemError, protocol.RespSystemBusy, protocol.RespNoPermission,
	protocol.RespNoBuyerId, protocol.RespNotInCurrentUnit, protocol.RespGoAway, protocol.RespFlowControl, protocol.RespNotLeaderForQueue,
}

// respNoSuchQueue is the response code for a queue ID that the topic does not have.
const respNoSuchQueue = protocol.RespInvalidParameter

// deliver sends pc until it is stored, may not be retried, or times out. tried is the number of earlier attempts.
//
// All sends share this retry loop. An asynchronous send starts a goroutine for it only if the first attempt fails or has to wait.
func (p *Producer) deliver(ctx context.Context, pc *pendingSend, tried int) (Sent, error) {
	var cause error // the error of the last attempt that ctx did not interrupt
	for serverDown := false; ; p.stats.retried.Add(1) {
		sent, err := p.attempt(ctx, pc)
		if err == nil {
			p.stats.sent.Add(pc.count)
			pc.sent, pc.err = sent, nil
			return sent, nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		wait, wasDown := retryDelay(err, tried), serverDown
		if serverDown = p.shouldAwaitServer(ctx, pc, err); !serverDown {
			tried++
		} else if wasDown { // the first retry is quick, because another broker may be available; later ones wait
			wait = cluster.Redial / 2
		}
		if !p.isRetryable(err) || tried > p.o.retries || !p.pause(ctx, wait) {
			break
		}
	}
	if ctxErr := ctx.Err(); ctxErr != nil && !errors.Is(cause, ctxErr) {
		cause = fmt.Errorf("%w: %w", ctxErr, cause)
	}
	pc.err = p.fail(pc, cause)
	return Sent{}, pc.err
}

// fail abandons a send and builds the error for its caller.
func (p *Producer) fail(pc *pendingSend, cause error) error {
	if !pc.shouldResendSingly(cause) {
		p.stats.failed.Add(pc.count)
	}
	if p.grace.Err() != nil && !errors.Is(cause, ErrClosed) {
		cause = fmt.Errorf("%w: %w", ErrClosed, cause)
	}
	if pc.maybeStored && !pc.isBodyPiece {
		cause = fmt.Errorf("%w: %w", ErrUncertain, cause)
	}
	return fmt.Errorf("send to %s: %w", pc.m.Topic, cause)
}

// pause waits between two attempts. It returns false if ctx has ended or the producer has been aborted.
func (p *Producer) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	case <-p.grace.Done():
	}
	return ctx.Err() == nil && p.grace.Err() == nil
}

// deliverAndFreeCapacity is deliver for a call that has more to do after the send, such as a request or a transaction. It frees the send's
// in-flight capacity on return, because the call may wait for other sends. Close still waits for the call.
func (p *Producer) deliverAndFreeCapacity(ctx context.Context, pc *pendingSend) (Sent, error) {
	defer p.gate.Stay(&pc.reservation)
	return p.deliver(ctx, pc, 0)
}

// shouldAwaitServer reports whether an attempt failed because a server is unavailable, and the send should wait for that server.
func (p *Producer) shouldAwaitServer(ctx context.Context, pc *pendingSend, err error) bool {
	unsent := pc.link == nil && !errors.Is(err, ErrRefused) && !errors.Is(err, ErrNoQueue)
	switch {
	case !unsent && !errors.Is(err, cluster.ErrStopping) && !errors.Is(err, cluster.ErrLeaderless), p.o.retries == 0, remoting.FailsFast(ctx):
		return false
	case p.overdue(pc):
		return false
	}
	return len(p.c.routes.All()) > 0 // if no broker was ever found, the address may be wrong, so fail at once
}

// overdue reports whether the producer is closing and the send is older than SendLimit. This keeps Close from waiting for a distant
// deadline.
func (p *Producer) overdue(pc *pendingSend) bool {
	return p.gate.IsClosed() && time.Since(time.UnixMilli(pc.born)) > p.o.sendLimit
}

// isRetryable reports whether a message may be sent again after an error.
func (p *Producer) isRetryable(err error) bool {
	if e, ok := errors.AsType[*ServerError](err); ok {
		return slices.Contains(retryableCodes, int32(e.Code)) || int32(e.Code) == respNoSuchQueue
	}
	return !errors.Is(err, ErrClosed) && !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrNoTopic) && p.c.ctx.Err() == nil
}

// maxRetryAfter caps the retry delay that a server asks for, because the next attempt may go to another shard with its own rate limit.
const maxRetryAfter = time.Second

// retryDelay returns the delay before the next attempt. For busy servers it grows with each attempt, with jitter so that clients do not all
// retry at once.
func retryDelay(err error, try int) time.Duration {
	if !errors.Is(err, ErrBusy) {
		return time.Duration(rand.Int64N(int64(10 * time.Millisecond)))
	}
	wait := backoff.Jitter(50 * time.Millisecond << min(try, 5))
	if e, ok := errors.AsType[*ServerError](err); ok {
		wait += min(e.RetryAfter, maxRetryAfter)
	}
	return wait
}

// attempt sends pc once and waits for the response. Afterwards pc.link is nil if the request was never written.
func (p *Producer) attempt(ctx context.Context, pc *pendingSend) (Sent, error) {
	ctx, cancel := remoting.Within(ctx, p.c.o.timeout)
	defer cancel()
	pc.link = nil
	if err := p.chooseQueue(ctx, pc, time.Now()); err != nil {
		return Sent{}, err
	}
	k, err := pc.to.SendLink(ctx)
	if err != nil {
		p.recordBrokerFailure(pc)
		return Sent{}, err
	}
	if pc.needsHeartbeat || pc.needsProbe {
		if err := p.c.links.Greet(ctx, k); err != nil && (pc.needsHeartbeat || !errors.Is(err, ErrRefused)) {
			pc.to.FailsOver(err)
			return Sent{}, err
		}
	} else {
		p.c.links.Sending(k)
	}
	p.merger.Flush()
	pc.attemptStart, pc.link = time.Now(), k
	if err := k.Ask(ctx, p.signedRequest(pc), pc.parseResult); err != nil {
		return Sent{}, p.recordNoResponse(pc, err)
	}
	return pc.sent, pc.err
}

// recordNoResponse records that a request was sent and got no response, so the message may have been stored. It returns the attempt's error.
func (p *Producer) recordNoResponse(pc *pendingSend, err error) error {
	pc.needsProbe, pc.maybeStored = true, true
	pc.to.FailsOver(err)
	p.recordBrokerFailure(pc)
	return cluster.Unanswered(err)
}

// recordBrokerFailure records that a broker did not respond. The topic's route may have changed as well.
func (p *Producer) recordBrokerFailure(pc *pendingSend) {
	pc.to.RecordFailure(time.Now())
	p.c.routes.RefreshAsync(pc.topic)
}

// parseResponse converts the response to an attempt into a result.
func (p *Producer) parseResponse(pc *pendingSend, answer *protocol.Command) (Sent, error) {
	k := pc.link
	switch answer.Code {
	case protocol.RespSuccess, protocol.RespFlushDiskTimeout, protocol.RespFlushSlaveTimeout, protocol.RespSlaveNotAvailable:
	default:
		err := serverError(protocol.ReqSendMessageV2, k.Addr, answer)
		pc.maybeStored = pc.maybeStored || cluster.MayBeStored(err)
		pc.to.FailsOver(err)
		if cluster.Answered(err, retryableCodes...) {
			p.recordBrokerFailure(pc)
		}
		if cluster.Answered(err, respNoSuchQueue) {
			p.c.routes.MarkStale(pc.topic)
		}
		return Sent{}, err
	}
	pc.to.RecordSuccess()
	if p.o.fastest {
		pc.to.RecordLatency(time.Since(pc.attemptStart))
	}
	if pc.mergeable {
		p.merger.Learn(pc.target(), protocol.MergeLimit(&answer.Ext))
	}
	_, spooled := answer.Ext.Get(protocol.FieldSpooled)
	pc.to.RecordSpool(k, spooled)
	if pc.createsTopic || spooled { // after a spooled send, another node may know a leader
		p.c.routes.RefreshAsync(pc.topic)
	}
	var h protocol.SendMessageResponse
	err := h.Decode(&answer.Ext)
	if err == nil && pc.merged != nil {
		err = pc.merged.ReadOffsets(&answer.Ext)
	}
	if err != nil {
		pc.maybeStored = true
		return Sent{}, fmt.Errorf("read answer of %s: %w", k.Addr, err)
	}
	return Sent{
		Spooled: spooled, ID: pc.id, OffsetID: string(h.MsgId), Handle: string(h.RecallHandle), Offset: h.QueueOffset,
		Queue: Queue{Topic: pc.m.Topic, Broker: pc.to.Name, ID: int(h.QueueId)}, Unsafe: answer.Code != protocol.RespSuccess,
	}, nil
}

// start begins the first attempt of a send, without waiting for the response. A send that cannot be written at once is passed to a
// goroutine. If the send has a fixed queue, it waits in that broker's ordered sequence instead.
func (p *Producer) start(ctx context.Context, pc *pendingSend) {
	pc.ctx = ctx
	anyQueue := p.o.pick == nil && pc.m.OrderKey == ""
	if anyQueue && p.merge(pc, "") { // before a queue is chosen: joining a batch must not advance the round-robin index
		return
	}
	err := p.chooseQueue(ctx, pc, pc.attemptStart)
	if err != nil && ctx.Err() == nil && p.isRetryable(err) && p.shouldAwaitServer(ctx, pc, err) {
		if anyQueue {
			go p.deliverRemaining(ctx, pc, 0)
			return
		}
		err = p.awaitRoute(ctx, pc, err)
	}
	if err != nil {
		p.finish(pc, Sent{}, p.fail(pc, err))
		return
	}
	switch pc.link = pc.to.SendConn(); {
	case pc.link == nil && anyQueue:
		go p.deliverRemaining(ctx, pc, 0)
	case pc.link == nil || !p.merge(pc, pc.to.Name):
		p.merger.Flush()
		p.transmit(pc, pc.onResponse)
	}
}

// awaitRoute retries choosing a queue while no name server responds. It blocks the caller to preserve the order of sends, because a send
// cannot join an ordered sequence before its queue is known.
func (p *Producer) awaitRoute(ctx context.Context, pc *pendingSend, err error) error {
	ctx, cancel := p.withSendLimit(ctx)
	defer cancel()
	for err != nil && p.isRetryable(err) && p.shouldAwaitServer(ctx, pc, err) && p.pause(ctx, cluster.Redial/2) {
		err = p.chooseQueue(ctx, pc, time.Now())
	}
	if ctxErr := ctx.Err(); err != nil && ctxErr != nil && !errors.Is(err, ctxErr) {
		return fmt.Errorf("%w: %w", ctxErr, err)
	}
	return err
}

// outcome converts the response or error of the first attempt into a result.
func (pc *pendingSend) outcome(answer *protocol.Command, err error) (Sent, error) {
	if err != nil {
		return Sent{}, pc.p.recordNoResponse(pc, err)
	}
	return pc.p.parseResponse(pc, answer)
}

// answered handles the response to an asynchronous attempt.
func (pc *pendingSend) answered(answer *protocol.Command, err error) {
	defer pc.sequence.endRequest()
	sent, err := pc.outcome(answer, err)
	if err != nil {
		pc.p.retry(pc, err)
		return
	}
	pc.p.stats.sent.Add(pc.count)
	pc.p.finish(pc, sent, nil)
}

// retry continues or abandons an asynchronous send whose first attempt has failed.
func (p *Producer) retry(pc *pendingSend, err error) {
	if p.o.retries > 0 && p.isRetryable(err) && p.grace.Err() == nil {
		if pc.sequence == nil {
			go p.deliverRemaining(pc.ctx, pc, 1)
			return
		}
		if pc.sequence.queueRetry(pc, err) {
			return
		}
	}
	p.finish(pc, Sent{}, p.fail(pc, err))
}

// deliverRemaining makes the remaining attempts of an asynchronous send.
func (p *Producer) deliverRemaining(ctx context.Context, pc *pendingSend, tried int) {
	ctx, cancel := p.withSendLimit(ctx)
	defer cancel()
	sent, err := p.deliver(ctx, pc, tried)
	p.finish(pc, sent, err)
}

// finish reports the result of an asynchronous send.
func (p *Producer) finish(pc *pendingSend, sent Sent, err error) {
	pc.conclude(sent, err)
	if pc.parts != nil {
		p.finishParts(pc)
		return
	}
	pc.dropBody()
	p.gate.CallBack(&pc.reservation)
}

// conclude records the result of a send, and calls the send's internal completion hook, if any.
func (pc *pendingSend) conclude(sent Sent, err error) {
	pc.sent, pc.err = sent, err
	if pc.notify != nil {
		pc.notify(sent, err)
	}
}
