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

// sendWithRetries makes attempts to send a message or batch until the server has stored it, an error forbids a retry, the retries are used
// up, or ctx ends. tried is the number of earlier attempts.
//
// An asynchronous send runs this loop on a goroutine, and only if its first attempt has failed or cannot start at once.
func (p *Producer) sendWithRetries(ctx context.Context, send *pendingSend, tried int) (Sent, error) {
	var cause error // the error to report; an attempt that ctx interrupted does not replace an earlier error
	if tried > 0 {
		p.stats.retried.Add(1)
	}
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
		} else if wasDown {
			// Two attempts in a row found no server, so wait longer. The first retry is quick, because another broker may be available.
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

// recordFinalFailure counts a send that will not be retried as failed, and returns the error for the application.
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

// sleepBeforeRetry sleeps for d between two attempts of a send. It returns false if ctx has ended or Shutdown has aborted the producer.
func (p *Producer) sleepBeforeRetry(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	case <-p.grace.Done():
	}
	return ctx.Err() == nil && p.grace.Err() == nil
}

// sendAndReleaseInFlightQuota calls sendWithRetries, and then releases the send's share of the MaxInFlight limit. Request and
// SendInTransaction use it, because after the send they wait for a reply or a local transaction, which may depend on other sends that need
// that share. Close still waits until the caller has called endRequestReplyOrTransaction.
func (p *Producer) sendAndReleaseInFlightQuota(ctx context.Context, send *pendingSend) (Sent, error) {
	defer p.gate.Stay(&send.reservation)
	return p.sendWithRetries(ctx, send, 0)
}

// shouldAwaitServer reports whether an attempt failed because a server is unavailable, and the send should wait for that server.
func (p *Producer) shouldAwaitServer(ctx context.Context, send *pendingSend, err error) bool {
	unsent := send.link == nil && !errors.Is(err, ErrRefused) && !errors.Is(err, ErrNoQueue)
	switch {
	case !unsent && !errors.Is(err, cluster.ErrStopping) && !errors.Is(err, cluster.ErrLeaderless), p.o.retries == 0, remoting.FailsFast(ctx):
		return false
	case p.hasTimedOutDuringClose(send):
		return false
	}
	return len(p.c.routes.All()) > 0 // if the client has never found a broker, the server address may be wrong, so do not wait
}

// hasTimedOutDuringClose reports whether the producer is closing and the send is older than SendLimit. Such a send no longer waits for an
// unavailable server, so that Close does not block until a distant deadline of the send's context.
func (p *Producer) hasTimedOutDuringClose(send *pendingSend) bool {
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

// attemptSend makes one attempt of a send: it chooses a queue, writes the request and waits for the response. Afterwards send.link is nil
// if the request was never written.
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

// recordNoResponse records that a request was sent and got no response, so the message may have been stored. It returns the attempt's
// error.
func (p *Producer) recordNoResponse(send *pendingSend, err error) error {
	send.needsProbe, send.maybeStored = true, true
	send.to.FailsOver(err)
	p.recordBrokerFailure(send)
	return cluster.Unanswered(err)
}

// recordBrokerFailure records that an attempt has failed at the send's broker, and refreshes the topic's route, which may have changed.
func (p *Producer) recordBrokerFailure(send *pendingSend) {
	send.to.RecordFailure(time.Now())
	p.c.routes.RefreshAsync(send.topic)
}

// parseResponse converts the broker's response to a send request into a Sent or an error, and records the broker's success or failure.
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
	// Refresh the route if the send has created the topic, or if the server only buffered (spooled) the message because it cannot reach a
	// leader. Another server may be able to reach one.
	if send.createsTopic || spooled {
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

// startAsyncSend begins the first attempt of an asynchronous send, without waiting for the response. If the request cannot be written at
// once, a new goroutine continues the send. A send that must use a specific queue waits in a sendSequencer instead, to preserve the order.
func (p *Producer) startAsyncSend(ctx context.Context, send *pendingSend) {
	send.ctx = ctx
	anyQueue := p.o.pick == nil && send.m.OrderKey == ""
	// Try to add the message to a waiting batch before choosing a queue, because choosing advances the round-robin index.
	if anyQueue && !p.mayHaveKey(send.topic, send.m) && p.tryMergeIntoBatch(send, "") {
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

// awaitRoute retries choosing a queue for a send while no name server responds. It blocks the caller of SendAsync to preserve the order of
// sends: a sendSequencer can take over that task only when the send's broker is known.
func (p *Producer) awaitRoute(ctx context.Context, send *pendingSend, err error) error {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	for err != nil && p.isRetryable(err) && p.shouldAwaitServer(ctx, send, err) && p.sleepBeforeRetry(ctx, cluster.Redial/2) {
		err = p.chooseQueue(ctx, send, time.Now())
	}
	if ctxErr := ctx.Err(); err != nil && ctxErr != nil && !errors.Is(err, ctxErr) {
		return fmt.Errorf("%w: %w", ctxErr, err)
	}
	return err
}

// attemptResult converts the response to an asynchronous send request, or the error that came instead of a response, into a result.
func (send *pendingSend) attemptResult(answer *protocol.Command, err error) (Sent, error) {
	if err != nil {
		return Sent{}, send.p.recordNoResponse(send, err)
	}
	return send.p.parseResponse(send, answer)
}

// handleAsyncResponse handles the response to an asynchronous send request: it reports a success, or retries or fails the send.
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

// retryOrFailAsyncSend schedules a retry of an asynchronous send after a failed attempt. If no retry is allowed, it reports the failure.
func (p *Producer) retryOrFailAsyncSend(send *pendingSend, err error) {
	if send.sequencer != nil && errors.Is(err, cluster.ErrOutOfOrder) { // the server has not looked at it, so this was no attempt
		send.sequencer.enqueueBlockedSend(send)
		return
	}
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

// runRemainingAttempts runs the retry loop for an asynchronous send, and reports the result. tried is the number of earlier attempts.
func (p *Producer) runRemainingAttempts(ctx context.Context, send *pendingSend, tried int) {
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	sent, err := p.sendWithRetries(ctx, send, tried)
	p.finishAsyncSend(send, sent, err)
}

// finishAsyncSend records the final result of an asynchronous send, and schedules the application's callback.
func (p *Producer) finishAsyncSend(send *pendingSend, sent Sent, err error) {
	send.setResultAndNotify(sent, err)
	if send.parts != nil {
		p.finishLingerBatch(send)
		return
	}
	send.dropBody()
	p.gate.CallBack(&send.reservation)
}

// setResultAndNotify stores the result of a send, and passes the result to the internal callback send.notify, if there is one.
func (send *pendingSend) setResultAndNotify(sent Sent, err error) {
	send.sent, send.err = sent, err
	if send.notify != nil {
		send.notify(sent, err)
	}
}
