package diskbudget

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"
)

const (
	// MaxWait is how long a consumer's request waits for a rate limit. It is shorter than the request timeout of every client.
	MaxWait = 2 * time.Second

	// A permit is expected to read what its limits allow in permitTime, and at most maxAllowance.
	permitTime   = 125 * time.Millisecond
	maxAllowance = 2 << 20
	// maxCredit is how much a group may catch up after a pause, so that one request at a time gets the same share as many.
	maxCredit = 8 * maxAllowance
	// maxLead is how many bytes a group may be ahead of a competing group before it is restricted to one slot. A disk serves requests, not
	// groups: without a rate limit, the order of permits alone would favour the group with the most requests.
	maxLead = 2 * maxAllowance
)

// ErrLimited is returned when a rate limit has delayed a reader for the whole of MaxWait.
var ErrLimited = errors.New("disk reads are over their limit")

// Mode says how a reader waits.
type Mode byte

// The modes.
const (
	// Patient makes a reader wait until its context ends.
	Patient Mode = iota
	// Poll makes a reader fail with ErrLimited after MaxWait, so that its client asks again.
	Poll
	// Leased is for reading messages whose lease has already started. The reader waits only for a slot, and its group's next pop waits for
	// a permit.
	Leased
)

// Reader describes a request for a permit.
type Reader struct {
	Group string
	Limit float64 // of the group, in bytes a second; 0: none
	Mode  Mode
}

// Permit is the permission for one goroutine to read the disk.
type Permit struct {
	budget  *Budget
	account *account
	mode    Mode
	granted chan struct{}
	since   time.Time // the start of the wait, and then of the permit

	active       bool
	allowance    int64
	reserved     int64 // debited in advance, so that concurrent permits cannot all spend the same tokens
	bytesAtStart int64 // the account's bytes when the permit was granted
}

// Acquire waits for a permit to read the disk. The caller must release the permit.
func (b *Budget) Acquire(ctx context.Context, r Reader) (*Permit, error) {
	b.mu.Lock()
	now := time.Now()
	t := &Permit{budget: b, account: b.account(r.Group, now), mode: r.Mode, granted: make(chan struct{}, 1)}
	b.setRate(&t.account.limit, now, r.Limit)
	t.enqueue(now)
	b.mu.Unlock()
	if err := t.await(ctx); err != nil {
		return nil, err
	}
	return t, nil
}

// enqueue adds the permit to its account's waiters. REQUIRES: mu.
func (t *Permit) enqueue(now time.Time) {
	b, a := t.budget, t.account
	if len(a.waiters) == 0 {
		b.waiting = append(b.waiting, a)
	}
	at := len(a.waiters)
	for t.mode == Leased && at > 0 && a.waiters[at-1].mode != Leased {
		at--
	}
	a.waiters, t.since = slices.Insert(a.waiters, at, t), now
	b.dispatch(now)
}

// dequeue ends the wait. REQUIRES: mu.
func (t *Permit) dequeue(now time.Time) {
	b, a := t.budget, t.account
	a.delays.record(t.since, now, b.limits(a))
	if a.waiters = remove(a.waiters, t); len(a.waiters) == 0 {
		b.waiting = remove(b.waiting, a)
	}
}

func remove[T comparable](list []T, one T) []T {
	i := slices.Index(list, one)
	return slices.Delete(list, i, i+1)
}

func (t *Permit) await(ctx context.Context) error {
	var impatient <-chan time.Time
	if t.mode == Poll && len(t.granted) == 0 {
		tick := time.NewTicker(MaxWait)
		defer tick.Stop()
		impatient = tick.C
	}
	for {
		select {
		case <-t.granted:
			return nil
		case <-ctx.Done():
			t.Release()
			return context.Cause(ctx)
		case <-impatient:
			if t.giveUp() {
				return ErrLimited
			}
		}
	}
}

// giveUp ends the wait if a limit is in force. Without one the disk is slow, and asking again would not help.
func (t *Permit) giveUp() bool {
	b := t.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if t.active || !b.limits(t.account) {
		return false
	}
	t.dequeue(time.Now())
	return true
}

func (b *Budget) limits(a *account) bool { return b.node.Rate() > 0 || a.limit.Rate() > 0 }

// Group returns the name of the group that the permit is for.
func (t *Permit) Group() string { return t.account.name }

// ReleasedPermit returns an already released permit of a group. Background work uses such a permit to name the group and to charge its reads.
func (b *Budget) ReleasedPermit(group string) *Permit {
	b.mu.Lock()
	defer b.mu.Unlock()
	return &Permit{budget: b, account: b.account(group, time.Now())}
}

// Allowance returns how many bytes the permit's owner may read ahead.
func (t *Permit) Allowance() int64 { return t.allowance }

