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
	leaks time.Duration // one attempt in this time
}

// networkOf is the addresses that count as one: a single host often has a whole /64.
func networkOf(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	network, _ := a.Prefix(min(a.BitLen(), 64)) // which is in range
	return network
}

// bucketsFor are those that an attempt counts against. The user's own does not apply to a familiar network, or others could lock the user out.
func bucketsFor(user string, from netip.Prefix, familiar bool) []bucket {
	buckets := []bucket{{user, from, 5, time.Minute}, {"", from, 20, 3 * time.Second}}
	if !familiar {
		buckets = append(buckets, bucket{user, netip.Prefix{}, 50, 10 * time.Second})
	}
	return buckets
}

// guesses limits wrong passwords. Every bucket that stays has cost a hash and is full within minutes, which bounds their number.
type guesses struct {
	mu     sync.Mutex
	began  time.Time // of the buckets' clock
	tokens map[bucket]tokenbucket.Bucket
	tidied time.Duration
}

// take counts an attempt before it is checked, so that parallel ones count too, or refuses it.
func (g *guesses) take(at time.Time, buckets []bucket) error {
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

// giveBack undoes take for an attempt that was no wrong guess.
func (g *guesses) giveBack(at time.Time, buckets []bucket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.charge(at.Sub(g.began), buckets, -1)
}

// charge takes tokens from buckets. REQUIRES: mu.
func (g *guesses) charge(now time.Duration, buckets []bucket, attempts float64) {
	for _, b := range buckets {
		t := g.tokens[b]
		t.Burst = time.Duration(b.size-1) * b.leaks // the last attempt passes as debt
		t.SetRate(now, 1/b.leaks.Seconds())
		t.Take(now, attempts)
		g.tokens[b] = t
	}
}

// forget resets the buckets of a user who has a new password.
func (g *guesses) forget(user string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.tokens, func(b bucket, _ tokenbucket.Bucket) bool { return b.user == user })
}
