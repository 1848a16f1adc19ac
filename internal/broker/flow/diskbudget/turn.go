package diskbudget

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"
)

const (
	// Patience is how long a consumer's request waits for a limit. Every client waits longer for its answer.
	Patience = 2 * time.Second

	// A turn is expected to read what its limits allow in turnTime, and at most maxAllowance.
	turnTime     = 125 * time.Millisecond
	maxAllowance = 2 << 20
	// maxCredit is how much a group may catch up after a pause, so that one request at a time gets the same share as many.
	maxCredit = 8 * maxAllowance
	// maxLead is how far a group may be ahead of another that needs the disk, before it gets only one slot. A disk serves requests, not groups:
	// without a rate, the order of turns alone would favour the group with the most requests.
	maxLead = 2 * maxAllowance
)

// ErrLimited says that a limit has held a reader for all of its Patience.
var ErrLimited = errors.New("disk reads are over their limit")

// Mode says how a reader waits.
type Mode byte

// The modes.
const (
	// Patient waits until its context ends.
	Patient Mode = iota
	// Poll gets ErrLimited after Patience: its client asks again.
	Poll
	// Leased reads messages whose lease runs already. It waits only for a slot, and leaves its group owing a turn.
	Leased
)

// Reader is who asks for a turn.
type Reader struct {
	Group string
	Limit float64 // of the group, in bytes a second; 0: none
	Mode  Mode
}

// Turn is the right to read the disk, for one goroutine.
type Turn struct {
	budget  *Budget
	account *account
	mode    Mode
	granted chan struct{}
	since   time.Time // of the wait, and then of the turn

	held      bool
	allowance int64
	reserved  int64 // debited in advance, so that simultaneous turns cannot all spend the same tokens
	mark      int64 // the account's bytes when the turn began
}

// Enter waits for a turn. The caller ends it with Leave.
func (b *Budget) Enter(ctx context.Context, r Reader) (*Turn, error) {
	b.mu.Lock()
	now := time.Now()
	t := &Turn{budget: b, account: b.account(r.Group, now), mode: r.Mode, granted: make(chan struct{}, 1)}
	b.setRate(&t.account.limit, now, r.Limit)
	t.enqueue(now)
	b.mu.Unlock()
	if err := t.await(ctx); err != nil {
		return nil, err
	}
	return t, nil
}

// enqueue has the turn wait. REQUIRES: mu.
func (t *Turn) enqueue(now time.Time) {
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
func (t *Turn) dequeue(now time.Time) {
	b, a := t.budget, t.account
	a.delays.note(t.since, now, b.limits(a))
	if a.waiters = remove(a.waiters, t); len(a.waiters) == 0 {
		b.waiting = remove(b.waiting, a)
	}
}

func remove[T comparable](list []T, one T) []T {
	i := slices.Index(list, one)
	return slices.Delete(list, i, i+1)
}

func (t *Turn) await(ctx context.Context) error {
	var impatient <-chan time.Time
	if t.mode == Poll && len(t.granted) == 0 {
		tick := time.NewTicker(Patience)
		defer tick.Stop()
		impatient = tick.C
	}
	for {
		select {
		case <-t.granted:
			return nil
		case <-ctx.Done():
			t.Leave()
			return context.Cause(ctx)
		case <-impatient:
			if t.giveUp() {
				return ErrLimited
			}
		}
	}
}

// giveUp ends the wait if a limit is in force. Without one the disk is slow, and asking again would not help.
func (t *Turn) giveUp() bool {
	b := t.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if t.held || !b.limits(t.account) {
		return false
	}
	t.dequeue(time.Now())
	return true
}

func (b *Budget) limits(a *account) bool { return b.node.Rate() > 0 || a.limit.Rate() > 0 }

// Group is whom the turn is for.
func (t *Turn) Group() string { return t.account.name }

// Ended returns a turn of a group that is over already. It names the group for work in the background, and may be charged.
func (b *Budget) Ended(group string) *Turn {
	b.mu.Lock()
	defer b.mu.Unlock()
	return &Turn{budget: b, account: b.account(group, time.Now())}
}

// Allowance is how many bytes the turn may read ahead of what it needs.
func (t *Turn) Allowance() int64 { return t.allowance }

// Charge counts what the turn has read from the disk.
func (t *Turn) Charge(bytes int64) {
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

// Pace is for long readers: once the account has used up the turn's allowance, it waits for the next turn.
func (t *Turn) Pace(ctx context.Context) error {
	b := t.budget
	b.mu.Lock()
	if t.held && t.account.bytes-t.mark < t.allowance {
		b.mu.Unlock()
		return context.Cause(ctx)
	}
	now := time.Now()
	if t.held { // else it has waited for the archive
		t.release(now)
	}
	t.enqueue(now)
	b.mu.Unlock()
	return t.await(ctx)
}

// Leave ends the turn. It may be called again.
func (t *Turn) Leave() {
	b := t.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if t.held {
		t.release(now)
	} else if slices.Contains(t.account.waiters, t) {
		t.dequeue(now)
	}
	b.dispatch(now)
}

// release frees the slot. REQUIRES: mu.
func (t *Turn) release(now time.Time) {
	t.budget.debit(t.account, now, -t.reserved)
	t.held, t.reserved = false, 0
	t.account.running--
	t.account.expected = now.Add(min(now.Sub(t.since), time.Second))
	t.budget.running--
}

// dispatch gives out the turns that are possible now, and sets the timer for those that wait for tokens. REQUIRES: mu.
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

// choose finds the account that has read least of those that may read. Without one, wait is the time until a debt ends, or 0. REQUIRES: mu.
func (b *Budget) choose(now time.Time, groupSlots int) (next *account, wait time.Duration) {
	nodeWait, behind := b.node.Wait(b.clock(now)), b.leastOfReading(now)
	var least *account // of those that their own limit does not hold
	for _, a := range b.waiting {
		a.served = max(a.served, b.floor-maxCredit)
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
		b.floor = max(b.floor, least.served)
	}
	return next, wait
}

// leastOfReading is the least that a group was served which reads now, or is expected back. REQUIRES: mu.
func (b *Budget) leastOfReading(now time.Time) int64 {
	b.reading = slices.DeleteFunc(b.reading, func(a *account) bool { return a.running == 0 && now.After(a.expected) })
	least := int64(math.MaxInt64)
	for _, a := range b.reading {
		least = min(least, a.served)
	}
	return least
}

// grant begins a turn. REQUIRES: mu.
func (b *Budget) grant(t *Turn, now time.Time) {
	a := t.account
	t.dequeue(now)
	t.allowance = maxAllowance
	for _, rate := range []float64{b.node.Rate(), a.limit.Rate()} {
		if rate > 0 {
			t.allowance = int64(max(min(float64(t.allowance), rate*turnTime.Seconds()), 1))
		}
	}
	t.held, t.reserved, t.mark, t.since = true, t.allowance, a.bytes, now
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
