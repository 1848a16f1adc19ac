package period

import (
	"context"
	"time"
)

// Until is the time until the next multiple of a period: more than zero, and at most the period.
func Until(period time.Duration) time.Duration {
	return period - time.Duration(time.Now().UnixNano())%period
}

// After is [time.After] for the next multiple of a period.
func After(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

// Sleep waits for d or until ctx ends, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Align is a wait that is shorter than the period, and otherwise [Until].
func Align(wait, period time.Duration) time.Duration {
	if wait < period {
		return wait
	}
	return Until(period)
}
