package diskbudget

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/tokenbucket"
)

const (
	// Auto is the rate that sets no limit until reads are reduced.
	Auto = -1
	// Server is the account of reads that belong to no group. No group can have this name.
	Server = "(server)"

	defaultSlots = 8
	// While reads are reduced, the slots and the former rate are divided by reducedPart. A minimum rate still lets groups work off a
	// backlog.
	reducedPart     = 4
	leastReducedBPS = 16 << 20
)

// Options are the fixed limits of a budget.
type Options struct {
	Slots int // reads at a time, half of them for one group; 8 when zero
}

// Budget schedules the disk reads of one node. It is safe for concurrent use.
type Budget struct {
	slots int
	began time.Time
	owing atomic.Int32 // accounts that must wait for a permit before their next pop

	mu          sync.Mutex // guards the following, and all accounts and permits
	setting     int64
	reducedRate float64 // 0: reads are not reduced
	node        tokenbucket.Bucket
	recent      meter
	accounts    map[string]*account
	waiting     []*account // those with waiters
	reading     []*account // accounts that have a permit, or are expected to ask for one soon
	running     int
	minServed   int64       // the fewest bytes served to any competing group
	timer       *time.Timer // fires when a debt is paid off
	swept       time.Time
}

// New creates a budget with the rate Auto.
func New(o Options) *Budget {
	return &Budget{slots: cmp.Or(o.Slots, defaultSlots), began: time.Now(), setting: Auto, accounts: map[string]*account{}}
}

// SetRate limits the node to so many bytes a second. With 0 there is no limit, not even while reads are reduced.
func (b *Budget) SetRate(bytesPerSecond int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setting = bytesPerSecond
	b.apply(time.Now())
}

// SetReduced turns reduced reads on or off. Reduced reads get a quarter of the slots and of the recent rate, but at least 16 MiB/s.
func (b *Budget) SetReduced(reduced bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if reduced == (b.reducedRate > 0) {
		return
	}
	now := time.Now()
	b.reducedRate = 0
	if reduced {
		b.reducedRate = max(b.recent.rate(now)/reducedPart, leastReducedBPS)
	}
	b.apply(now)
}

func (b *Budget) reduced() bool { return b.reducedRate > 0 && b.setting != 0 }

// apply puts the node's rate into force. REQUIRES: mu.
func (b *Budget) apply(now time.Time) {
	rate := float64(max(b.setting, 0))
	if b.reduced() && (rate == 0 || rate > b.reducedRate) {
		rate = b.reducedRate
	}
	b.setRate(&b.node, now, rate)
	b.dispatch(now)
}

// Owes reports whether a group has read under a limit without waiting. If so, the group's next pop must wait for a permit first.
func (b *Budget) Owes(group []byte) bool {
	if b.owing.Load() == 0 {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.accounts[string(group)]
	return a != nil && a.owes
}

// account tracks the disk reads of one group.
type account struct {
	name    string
	limit   tokenbucket.Bucket
	served  int64 // bytes that determine the order of permits
	running int
	waiters []*Permit
	owes    bool
	// expected is the time until which the group still counts as reading after a permit ends. The extension equals the permit's duration.
	expected time.Time

	bytes       int64
	delays      Delays
	recent      meter
	first, last time.Time
}

// forgetAfter is how long an idle account is kept.
const forgetAfter = time.Hour

// account finds or creates an account. REQUIRES: mu.
func (b *Budget) account(name string, now time.Time) *account {
	b.sweep(now)
	a := b.accounts[name]
	if a == nil {
		a = &account{name: name, served: b.minServed, first: now}
		b.accounts[name] = a
	}
	a.last = now
	return a
}

// sweep forgets idle accounts. REQUIRES: mu.
func (b *Budget) sweep(now time.Time) {
	if now.Sub(b.swept) < time.Minute {
		return
	}
	b.swept = now
	for name, a := range b.accounts {
		if a.running+len(a.waiters) == 0 && now.Sub(a.last) > forgetAfter {
			b.setOwes(a, false)
			delete(b.accounts, name)
		}
	}
}

func (b *Budget) setOwes(a *account, owes bool) {
	switch {
	case owes && !a.owes:
		b.owing.Add(1)
	case !owes && a.owes:
		b.owing.Add(-1)
	}
	a.owes = owes
}

// Charge accounts for a server read that had no permit. Such reads cannot delay the groups for long: once the debt is large, the bytes only
// enter the statistics.
func (b *Budget) Charge(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	a := b.account(Server, now)
	b.count(a, now, bytes)
	if b.node.Wait(b.clock(now)) < time.Second {
		b.node.Take(b.clock(now), float64(bytes))
	}
	a.served = min(a.served+bytes, b.minServed+maxCredit)
}

// count adds a read to the statistics. REQUIRES: mu.
func (b *Budget) count(a *account, now time.Time, bytes int64) {
	a.bytes += bytes
	a.recent.add(now, bytes)
	b.recent.add(now, bytes)
}

// debit takes bytes from the limits, or gives them back. REQUIRES: mu.
func (b *Budget) debit(a *account, now time.Time, bytes int64) {
	a.served += bytes
	a.limit.Take(b.clock(now), float64(bytes))
	b.node.Take(b.clock(now), float64(bytes))
}
