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

// Round changes a wait of several seconds by up to half a second, so that it ends at a whole second.
func Round(wait time.Duration) time.Duration {
	return time.Until(time.Now().Add(wait).Round(time.Second))
}

// Align returns wait if it is shorter than the period, and otherwise [Until](period).
func Align(wait, period time.Duration) time.Duration {
	if wait < period {
		return wait
	}
	return Until(period)
}
