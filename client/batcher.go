package client

import (
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// batchDispatcher calls a BatchHandler. Each queue gets a goroutine with its first message, which collects batches across pulls.
type batchDispatcher struct {
	c     *Consumer
	slots chan struct{} // semaphore that limits running handlers
}

// acceptBatch implements sink: it wakes the queue's collecting goroutine, and starts that goroutine if necessary.
func (w *batchDispatcher) acceptBatch(l *assignedQueue, _ *fetchedBatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.messagesArrived == nil {
		l.messagesArrived = make(chan struct{}, 1)
		l.m.tag.Go(func() { w.dispatchQueue(l) })
	}
	trySignal(l.messagesArrived)
}

// dispatchQueue handles the messages of a queue until the queue is no longer assigned.
func (w *batchDispatcher) dispatchQueue(l *assignedQueue) {
	for l.awaitHandlerBatch() && w.acquireHandlerSlot(l) {
		items := l.fetched.Take(l.m.o.batch) // taken after the wait for a worker, so that the batch includes later arrivals
		if !l.m.o.ordered {
			l.m.tag.Go(func() { w.handleUnordered(l, items) })
			continue
		}
		for rest := w.handleOrdered(l, items); len(rest) > 0; rest = w.handleOrdered(l, rest) {
			if !w.acquireHandlerSlot(l) {
				return
			}
		}
	}
}

// acquireHandlerSlot waits until a handler may start. It returns false if the queue has been stopped.
func (w *batchDispatcher) acquireHandlerSlot(l *assignedQueue) bool {
	select {
	case w.slots <- struct{}{}:
	case <-l.ctx.Done():
		return false
	}
	if l.awaitQueueLock() && l.tryBeginHandler() {
		return true
	}
	<-w.slots
	return false
}

// releaseHandlerSlot records that a handler has returned, and frees the worker slot that enter took.
func (w *batchDispatcher) releaseHandlerSlot(l *assignedQueue) {
	l.endHandler()
	<-w.slots
}

// handleUnordered handles a batch of an unordered queue, and then frees the caller's worker slot.
func (w *batchDispatcher) handleUnordered(l *assignedQueue, items []fetchedMessage) {
	defer w.releaseHandlerSlot(l)
	for len(items) > 0 {
		for _, err := range w.callBatchHandler(l, items) {
			w.c.applyUnorderedHandlerResult(l, items[0], err)
			items = items[1:]
		}
	}
}

// handleOrdered handles a batch of an ordered queue, and then frees the caller's worker slot. It returns the unfinished messages when their next
// attempt is due.
func (w *batchDispatcher) handleOrdered(l *assignedQueue, items []fetchedMessage) []fetchedMessage {
	var wait time.Duration
	defer func() {
		w.releaseHandlerSlot(l)
		if wait > 0 {
			period.Sleep(l.ctx, wait) // the next call of enter notices if the queue was stopped meanwhile
		}
	}()
	if len(items) == 0 || l.fetched.IsStale(items[0].Batch) {
		return nil
	}
	done := 0
	for n, err := range w.callBatchHandler(l, items) {
		it, goOn := items[n], false
		if n > done { // an earlier message will be retried, so this one is redelivered too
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

// callBatchHandler calls the handler, and returns the results for a non-empty prefix of items. The prefix ends before the first message whose body
// cannot be read. If that is the first item, its read error is the only result.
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
	results := w.c.handleBatch.callAndSplitResult(l.ctx, ds)
	for i, done := range observers {
		done(results[i])
	}
	return results
}

// awaitHandlerBatch waits until a batch is full or has waited long enough. It returns false if the queue has been stopped.
func (l *assignedQueue) awaitHandlerBatch() bool {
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
