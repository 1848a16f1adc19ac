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

// sendWithRetries repeats a send until it is stored, may not be retried, or times out. tried is the number of earlier attempts.
//
// All sends share this retry loop. An asynchronous send starts a goroutine for it only if the first attempt fails or has to wait.
func (p *Producer) sendWithRetries(ctx context.Context, send *pendingSend, tried int) (Sent, error) {
	var cause error // the error of the last attempt that ctx did not interrupt
	for serverDown := false; ; p.stats.retried.Add(1) {
		sent, err := p.attemptSend(ctx, send)
		if err == nil {
			p.stats.sent.Add(send.count)
			send.sent, send.err = sent, nil
			return sent, nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		wait, wasDown := retryDelay(err, tried), serverDown
		if serverDown = p.shouldAwaitServer(ctx, send, err); !serverDown {
			tried++
		} else if wasDown { // the first retry is quick, because another broker may be available; later ones wait
			wait = cluster.Redial / 2
		}
		if !p.isRetryable(err) || tried > p.o.retries || !p.sleepBeforeRetry(ctx, wait) {
			break
		}
	}
	if ctxErr := ctx.Err(); ctxErr != nil && !errors.Is(cause, ctxErr) {
		cause = fmt.Errorf("%w: %w", ctxErr, cause)
	}
	send.err = p.recordFinalFailure(send, cause)
	return Sent{}, send.err
}

// recordFinalFailure abandons a send and builds the error for its caller.
func (p *Producer) recordFinalFailure(send *pendingSend, cause error) error {
	if !send.shouldResendIndividually(cause) {
		p.stats.failed.Add(send.count)
	}
	if p.grace.Err() != nil && !errors.Is(cause, ErrClosed) {
		cause = fmt.Errorf("%w: %w", ErrClosed, cause)
	}
	if send.maybeStored && !send.isBodyPiece {
		cause = fmt.Errorf("%w: %w", ErrUncertain, cause)
	}
	return fmt.Errorf("send to %s: %w", send.m.Topic, cause)
}

// sleepBeforeRetry waits between two attempts. It returns false if ctx has ended or the producer has been aborted.
func (p *Producer) sleepBeforeRetry(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	case <-p.grace.Done():
	}
	return ctx.Err() == nil && p.grace.Err() == nil
}

// sendAndReleaseCapacity is deliver for a call that has more to do after the send, such as a request or a transaction. It frees the send's
// in-flight capacity on return, because the call may wait for other sends. Close still waits for the call.
func (p *Producer) sendAndReleaseCapacity(ctx context.Context, send *pendingSend) (Sent, error) {
	defer p.gate.Stay(&send.reservation)
	return p.sendWithRetries(ctx, send, 0)
}

// shouldAwaitServer reports whether an attempt failed because a server is unavailable, and the send should wait for that server.
func (p *Producer) shouldAwaitServer(ctx context.Context, send *pendingSend, err error) bool {
	unsent := send.link == nil && !errors.Is(err, ErrRefused) && !errors.Is(err, ErrNoQueue)
	switch {
	case !unsent && !errors.Is(err, cluster.ErrStopping) && !errors.Is(err, cluster.ErrLeaderless), p.o.retries == 0, remoting.FailsFast(ctx):
		return false
	case p.isClosingAndSendOverdue(send):
		return false
	}
	return len(p.c.routes.All()) > 0 // if no broker was ever found, the address may be wrong, so fail at once
}

