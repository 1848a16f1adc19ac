package admission

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/tokenbucket"
)

// An address may send FailureBurst wrong signatures, then one in FailurePeriod. Beyond that, each request with a key that its connection has not
// proven yet waits for GuessDelay. So guessing is slow, and the rightful user at the same address only connects later.
const (
	FailureBurst  = 200
	FailurePeriod = 100 * time.Millisecond
	GuessDelay    = 250 * time.Millisecond
	// maxFailingAddresses bounds the table of failures.
	maxFailingAddresses = 10_000
)

// Failures has a token bucket of wrong secrets and signatures for each IPv4 address and each IPv6 /64. All ports and protocols of a node share one.
type Failures struct {
	mu      sync.Mutex
	began   time.Time // of the buckets' clock
	buckets map[netip.Prefix]tokenbucket.Bucket
	counts  map[string]int64 // by protocol
}

func hostOf(a netip.Addr) netip.Prefix {
	host, _ := a.Prefix(min(a.BitLen(), 64)) // which is in range
	return host
}

// Exceeded reports whether an address has used up its burst.
func (f *Failures) Exceeded(from netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	b, ok := f.buckets[hostOf(from)]
	return ok && b.Wait(time.Since(f.began)) > 0
}

// Counts returns the number of failures so far, by protocol.
func (f *Failures) Counts() map[string]int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.counts)
}

// Add counts a wrong secret or signature.
func (f *Failures) Add(protocol string, from netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = map[string]int64{}
	}
	f.counts[protocol]++
	now := time.Since(f.began)
	if len(f.buckets) >= maxFailingAddresses {
		maps.DeleteFunc(f.buckets, func(_ netip.Prefix, b tokenbucket.Bucket) bool { return b.Wait(now) == 0 })
	}
	if f.buckets == nil || len(f.buckets) >= maxFailingAddresses {
		f.buckets, f.began, now = map[netip.Prefix]tokenbucket.Bucket{}, time.Now(), 0
	}
	b := f.buckets[hostOf(from)]
	b.Burst = FailureBurst * FailurePeriod
	b.SetRate(now, 1/FailurePeriod.Seconds())
	b.Take(now, min(1, b.Tokens(now)+FailureBurst)) // the debt is at most one burst
	f.buckets[hostOf(from)] = b
}
