package client

import "sync"

// workerPool handles messages concurrently, in no order. Workers start when there is work and exit when there is none.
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

// startWorker starts a worker unless the limit is reached. The caller holds mu.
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

// handleMessage passes one message to the handler and acts on the result, unless the queue has been stopped or the message is stale.
func (w *workerPool) handleMessage(l *assignedQueue, it fetchedMessage) {
	if !l.tryBeginHandler() {
		return // the queue's next owner will get the message
	}
	defer l.endHandler()
	if l.fetched.IsStale(it.Batch) {
		return
	}
	w.c.applyUnorderedHandlerResult(l, it, w.c.restoreBodyAndHandle(l, it.Message()))
}

// applyUnorderedHandlerResult finishes an unordered message, and sends it back for a retry if it failed.
func (k *Consumer) applyUnorderedHandlerResult(l *assignedQueue, it fetchedMessage, err error) {
	if err != nil {
		d := it.Message()
		k.recordHandlerFailure(d, err)
		if l.sendBackToBroker(d, delayLevelOf(err), err) != nil {
			return
		}
	}
	k.m.stats.consumed.Add(1)
	l.markFinished(it)
}
