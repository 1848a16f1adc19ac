package kafkatxn

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

const (
	lazyDelay  = time.Second // of a change for which nobody waits
	retryPause = 100 * time.Millisecond
	// maxQueued is the number of waiting changes from which requests are refused.
	maxQueued = 100_000
)

// writer stores changes in order. Those that arrive during a write share the next entry and its sync.
type writer struct {
	records *records.Store
	log     *slog.Logger
	wake    chan struct{}
	lazy    *time.Timer

	mu     sync.Mutex // guards the following
	queued []records.Change
	stored chan struct{} // closed when the queued changes are stored
}

func newWriter(store *records.Store, log *slog.Logger) *writer {
	w := &writer{records: store, log: log, wake: make(chan struct{}, 1), lazy: time.NewTimer(lazyDelay), stored: make(chan struct{})}
	w.lazy.Stop()
	return w
}

// add queues changes, and returns a channel that is closed when they are stored.
func (w *writer) add(changes ...records.Change) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queued = append(w.queued, changes...)
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return w.stored
}

// addLazily queues changes that may wait for the next entry.
func (w *writer) addLazily(changes ...records.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queued) == 0 {
		w.lazy.Reset(lazyDelay)
	}
	w.queued = append(w.queued, changes...)
}

func (w *writer) isFull() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queued) >= maxQueued
}

// run writes until ctx ends.
func (w *writer) run(ctx context.Context) {
	defer w.lazy.Stop()
	for {
		select {
		case <-w.wake:
		case <-w.lazy.C:
		case <-ctx.Done():
			return
		}
		w.mu.Lock()
		changes, stored := w.queued, w.stored
		w.queued, w.stored = nil, make(chan struct{})
		w.lazy.Stop()
		w.mu.Unlock()
		for err := w.records.WriteAllSynced(ctx, changes...); err != nil; err = w.records.WriteAllSynced(ctx, changes...) {
			if !period.Sleep(ctx, retryPause) {
				return
			}
			w.log.Warn("Kafka's transactions wait, because the control shard cannot store their state", "error", err)
		}
		close(stored)
	}
}
