package certificate

import (
	"log/slog"
	"sync"
	"time"
)

// rereadPeriod is how old the content of the files may be when it is used.
const rereadPeriod = time.Second

// reloader has the content of files that may be replaced. While they are unusable, the last content stays.
type reloader[T any] struct {
	read   func() (T, error)
	report func(last, next T) // logs a change
	log    *slog.Logger

	mu      sync.Mutex // guards the following
	current T
	readAt  time.Time
	problem string // of the last reading
}

func newReloader[T any](log *slog.Logger, read func() (T, error), report func(last, next T)) (*reloader[T], error) {
	first, err := read()
	if err != nil {
		return nil, err
	}
	return &reloader[T]{read: read, report: report, log: log, current: first, readAt: time.Now()}, nil
}

func (r *reloader[T]) get() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.readAt) < rereadPeriod {
		return r.current
	}
	next, err := r.read()
	r.readAt = time.Now()
	if err != nil {
		if logged := r.problem; logged != err.Error() {
			r.log.Warn("the certificate files cannot be used; the last certificate stays", "error", err)
		}
		r.problem = err.Error()
		return r.current
	}
	r.report(r.current, next)
	r.current, r.problem = next, ""
	return next
}
