package longpoll

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/minheap"
	"github.com/metaqio/metaq/internal/base/waiters"
)

// never is the deadline of a list without requests.
const never = math.MaxInt64

// Polls counts the requests that wait in a broker, and watches their deadlines.
type Polls struct {
	began  time.Time // deadlines count from here, by the monotonic clock
	count  atomic.Int64
	parked chan struct{} // tells Run of the first one

	mu    sync.Mutex         // guards lists
	lists map[*List]struct{} // that are not empty
}

// New returns an empty Polls.
func New() *Polls {
	return &Polls{began: time.Now(), parked: make(chan struct{}, 1), lists: map[*List]struct{}{}}
}

// Len returns the number of waiting requests.
func (all *Polls) Len() int64 { return all.count.Load() }

// Run wakes the lists in which a deadline has passed, until ctx ends.
func (all *Polls) Run(ctx context.Context) error {
	const period = 100 * time.Millisecond
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		if all.Len() == 0 { // an idle process is not to be woken ten times a second
			tick.Stop()
			select {
			case <-ctx.Done():
				return nil
			case <-all.parked:
			}
			tick.Reset(period)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		now := int64(time.Since(all.began))
		all.mu.Lock()
		for l := range all.lists {
			if l.next.Load() <= now {
				l.wake()
			}
		}
		all.mu.Unlock()
	}
}

// Wake wakes all lists in which a request waits.
func (all *Polls) Wake() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for l := range all.lists {
		l.wake()
	}
}

// Request is a pull or a pop that waits.
type Request interface {
	// Retry looks for messages again. When the deadline has passed (due), it has to remove or reschedule its Poll.
	Retry(due bool)
}

// Poll is the entry of a waiting request in a List.
type Poll struct {
	waiters.Waiter
	// Paused means that the request ignores new messages, because its connection cannot take an answer.
	Paused bool

	request  Request
	deadline time.Duration // of the next retry
	end      time.Duration // of the wait
	index    int           // in the heap of deadlines
	woken    bool          // it is among the woken of its list
}

// List is the waiting requests of one goroutine.
type List struct {
	all       *Polls
	wake      func()
	deadlines minheap.Heap[*Poll, byDeadline]
	next      atomic.Int64 // the first deadline
	spare     []*Poll

	mu    sync.Mutex // guards woken
	woken []*Poll
}

// NewList makes a list. wake is called from any goroutine when Serve has something to do, and must not block.
func (all *Polls) NewList(wake func()) *List {
	l := &List{all: all, wake: wake}
	l.next.Store(never)
	return l
}

// Add lets a request wait for a while, unless limit requests wait in the broker. The caller then parks p's Waiter where its messages arrive.
func (l *List) Add(p *Poll, r Request, wait time.Duration, limit int) bool {
	switch n := l.all.count.Add(1); {
	case n > int64(limit):
		l.all.count.Add(-1)
		return false
	case n == 1:
		select {
		case l.all.parked <- struct{}{}:
		default:
		}
	}
	p.request, p.deadline, p.Notify = r, time.Since(l.all.began)+wait, func() { l.notify(p) }
	p.end = p.deadline
	l.deadlines.Push(p)
	l.publishDeadline()
	return true
}

// Reschedule sets the deadline of a request to wait from now.
func (l *List) Reschedule(p *Poll, wait time.Duration) {
	p.end = time.Since(l.all.began) + wait
	l.retryAt(p, p.end)
}

// RetryAfter schedules a retry of a request even if no message arrives. The request's deadline stays.
func (l *List) RetryAfter(p *Poll, wait time.Duration) {
	l.retryAt(p, min(p.end, time.Since(l.all.began)+wait))
}

func (l *List) retryAt(p *Poll, at time.Duration) {
	p.deadline = at
	l.deadlines.Fix(p.index)
	l.publishDeadline()
}

// Remove ends the wait of a request.
func (l *List) Remove(p *Poll) {
	p.Leave()
	l.deadlines.Remove(p.index)
	l.publishDeadline()
	l.all.count.Add(-1)
}

// publishDeadline tells Run the list's first deadline. Run watches a list only while it has deadlines, so a list need not be closed.
func (l *List) publishDeadline() {
	next := int64(never)
	if len(l.deadlines) > 0 {
		next = int64(l.deadlines[0].deadline)
	}
	if was := l.next.Swap(next); was != never && next != never {
		return
	}
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	if next == never {
		delete(l.all.lists, l)
	} else {
		l.all.lists[l] = struct{}{}
	}
}

// notify is called when something has arrived for p.
func (l *List) notify(p *Poll) {
	l.mu.Lock()
	first := len(l.woken) == 0
	if !p.woken {
		p.woken = true
		l.woken = append(l.woken, p)
	}
	l.mu.Unlock()
	if first {
		l.wake()
	}
}

// Serve retries the requests for which something has arrived, or whose deadline has passed.
func (l *List) Serve() {
	l.mu.Lock()
	woken := l.woken
	l.woken = l.spare[:0]
	for _, p := range woken {
		p.woken = false
	}
	l.mu.Unlock()
	for i, p := range woken {
		woken[i] = nil
		if p.Parked() && !p.Paused {
			p.request.Retry(false)
		}
	}
	l.spare = woken[:0]
	if len(l.deadlines) == 0 {
		return
	}
	for now := time.Since(l.all.began); len(l.deadlines) > 0 && l.deadlines[0].deadline <= now; {
		p := l.deadlines[0]
		due := p.end <= now
		if !due {
			l.retryAt(p, p.end)
		}
		if due || !p.Paused {
			p.request.Retry(due)
		}
	}
}

// Resume ends a pause, and retries the request if it still waits.
func (p *Poll) Resume() {
	p.Paused = false
	if p.Parked() {
		p.request.Retry(false)
	}
}

// byDeadline orders polls, the earliest first.
type byDeadline struct{}

func (byDeadline) Less(a, b *Poll) bool    { return a.deadline < b.deadline }
func (byDeadline) SetIndex(p *Poll, i int) { p.index = i }
