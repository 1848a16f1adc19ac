package client

import (
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// orderedDispatcher passes the messages of ordered queues to the handler. Each queue has at most one worker, which preserves the order.
type orderedDispatcher struct {
	c       *Consumer
	permits chan struct{} // semaphore that limits the number of concurrent handler calls
}

func (o *orderedDispatcher) acceptBatch(l *assignedQueue, _ *fetchedBatch) { o.startWorkerIfNeeded(l) }

// startWorkerIfNeeded starts a worker for a queue that has unfinished messages, unless the queue is stopped or already has a worker.
func (o *orderedDispatcher) startWorkerIfNeeded(l *assignedQueue) {
	l.mu.Lock()
	begin := !l.busy && l.fetched.Oldest().Batch != nil && !l.fetched.Stopped()
	if begin {
		l.busy = true
	}
	l.mu.Unlock()
	if begin {
		l.m.tag.Go(func() { o.runWorker(l) })
	}
}

// nextOrderedMessage returns the oldest unfinished message of an ordered queue. If there is none, it returns the zero value and records
// that the queue has no worker, so the calling worker must exit.
func (l *assignedQueue) nextOrderedMessage() fetchedMessage {
	l.mu.Lock()
	defer l.mu.Unlock()
	it := l.fetched.Oldest()
	if it.Batch == nil {
		l.busy = false
	}
	return it
}

// runWorker handles the fetched messages of one queue in order. If a message must be retried, runWorker returns, and a timer starts a new
// worker after the retry delay.
func (o *orderedDispatcher) runWorker(l *assignedQueue) {
	for it := l.nextOrderedMessage(); it.Batch != nil; it = l.nextOrderedMessage() {
		wait, goOn := o.handleMessage(l, it)
		if !goOn {
			return
		}
		if wait > 0 {
			time.AfterFunc(wait, func() {
				l.mu.Lock()
				l.busy = false
				l.mu.Unlock()
				o.startWorkerIfNeeded(l)
			})
			return
		}
	}
}

// awaitQueueLock waits until the member has a valid broker lock on an ordered queue; an unordered queue needs no lock. It returns false if
// the queue's context ends first.
func (l *assignedQueue) awaitQueueLock() bool {
	for !l.MayConsume() {
		if !period.Sleep(l.ctx, minOrderedRetryDelay) {
			return false
		}
	}
	return true
}

// The default, shortest and longest pause of an ordered queue after a handler fails. RocketMQ's clients use the same values.
const (
	defaultOrderedRetryDelay = time.Second
	minOrderedRetryDelay     = 10 * time.Millisecond
	maxOrderedRetryDelay     = 30 * time.Second
)

// handleMessage passes one message of an ordered queue to the handler and applies the result. wait is the delay before the worker may
// continue with the queue. goOn is false if the queue has been stopped.
func (o *orderedDispatcher) handleMessage(l *assignedQueue, it fetchedMessage) (wait time.Duration, goOn bool) {
	select {
	case o.permits <- struct{}{}:
		defer func() { <-o.permits }()
	case <-l.ctx.Done():
		return 0, false
	}
	if !l.tryBeginHandler() {
		return 0, false
	}
	defer l.endHandler()
	if l.fetched.IsStale(it.Batch) {
		return 0, true
	}
	if !l.MayConsume() {
		// The queue's lock has expired. Try again until the lock is renewed or the queue is stopped.
		return minOrderedRetryDelay, true
	}
	return o.c.applyOrderedHandlerResult(l, it, o.c.restoreBodyAndHandle(l, it.Message()))
}

// applyOrderedHandlerResult acts on the handler's result for a message of an ordered queue: the message is consumed, is retried, or becomes
// a dead letter. wait is the delay before the retry, or 0 if there is none. goOn is false if the queue has been lost or stopped.
func (k *Consumer) applyOrderedHandlerResult(l *assignedQueue, it fetchedMessage, err error) (wait time.Duration, goOn bool) {
	d := it.Message()
	if !l.awaitQueueLock() {
		return 0, false // another member may own the queue now, and will handle the message again
	}
	if err == nil {
		k.m.stats.consumed.Add(1)
		l.markCommittable(it)
		return 0, true
	}
	k.recordHandlerFailure(d, err)
	if maxAttempts := k.m.o.attempts; delayLevelOf(err) < 0 || maxAttempts > 0 && d.Attempt >= maxAttempts {
		if l.sendBackToBroker(d, -1, err) != nil {
			return 0, false
		}
		k.m.stats.consumed.Add(1)
		l.markCommittable(it)
		return 0, true
	}
	d.Attempt++
	wait = defaultOrderedRetryDelay
	if p, ok := errors.AsType[*retryLaterError](err); ok {
		wait = min(max(p.after, minOrderedRetryDelay), maxOrderedRetryDelay)
	}
	return wait, true
}