// isClosingAndSendOverdue reports whether the producer is closing and the send is older than SendLimit. This keeps Close from waiting for a distant
// deadline.
func (p *Producer) isClosingAndSendOverdue(send *pendingSend) bool {
	return p.gate.IsClosed() && time.Since(time.UnixMilli(send.born)) > p.o.sendLimit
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

// attemptSend writes the request of a send once and waits for the response. Afterwards send.link is nil if the request was never written.
func (p *Producer) attemptSend(ctx context.Context, send *pendingSend) (Sent, error) {
	ctx, cancel := remoting.Within(ctx, p.c.o.timeout)
	defer cancel()
	send.link = nil
	if err := p.chooseQueue(ctx, send, time.Now()); err != nil {
		return Sent{}, err
	}
	k, err := send.to.SendLink(ctx)
	if err != nil {
		p.recordBrokerFailure(send)
		return Sent{}, err
	}
	if send.needsHeartbeat || send.needsProbe {
		if err := p.c.links.Greet(ctx, k); err != nil && (send.needsHeartbeat || !errors.Is(err, ErrRefused)) {
			send.to.FailsOver(err)
			return Sent{}, err
		}
	} else {
		p.c.links.Sending(k)
	}
	p.merger.Flush()
	send.attemptStart, send.link = time.Now(), k
	if err := k.Ask(ctx, p.signedRequest(send), send.parseResult); err != nil {
		return Sent{}, p.recordNoResponse(send, err)
	}
	return send.sent, send.err
}

// recordNoResponse records that a request was sent and got no response, so the message may have been stored. It returns the attempt's error.
func (p *Producer) recordNoResponse(send *pendingSend, err error) error {
	send.needsProbe, send.maybeStored = true, true
	send.to.FailsOver(err)
	p.recordBrokerFailure(send)
	return cluster.Unanswered(err)
}

// recordBrokerFailure records that a broker did not respond. The topic's route may have changed as well.
func (p *Producer) recordBrokerFailure(send *pendingSend) {
	send.to.RecordFailure(time.Now())
	p.c.routes.RefreshAsync(send.topic)
}

// parseResponse converts the response to an attempt into a result.
func (p *Producer) parseResponse(send *pendingSend, answer *protocol.Command) (Sent, error) {
	k := send.link
	switch answer.Code {
	case protocol.RespSuccess, protocol.RespFlushDiskTimeout, protocol.RespFlushSlaveTimeout, protocol.RespSlaveNotAvailable:
	default:
		err := newServerError(protocol.ReqSendMessageV2, k.Addr, answer)
		send.maybeStored = send.maybeStored || cluster.MayBeStored(err)
		send.to.FailsOver(err)
		if cluster.Answered(err, retryableCodes...) {
			p.recordBrokerFailure(send)
		}
		if cluster.Answered(err, respNoSuchQueue) {
			p.c.routes.MarkStale(send.topic)
		}
		return Sent{}, err
	}
	send.to.RecordSuccess()
	if p.o.fastest {
		send.to.RecordLatency(time.Since(send.attemptStart))
	}
	if send.mergeable {
		p.merger.Learn(send.topicAndBroker(), protocol.MergeLimit(&answer.Ext))
	}
	_, spooled := answer.Ext.Get(protocol.FieldSpooled)
	send.to.RecordSpool(k, spooled)
	if send.createsTopic || spooled { // after a spooled send, another node may know a leader
		p.c.routes.RefreshAsync(send.topic)
	}
	var h protocol.SendMessageResponse
	err := h.Decode(&answer.Ext)
	if err == nil && send.merged != nil {
		err = send.merged.ReadOffsets(&answer.Ext)
	}
	if err != nil {
		send.maybeStored = true
		return Sent{}, fmt.Errorf("read answer of %s: %w", k.Addr, err)
	}
	return Sent{
		Spooled: spooled, ID: send.id, OffsetID: string(h.MsgId), Handle: string(h.RecallHandle), Offset: h.QueueOffset,
		Queue: Queue{Topic: send.m.Topic, Broker: send.to.Name, ID: int(h.QueueId)}, Unsafe: answer.Code != protocol.RespSuccess,
	}, nil
}

// startAsyncSend begins the first attempt of a send, without waiting for the response. A send that cannot be written at once is passed to a
// goroutine. If the send has a fixed queue, it waits in that broker's ordered sequence instead.
func (p *Producer) startAsyncSend(ctx context.Context, send *pendingSend) {
	send.ctx = ctx
	anyQueue := p.o.pick == nil && send.m.OrderKey == ""
	if anyQueue && p.tryMergeIntoBatch(send, "") { // before a queue is chosen: joining a batch must not advance the round-robin index
		return
	}
	err := p.chooseQueue(ctx, send, send.attemptStart)
	if err != nil && ctx.Err() == nil && p.isRetryable(err) && p.shouldAwaitServer(ctx, send, err) {
		if anyQueue {
			go p.runRemainingAttempts(ctx, send, 0)
			return
		}
		err = p.awaitRoute(ctx, send, err)
	}
	if err != nil {
		p.finishAsyncSend(send, Sent{}, p.recordFinalFailure(send, err))
		return
	}
	switch send.link = send.to.SendConn(); {
	case send.link == nil && anyQueue:
		go p.runRemainingAttempts(ctx, send, 0)
	case send.link == nil || !p.tryMergeIntoBatch(send, send.to.Name):
		p.merger.Flush()
		p.writeOrEnqueueSend(send, send.onResponse)
	}
}

// awaitRoute retries choosing a queue while no name server responds. It blocks the caller to preserve the order of sends, because a send
// cannot join an ordered sequence before its queue is known.
func (p *Producer) awaitRoute(ctx context.Context, send *pendingSend, err error) error {
	ctx, cancel := p.withSendLimit(ctx)
	defer cancel()
	for err != nil && p.isRetryable(err) && p.shouldAwaitServer(ctx, send, err) && p.sleepBeforeRetry(ctx, cluster.Redial/2) {
		err = p.chooseQueue(ctx, send, time.Now())
	}
	if ctxErr := ctx.Err(); err != nil && ctxErr != nil && !errors.Is(err, ctxErr) {
		return fmt.Errorf("%w: %w", ctxErr, err)
	}
	return err
}

// attemptResult converts the response or error of the first attempt into a result.
func (send *pendingSend) attemptResult(answer *protocol.Command, err error) (Sent, error) {
	if err != nil {
		return Sent{}, send.p.recordNoResponse(send, err)
	}
	return send.p.parseResponse(send, answer)
}

// handleAsyncResponse handles the response to an asynchronous attempt.
func (send *pendingSend) handleAsyncResponse(answer *protocol.Command, err error) {
	defer send.sequencer.endRequest()
	sent, err := send.attemptResult(answer, err)
	if err != nil {
		send.p.retryOrFailAsyncSend(send, err)
		return
	}
	send.p.stats.sent.Add(send.count)
	send.p.finishAsyncSend(send, sent, nil)
}

// retryOrFailAsyncSend continues or abandons an asynchronous send whose first attempt has failed.
func (p *Producer) retryOrFailAsyncSend(send *pendingSend, err error) {
	if p.o.retries > 0 && p.isRetryable(err) && p.grace.Err() == nil {
		if send.sequencer == nil {
			go p.runRemainingAttempts(send.ctx, send, 1)
			return
		}
		if send.sequencer.enqueueRetry(send, err) {
			return
		}
	}
	p.finishAsyncSend(send, Sent{}, p.recordFinalFailure(send, err))
}

// runRemainingAttempts makes the remaining attempts of an asynchronous send.
func (p *Producer) runRemainingAttempts(ctx context.Context, send *pendingSend, tried int) {
	ctx, cancel := p.withSendLimit(ctx)
	defer cancel()
	sent, err := p.sendWithRetries(ctx, send, tried)
	p.finishAsyncSend(send, sent, err)
}

// finishAsyncSend reports the result of an asynchronous send.
func (p *Producer) finishAsyncSend(send *pendingSend, sent Sent, err error) {
	send.setResultAndNotify(sent, err)
	if send.parts != nil {
		p.finishLingerBatch(send)
		return
	}
	send.dropBody()
	p.gate.CallBack(&send.reservation)
}

// setResultAndNotify records the result of a send, and calls the send's internal completion hook, if any.
func (send *pendingSend) setResultAndNotify(sent Sent, err error) {
	send.sent, send.err = sent, err
	if send.notify != nil {
		send.notify(sent, err)
	}
}
