package access

import (
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/tokenbucket"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// bucket names a token bucket of wrong passwords: for a user, from a network, or both.
type bucket struct {
	user  string
	from  netip.Prefix
	size  int
	leaks time.Duration // the time in which the bucket regains one attempt
}

// networkOf returns the network whose addresses count as one client: a single host often has a whole /64.
func networkOf(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	network, _ := a.Prefix(min(a.BitLen(), 64)) // which is in range
	return network
}

// bucketsFor returns the token buckets that a sign-in attempt is charged to. The user's own bucket does not apply to a familiar network,
// because others could otherwise lock the user out.
func bucketsFor(user string, from netip.Prefix, familiar bool) []bucket {
	buckets := []bucket{{user, from, 5, time.Minute}, {"", from, 20, 3 * time.Second}}
	if !familiar {
		buckets = append(buckets, bucket{user, netip.Prefix{}, 50, 10 * time.Second})
	}
	return buckets
}

// guessLimiter rate-limits wrong passwords. The number of buckets is bounded, because each bucket costs a password hash and refills within
// minutes.
type guessLimiter struct {
	mu     sync.Mutex
	began  time.Time // the zero point of the buckets' clock
	tokens map[bucket]tokenbucket.Bucket
	tidied time.Duration
}

// take charges an attempt, or refuses it. Charging precedes the password check, so that parallel attempts count too.
func (g *guessLimiter) take(at time.Time, buckets []bucket) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tokens == nil {
		g.tokens, g.began = map[bucket]tokenbucket.Bucket{}, at
	}
	now := at.Sub(g.began)
	if now-g.tidied > time.Second {
		maps.DeleteFunc(g.tokens, func(_ bucket, t tokenbucket.Bucket) bool { return t.Full(now) })
		g.tidied = now
	}
	for _, b := range buckets {
		t := g.tokens[b]
		if wait := t.Wait(now); wait > 0 {
			return &refusal.Error{
				Reason: refusal.Throttled, Text: fmt.Sprintf("too many wrong passwords: try again in %v", (wait + time.Second - 1).Truncate(time.Second)),
				Limit: fmt.Sprintf("%d attempts, then one in %v", b.size, b.leaks),
			}
		}
	}
	g.charge(now, buckets, 1)
	return nil
}

// giveBack refunds an attempt that turned out not to be a wrong guess.
func (g *guessLimiter) giveBack(at time.Time, buckets []bucket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.charge(at.Sub(g.began), buckets, -1)
}

// charge takes tokens from buckets. REQUIRES: mu.
func (g *guessLimiter) charge(now time.Duration, buckets []bucket, attempts float64) {
	for _, b := range buckets {
		t := g.tokens[b]
		t.Burst = time.Duration(b.size-1) * b.leaks // the last attempt passes as debt
		t.SetRate(now, 1/b.leaks.Seconds())
		t.Take(now, attempts)
		g.tokens[b] = t
	}
}

// forget resets the buckets of a user who has a new password.
func (g *guessLimiter) forget(user string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.tokens, func(b bucket, _ tokenbucket.Bucket) bool { return b.user == user })
}
