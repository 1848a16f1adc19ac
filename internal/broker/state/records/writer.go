package records

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

const (
	lazyDelay  = time.Second // of a change for which nobody waits
	retryPause = 100 * time.Millisecond
)

// Writer stores changes in order and synced, and repeats a write until it succeeds. Changes that arrive during a write share the next entry.
type Writer struct {
	records *Store
	wake    chan struct{}
	lazy    *time.Timer

	mu     sync.Mutex // guards the following
	queued []Change
	stored chan struct{} // closed when the queued changes are stored
}

// NewWriter creates a writer, which needs [Writer.Run].
func NewWriter(s *Store) *Writer {
	w := &Writer{records: s, wake: make(chan struct{}, 1), lazy: time.NewTimer(lazyDelay), stored: make(chan struct{})}
	w.lazy.Stop()
	return w
}

// Add queues changes, and returns a channel that is closed when they and all earlier ones are stored.
func (w *Writer) Add(changes ...Change) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queued = append(w.queued, changes...)
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return w.stored
}

// AddLazily queues changes that may wait for the next entry.
func (w *Writer) AddLazily(changes ...Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queued) == 0 {
		w.lazy.Reset(lazyDelay)
	}
	w.queued = append(w.queued, changes...)
}

// Queued is the number of changes that wait for their write.
func (w *Writer) Queued() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queued)
}

// Run writes until ctx ends. It calls failed before it repeats a write.
func (w *Writer) Run(ctx context.Context, failed func(error)) {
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
			failed(err)
		}
		close(stored)
	}
}
