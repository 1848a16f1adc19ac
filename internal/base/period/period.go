package period

import "time"

// Until is the time until the next multiple of a period: more than zero, and at most the period.
func Until(period time.Duration) time.Duration {
	return period - time.Duration(time.Now().UnixNano())%period
}

// After is [time.After] for the next multiple of a period.
func After(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

// Align is a wait that is shorter than the period, and otherwise [Until].
func Align(wait, period time.Duration) time.Duration {
	if wait < period {
		return wait
	}
	return Until(period)
}
