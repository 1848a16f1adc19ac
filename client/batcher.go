package client

import (
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// batchDispatcher passes fetched messages to a BatchHandler. Each queue has one goroutine, started when its first message arrives, that
// groups the messages of one or more pulls into batches.
type batchDispatcher struct {
	c       *Consumer
	permits chan struct{} // semaphore that limits the number of concurrent handler calls
}

// acceptBatch implements batchSink: it wakes the goroutine that runs dispatchQueue for the queue, and starts that goroutine if necessary.
func (w *batchDispatcher) acceptBatch(l *assignedQueue, _ *fetchedBatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.messagesArrived == nil {
		l.messagesArrived = make(chan struct{}, 1)
		l.m.tag.Go(func() { w.dispatchQueue(l) })
	}
	trySignal(l.messagesArrived)
}

// dispatchQueue passes the messages of a queue to the BatchHandler, batch by batch, until the queue is no longer assigned.
func (w *batchDispatcher) dispatchQueue(l *assignedQueue) {
	for l.awaitFullBatchOrTimeout() && w.acquireHandlerPermit(l) {
		// Take the messages only after the wait for a handler permit, so that the batch includes those that arrived during the wait.
		items := l.fetched.Take(l.m.o.batch)
		if !l.m.o.ordered {
			l.m.tag.Go(func() { w.handleUnordered(l, items) })
			continue
		}
		for rest := w.handleOrdered(l, items); len(rest) > 0; rest = w.handleOrdered(l, rest) {
			if !w.acquireHandlerPermit(l) {
				return
			}
		}
	}
}

// acquireHandlerPermit waits until fewer than Workers handlers run and, for an ordered queue, until the broker's lock is valid. It returns
// false if the queue has been stopped.
func (w *batchDispatcher) acquireHandlerPermit(l *assignedQueue) bool {
	select {
	case w.permits <- struct{}{}:
	case <-l.ctx.Done():
		return false
	}
	if l.awaitQueueLock() && l.tryBeginHandler() {
		return true
	}
	<-w.permits
	return false
}

// releaseHandlerPermit records that a handler call has returned, and frees the permit that acquireHandlerPermit took.
func (w *batchDispatcher) releaseHandlerPermit(l *assignedQueue) {
	l.endHandler()
	<-w.permits
}

// handleUnordered passes messages of an unordered queue to the BatchHandler, applies the results, and then releases the handler permit that
// the caller acquired.
func (w *batchDispatcher) handleUnordered(l *assignedQueue, items []fetchedMessage) {
	defer w.releaseHandlerPermit(l)
	for len(items) > 0 {
		for _, err := range w.callBatchHandler(l, items) {
			w.c.applyUnorderedHandlerResult(l, items[0], err)
			items = items[1:]
		}
	}
}

// handleOrdered passes messages of an ordered queue to the BatchHandler, and then releases the handler permit that the caller acquired. It
// returns the messages that must be handled again, after sleeping for their retry delay.
func (w *batchDispatcher) handleOrdered(l *assignedQueue, items []fetchedMessage) []fetchedMessage {
	var wait time.Duration
	defer func() {
		w.releaseHandlerPermit(l)
		if wait > 0 {
			period.Sleep(l.ctx, wait) // if the queue is stopped during the sleep, the next acquireHandlerPermit fails
		}
	}()
	if len(items) == 0 || l.fetched.IsStale(items[0].Batch) {
		return nil
	}
	done := 0
	for n, err := range w.callBatchHandler(l, items) {
		it, goOn := items[n], false
		// If an earlier message of the batch must be retried, message n is handled again too, to preserve the order.
		if n > done {
			if err != nil {
				w.c.m.stats.failed.Add(1)
				it.Message().Attempt++
			}
		} else if wait, goOn = w.c.applyOrderedHandlerResult(l, it, err); goOn && wait == 0 {
			done++
		}
	}
	return items[done:]
}

// callBatchHandler calls the BatchHandler with the messages in items, and returns one result for each message that it passed. It stops
// before the first message whose body cannot be read. If that is the first message, the handler is not called, and the read error is the
// only result.
func (w *batchDispatcher) callBatchHandler(l *assignedQueue, items []fetchedMessage) []error {
	ds, observers := make([]*Delivery, 0, len(items)), make([]func(error), 0, len(items))
	for _, it := range items {
		d := it.Message()
		if err := w.c.restoreBody(l, d); err != nil {
			if len(ds) == 0 {
				return []error{err}
			}
			break
		}
		_, done := l.m.notifyObserversOfDelivery(l.ctx, d)
		ds, observers = append(ds, d), append(observers, done)
	}
	results := w.c.handleBatch.callForPerMessageErrors(l.ctx, ds)
	for i, done := range observers {
		done(results[i])
	}
	return results
}

// awaitFullBatchOrTimeout waits until enough messages are fetched for a call of the BatchHandler, or until the wait time of BatchSize has
// passed. It returns false if the queue has been stopped.
func (l *assignedQueue) awaitFullBatchOrTimeout() bool {
	var due <-chan time.Time
	for {
		n, full := l.fetched.Untaken()
		if n >= l.m.o.batch || n > 0 && (l.m.o.batchWait == 0 || full) {
			return true
		}
		if n > 0 && due == nil {
			due = time.After(l.m.o.batchWait)
		}
		select {
		case <-l.messagesArrived:
		case <-due:
			return true
		case <-l.ctx.Done():
			return false
		}
	}
}
