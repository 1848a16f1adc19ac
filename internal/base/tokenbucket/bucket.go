package tokenbucket

import (
	"math"
	"time"
)

// maxDebt is about 73 years. It keeps the arithmetic from overflowing at very low rates.
const maxDebt = 1 << 61

// Bucket is a token bucket. The zero value sets no limit. In all methods, now is the time since any fixed moment.
type Bucket struct {
	Burst time.Duration // for how long unused tokens are saved

	rate float64       // tokens a second; 0: no limit
	full time.Duration // the time at which the bucket is full again
}

// Rate is the number of tokens a second, or 0 without a limit.
func (b *Bucket) Rate() float64 { return b.rate }

// SetRate changes the rate; 0 removes the limit and the debt. A bucket that had no limit begins full. A higher rate pays a debt sooner,
// and a lower rate does not make the wait longer.
func (b *Bucket) SetRate(now time.Duration, rate float64) {
	switch {
	case rate == b.rate:
		return
	case b.rate == 0:
		b.full = now
	case rate > b.rate && b.full > now:
		b.full = now + time.Duration(float64(b.full-now)*b.rate/rate)
	}
	b.rate = rate
}

// Take removes tokens, also more than the bucket has. A negative number returns tokens, up to a full bucket.
func (b *Bucket) Take(now time.Duration, tokens float64) {
	if b.rate > 0 {
		cost := time.Duration(math.Round(min(max(tokens*float64(time.Second)/b.rate, -maxDebt), maxDebt)))
		b.full = now + min(b.refill(now)+cost, maxDebt)
	}
}

// Tokens is the number that can be taken without debt. It is negative in debt, and 0 without a limit.
func (b *Bucket) Tokens(now time.Duration) float64 {
	return (b.Burst - b.refill(now)).Seconds() * b.rate
}

// Wait is the time until the debt is paid.
func (b *Bucket) Wait(now time.Duration) time.Duration { return max(b.refill(now)-b.Burst, 0) }

// Full reports whether the bucket has all its tokens, so that a new bucket could replace it.
func (b *Bucket) Full(now time.Duration) bool { return b.refill(now) == 0 }

// refill is the time until the bucket is full.
func (b *Bucket) refill(now time.Duration) time.Duration {
	if b.rate == 0 {
		return 0
	}
	return max(b.full-now, 0)
}
