package access

import (
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/refusal"
)

// bucket is a leaky bucket of wrong passwords: for a user, from a network, or both.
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

// guesses limits wrong passwords. Every bucket that stays has cost a hash and is empty within minutes, which bounds their number.
type guesses struct {
	mu     sync.Mutex
	empty  map[bucket]time.Time // when each will be
	tidied time.Time
}

// take counts an attempt before it is checked, so that parallel ones count too, or refuses it.
func (g *guesses) take(now time.Time, buckets []bucket) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.empty == nil {
		g.empty = map[bucket]time.Time{}
	}
	if now.Sub(g.tidied) > time.Second {
		maps.DeleteFunc(g.empty, func(_ bucket, at time.Time) bool { return !at.After(now) })
		g.tidied = now
	}
	level := func(b bucket) time.Duration { return max(g.empty[b].Sub(now), 0) }
	for _, b := range buckets {
		if wait := level(b) - time.Duration(b.size-1)*b.leaks; wait > 0 {
			return &refusal.Error{
				Reason: refusal.Throttled, Text: fmt.Sprintf("too many wrong passwords: try again in %v", (wait + time.Second - 1).Truncate(time.Second)),
				Limit: fmt.Sprintf("%d attempts, then one in %v", b.size, b.leaks),
			}
		}
	}
	for _, b := range buckets {
		g.empty[b] = now.Add(level(b) + b.leaks)
	}
	return nil
}

// giveBack undoes take for an attempt that was no wrong guess.
func (g *guesses) giveBack(buckets []bucket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, b := range buckets {
		g.empty[b] = g.empty[b].Add(-b.leaks)
	}
}

// forget empties the buckets of a user who has a new password.
func (g *guesses) forget(user string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.empty, func(b bucket, _ time.Time) bool { return b.user == user })
}
