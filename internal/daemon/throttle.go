package daemon

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// maxThrottled bounds the messages that a Throttle remembers; messages are constants, so there are few.
const maxThrottled = 1024

// Throttle returns a logger for warnings that hot paths may give at any rate. For each level and message, one line passes per interval, and
// carries the number of lines suppressed since the previous one. Loggers derived from the result share the count.
func Throttle(log *slog.Logger, interval time.Duration) *slog.Logger {
	return slog.New(&throttle{next: log.Handler(), state: &throttleState{interval: interval, seen: map[throttleKey]*throttled{}}})
}

type throttle struct {
	next  slog.Handler
	state *throttleState
}

type throttleKey struct {
	level   slog.Level
	message string
}

type throttled struct {
	until      time.Time // lines before this time are suppressed
	suppressed int
}

type throttleState struct {
	interval time.Duration

	mu   sync.Mutex // guards the following
	seen map[throttleKey]*throttled
}

// Enabled implements slog.Handler.
func (t *throttle) Enabled(ctx context.Context, level slog.Level) bool {
	return t.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (t *throttle) Handle(ctx context.Context, r slog.Record) error {
	suppressed, pass := t.state.admit(throttleKey{r.Level, r.Message}, r.Time)
	if !pass {
		return nil
	}
	if suppressed > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("suppressed", suppressed))
	}
	return t.next.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (t *throttle) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &throttle{next: t.next.WithAttrs(attrs), state: t.state}
}

// WithGroup implements slog.Handler.
func (t *throttle) WithGroup(name string) slog.Handler {
	return &throttle{next: t.next.WithGroup(name), state: t.state}
}

// admit reports whether a line passes, and returns how many lines were suppressed before it.
func (s *throttleState) admit(key throttleKey, now time.Time) (suppressed int, pass bool) {
	if now.IsZero() {
		now = time.Now()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e, known := s.seen[key]
	switch {
	case !known && len(s.seen) >= maxThrottled:
		clear(s.seen) // rather a line too many than memory without a bound
		fallthrough
	case !known:
		s.seen[key] = &throttled{until: now.Add(s.interval)}
		return 0, true
	case now.Before(e.until):
		e.suppressed++
		return 0, false
	}
	suppressed = e.suppressed
	e.suppressed, e.until = 0, now.Add(s.interval)
	return suppressed, true
}
