package timer

import (
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/message"
)

// How many messages an agenda has in memory: it looks for more when it has fewer than low, and forgets the last ones,
// down to low, when it has more than high.
const (
	low  = 1 << 17
	high = 1 << 19
)

// stepped is how far a clock goes back, in ms, that was set: less is the difference between two readings.
const stepped = 500

// Agenda is what is to be delivered next, in order. Only a leader needs one, for as long as it leads. It belongs to one
// goroutine, and a view has one agenda at a time. What is taken off it stays pending until its outcome is folded: that, or
// Put, comes before the next At.
type Agenda struct {
	view  *View
	state State
	next  order
	until SortKey // everything pending before is in next, or was taken off
	clock func() int64
	now   int64     // ms
	seen  time.Time // when the clock said so
	back  int64     // by how much the clock was set back last, ms; 0: it was set forward since
	low   int
	high  int
	// recalled are those in next that are not to be delivered any more.
	recalled map[message.Position]struct{}
}

// State is the lock under which a view is read.
type State interface {
	RLock()
	RUnlock()
}

// NewAgenda makes the agenda of a view, in place of any other.
func NewAgenda(v *View, state State) *Agenda {
	a := &Agenda{view: v, state: state, low: low, high: high}
	a.Clear()
	return a
}

// Clear forgets everything: what is pending is found again.
func (a *Agenda) Clear() {
	a.state.RLock()
	a.view.news = news{}
	a.state.RUnlock()
	a.next, a.until, a.recalled = nil, SortKey{}, map[message.Position]struct{}{}
}

// At finds what there is to do at the time of a clock, in ms. It may read the disk, and asks the clock again then.
func (a *Agenda) At(clock func() int64) error {
	now := clock()
	if back := a.now - now; back > stepped {
		a.Clear() // what was to wait for a time is due earlier than the clock says now, see timeOf
		a.back = back
	} else if a.returned(now) {
		a.Clear() // and is not any more
		a.back = 0
	}
	a.clock, a.now, a.seen = clock, now, time.Now()
	a.hear()
	if len(a.next) > a.high {
		a.trim()
	}
	for len(a.next) < a.low && a.until != end {
		if err := a.look(); err != nil {
			return err
		}
	}
	return nil
}

// returned says that the clock was set back, and has been set forward again since the last At.
func (a *Agenda) returned(now int64) bool {
	return a.back > 0 && now-a.now-time.Since(a.seen).Milliseconds() > a.back/2
}

// later asks the clock again, after something was found: what was parked meanwhile is not from the future. A clock that was set
// back just now, or has returned, is for the next At.
func (a *Agenda) later() {
	if now := a.clock(); !a.returned(now) {
		a.now = max(a.now, now)
	}
}

// hear takes over what was parked meanwhile.
func (a *Agenda) hear() {
	a.state.RLock()
	parked := a.view.news.parked
	a.view.news.parked, a.view.news.wake = nil, math.MinInt64
	a.state.RUnlock()
	if len(parked) > 0 {
		a.later()
	}
	for _, p := range parked {
		if p.before(a.until) { // else it was forgotten meanwhile
			a.add(p)
		}
	}
}

// look finds what comes behind.
func (a *Agenda) look() error {
	a.state.RLock()
	m := a.view.Now()
	// From now on folding tells what is parked; what is behind next is left out below.
	a.view.news.until = end
	a.state.RUnlock()
	list, next, err := m.From(a.until, a.low)
	e := m.Close()
	if err == nil {
		err = e
	}
	if err != nil {
		a.setUntil(a.until)
		return err
	}
	a.setUntil(next)
	a.later()
	for _, p := range list {
		a.add(p)
	}
	a.hear()
	return nil
}

func (a *Agenda) setUntil(p SortKey) {
	a.state.RLock()
	a.view.news.until = p
	a.state.RUnlock()
	a.until = p
}

// trim forgets the messages that come last in delivery order.
func (a *Agenda) trim() {
	all := a.next
	slices.SortFunc(all, func(p, q item) int { return p.SortKey.compare(q.SortKey) })
	for _, it := range all[a.low:] {
		delete(a.recalled, it.Position)
	}
	a.setUntil(all[a.low].SortKey)
	a.next = make(order, 0, a.high)
	for _, it := range all[:a.low] {
		a.next.push(it)
	}
}

func (a *Agenda) add(p Parked) {
	at := a.timeOf(&p)
	a.back = max(a.back, p.Due-at) // the clock may have been behind since before the first At, as after a boot
	a.next.push(item{Parked: p, at: at})
}

// timeOf is when a message is to be delivered by the clock as it is now. One that was to wait for a time and was stored in
// what is the future now waits that long from now on: neither too short, nor until the clock is where it was.
func (a *Agenda) timeOf(p *Parked) int64 {
	if delay := int64(p.Delay); delay > 0 && p.Due-delay > a.now+stepped {
		return a.now + delay
	}
	return p.Due
}

// Take takes up to limit messages that are due off the agenda, the earliest first, with about so many bytes.
func (a *Agenda) Take(dst []Parked, limit, bytes int) []Parked {
	for len(a.next) > 0 && limit > 0 && bytes > 0 && a.next[0].at <= a.now {
		it := a.next.pop()
		if _, ok := a.recalled[it.Position]; ok {
			delete(a.recalled, it.Position)
			continue
		}
		dst = append(dst, it.Parked)
		limit, bytes = limit-1, bytes-int(it.Size)
	}
	return dst
}

// Put puts messages back that were taken and not delivered, to be taken again at a time, in ms.
func (a *Agenda) Put(list []Parked, at int64) {
	for _, p := range list {
		if p.before(a.until) {
			a.next.push(item{Parked: p, at: at})
		}
	}
}

// Recalled says that a message is not pending any more, although it was not taken.
func (a *Agenda) Recalled(p SortKey) {
	if p.before(a.until) {
		a.recalled[p.Position] = struct{}{}
	}
}

// Sleep says until when there is nothing to do, in ms, but no longer than most: the view is woken when that changes. It is
// the time of the last At when there is something.
func (a *Agenda) Sleep(most int64) int64 {
	until := most
	if len(a.next) > 0 {
		until = min(until, a.next[0].at)
	} else if a.until != end { // all that it had were recalled
		until = a.now
	}
	until = max(until, a.now)
	a.state.RLock()
	defer a.state.RUnlock()
	for _, p := range a.view.news.parked {
		until = min(until, max(p.Due, a.now))
	}
	a.view.news.wake = until
	return until
}

// Len is how many messages the agenda has in memory, and Next when the first of them is to be delivered, in ms.
func (a *Agenda) Len() int { return len(a.next) }

// Next is when the first message is to be delivered, in ms; ok is false when there is none.
func (a *Agenda) Next() (at int64, ok bool) {
	if len(a.next) == 0 {
		return 0, false
	}
	return a.next[0].at, true
}