// Unlimited reports whether neither the node nor the permit's group has a rate limit now.
func (t *Permit) Unlimited() bool {
	t.budget.mu.Lock()
	defer t.budget.mu.Unlock()
	return !t.budget.limits(t.account)
}

// Charge accounts for bytes that were read from the disk under the permit.
func (t *Permit) Charge(bytes int64) {
	b := t.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.count(t.account, now, bytes)
	b.debit(t.account, now, bytes-t.reserved)
	t.reserved = 0
	if t.mode == Leased && b.limits(t.account) {
		b.setOwes(t.account, true)
	}
}

// Pace throttles long reads: once the account has used up the permit's allowance, Pace waits for a new permit.
func (t *Permit) Pace(ctx context.Context) error {
	b := t.budget
	b.mu.Lock()
	if t.active && t.account.bytes-t.bytesAtStart < t.allowance {
		b.mu.Unlock()
		return context.Cause(ctx)
	}
	now := time.Now()
	if t.active { // otherwise the permit was released to wait for the archive
		t.release(now)
	}
	t.enqueue(now)
	b.mu.Unlock()
	return t.await(ctx)
}

// Release releases the permit. It may be called more than once.
func (t *Permit) Release() {
	b := t.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if t.active {
		t.release(now)
	} else if slices.Contains(t.account.waiters, t) {
		t.dequeue(now)
	}
	b.dispatch(now)
}

// release frees the slot. REQUIRES: mu.
func (t *Permit) release(now time.Time) {
	t.budget.debit(t.account, now, -t.reserved)
	t.active, t.reserved = false, 0
	t.account.running--
	t.account.expected = now.Add(min(now.Sub(t.since), time.Second))
	t.budget.running--
}

// dispatch grants all permits that are possible now, and sets the timer for readers that wait for tokens. REQUIRES: mu.
func (b *Budget) dispatch(now time.Time) {
	slots := b.slots
	if b.reduced() {
		slots = max(slots/reducedPart, 1)
	}
	for b.running < slots && len(b.waiting) > 0 {
		next, wait := b.choose(now, max(slots/2, 1))
		if next == nil {
			b.wakeAfter(wait)
			return
		}
		b.grant(next.waiters[0], now)
	}
}

// choose returns the eligible account that has read least. If no account is eligible, wait is the time until a debt ends, or 0.
// REQUIRES: mu.
func (b *Budget) choose(now time.Time, groupSlots int) (next *account, wait time.Duration) {
	nodeWait, behind := b.node.Wait(b.clock(now)), b.minServedOfReaders(now)
	var least *account // among the accounts that their own limit does not delay
	for _, a := range b.waiting {
		a.served = max(a.served, b.minServed-maxCredit)
		ownWait := a.limit.Wait(b.clock(now))
		if ownWait == 0 && (least == nil || a.served < least.served) {
			least = a
		}
		switch debt := max(nodeWait, ownWait); {
		case a.running >= groupSlots, a.running > 0 && a.served-maxLead > behind:
		case debt > 0 && a.waiters[0].mode != Leased:
			if wait == 0 || debt < wait {
				wait = debt
			}
		case next == nil || a.served < next.served:
			next = a
		}
	}
	if next != nil && least != nil && nodeWait == 0 {
		b.minServed = max(b.minServed, least.served)
	}
	return next, wait
}

// minServedOfReaders returns the fewest bytes served to any group that is reading now or is expected to continue. REQUIRES: mu.
func (b *Budget) minServedOfReaders(now time.Time) int64 {
	b.reading = slices.DeleteFunc(b.reading, func(a *account) bool { return a.running == 0 && now.After(a.expected) })
	least := int64(math.MaxInt64)
	for _, a := range b.reading {
		least = min(least, a.served)
	}
	return least
}

// grant activates a waiting permit. REQUIRES: mu.
func (b *Budget) grant(t *Permit, now time.Time) {
	a := t.account
	t.dequeue(now)
	t.allowance = maxAllowance
	for _, rate := range []float64{b.node.Rate(), a.limit.Rate()} {
		if rate > 0 {
			t.allowance = int64(max(min(float64(t.allowance), rate*permitTime.Seconds()), 1))
		}
	}
	t.active, t.reserved, t.bytesAtStart, t.since = true, t.allowance, a.bytes, now
	if !slices.Contains(b.reading, a) {
		b.reading = append(b.reading, a)
	}
	b.debit(a, now, t.reserved)
	a.running++
	b.running++
	if t.mode != Leased {
		b.setOwes(a, false)
	}
	t.granted <- struct{}{}
}

// wakeAfter has dispatch called later, unless wait is 0. REQUIRES: mu.
func (b *Budget) wakeAfter(wait time.Duration) {
	switch {
	case wait == 0:
	case b.timer != nil:
		b.timer.Reset(wait)
	default:
		b.timer = time.AfterFunc(wait, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.dispatch(time.Now())
		})
	}
}
