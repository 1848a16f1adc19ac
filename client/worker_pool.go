package client

import "sync"

// workerPool passes messages to the handler concurrently, in no particular order. Worker goroutines start when messages arrive, and exit
// when none is waiting.
type workerPool struct {
	c       *Consumer
	mu      sync.Mutex
	ready   []batchWithQueue // fetched batches with messages that no worker has taken yet
	workers int
}

func (w *workerPool) acceptBatch(l *assignedQueue, b *fetchedBatch) {
	w.mu.Lock()
	w.ready = append(w.ready, batchWithQueue{b, l})
	w.startWorker()
	w.mu.Unlock()
}

// startWorker starts a worker goroutine unless the Workers limit is reached. The caller holds w.mu.
func (w *workerPool) startWorker() {
	if w.workers < w.c.m.o.workers {
		w.workers++
		w.c.m.tag.Go(w.runWorker)
	}
}

// nextBatch returns the oldest batch with messages that no worker has taken. If there is none, the calling worker must exit.
func (w *workerPool) nextBatch() (_ batchWithQueue, found bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.ready) > 0 {
		b := w.ready[0]
		if n := b.Untaken(); n > 0 {
			if len(w.ready) > 1 || n > 1 {
				w.startWorker() // each worker starts another one while more messages are waiting
			}
			return b, true
		}
		w.ready[0] = batchWithQueue{}
		w.ready = w.ready[1:]
	}
	w.workers--
	return batchWithQueue{}, false
}

func (w *workerPool) runWorker() {
	for b, found := w.nextBatch(); found; b, found = w.nextBatch() {
		for i := b.Take(); i < len(b.Messages); i = b.Take() {
			w.handleMessage(b.assigned, fetchedMessage{Batch: b.fetchedBatch, Index: i})
		}
	}
}

// handleMessage passes one message to the handler and applies the result. It skips the message if the queue has been stopped, or if the
// message was fetched before the latest seek or offset reset.
func (w *workerPool) handleMessage(l *assignedQueue, it fetchedMessage) {
	if !l.tryBeginHandler() {
		return // the queue is stopped, and its next owner will get the message
	}
	defer l.endHandler()
	if l.fetched.IsStale(it.Batch) {
		return
	}
	w.c.applyUnorderedHandlerResult(l, it, w.c.restoreBodyAndHandle(l, it.Message()))
}

// applyUnorderedHandlerResult acts on the handler's result for a message of an unordered queue. It returns a failed message to the broker
// for a retry, and then lets the committed offset pass the message.
func (k *Consumer) applyUnorderedHandlerResult(l *assignedQueue, it fetchedMessage, err error) {
	if err != nil {
		d := it.Message()
		k.recordHandlerFailure(d, err)
		if l.sendBackToBroker(d, delayLevelOf(err), err) != nil {
			return
		}
	}
	k.m.stats.consumed.Add(1)
	l.markCommittable(it)
}
