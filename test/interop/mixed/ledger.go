package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// place is where a message is in the topic.
type place struct {
	queue  int
	offset int64
}

// handling is that a member has handled a message. Times are in µs since 1970.
type handling struct {
	place
	key        string
	by         who
	begin, end int64
}

// who is a member. Its name is what its client id ends with, behind the @.
type who struct {
	kind kind
	name string
}

// loss is that a member has said that it drops a queue.
type loss struct {
	name  string
	queue int
	at    int64 // µs since 1970
}

// ledger has what was sent and what was handled.
type ledger struct {
	mu     sync.Mutex // guards the following
	sent   map[place]string
	all    []handling
	once   map[place]bool // was handled
	losses []loss
}

func newLedger() *ledger { return &ledger{sent: map[place]string{}, once: map[place]bool{}} }

func (l *ledger) send(at place, key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent[at] = key
}

func (l *ledger) handled(h handling) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, h)
	l.once[h.place] = true
}

func (l *ledger) lose(one loss) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.losses = append(l.losses, one)
}

// dropped tells whether a member has dropped a queue in a span of time. It says so a moment earlier. REQUIRES: l.mu.
func (l *ledger) dropped(name string, queue int, from, to time.Time) bool {
	return slices.ContainsFunc(l.losses, func(one loss) bool {
		return one.name == name && one.queue == queue && one.at >= from.Add(-time.Second).UnixMicro() && one.at <= to.UnixMicro()
	})
}

// missing is how many messages were not handled.
func (l *ledger) missing() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for at := range l.sent {
		if !l.once[at] {
			n++
		}
	}
	return n
}

// account is what the ledger says in the end.
type account struct {
	sent, handled int
	again         map[kind]int  // handled again by another member, by the kind of the first: it had not committed when it lost the queue
	back          int           // handled again by the same member, which had lost the queue in between
	odd           int           // handled again by the same member, which had the queue all the time as far as it was seen
	late          time.Duration // the longest between a repeat and the time before
	faults        []string
}

func (a *account) fault(format string, args ...any) {
	if len(a.faults) < 10 {
		a.faults = append(a.faults, fmt.Sprintf(format, args...))
	}
}

// close adds up. lost tells whether a member can have been without a queue in a span of time. In ordered groups the messages of a queue have to be handled one
// after the other, and those of a key in their order.
func (l *ledger) close(ordered bool, lost func(name string, queue int, from, to time.Time) bool) *account {
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.SortFunc(l.all, func(x, y handling) int { return cmp.Or(cmp.Compare(x.begin, y.begin), cmp.Compare(x.offset, y.offset)) })
	a := &account{sent: len(l.sent), handled: len(l.all), again: map[kind]int{}}
	before := map[place]handling{}
	for _, h := range l.all {
		if key, ok := l.sent[h.place]; !ok || key != h.key {
			a.fault("%s was handled, which is not what was sent to queue %d at %d (%q)", h.key, h.queue, h.offset, key)
		}
		if b, again := before[h.place]; again {
			a.repeat(&b, &h, func(name string, queue int, from, to time.Time) bool {
				return l.dropped(name, queue, from, to) || lost(name, queue, from, to)
			})
		}
		before[h.place] = h
	}
	if ordered {
		a.order(l.all)
	}
	return a
}

// repeat notes that a message was handled again, and why.
func (a *account) repeat(before, again *handling, lost func(name string, queue int, from, to time.Time) bool) {
	from, to := time.UnixMicro(before.end), time.UnixMicro(again.begin)
	switch {
	case before.by != again.by:
		a.again[before.by.kind]++
	case lost(again.by.name, again.queue, from, to):
		a.back++
	default:
		a.odd++
	}
	a.late = max(a.late, to.Sub(from))
}

// order looks for messages of a queue that were handled at the same time, and for those of a key that were handled before an earlier one.
func (a *account) order(all []handling) {
	last := map[int]*handling{} // of each queue
	next := map[string]int{}    // number of each key
	for i := range all {
		h := &all[i]
		if b := last[h.queue]; b != nil && b.end > h.begin {
			a.fault("queue %d: %s began with %s while %s was at %s for another %d µs", h.queue, h.by.name, h.key, b.by.name, b.key, b.end-h.begin)
		}
		last[h.queue] = h
		name, digits, _ := strings.Cut(h.key, "/")
		n, err := strconv.Atoi(digits)
		if err != nil || n > next[name] {
			a.fault("%s was handled by %s before %s/%d", h.key, h.by.name, name, next[name])
		}
		next[name] = max(next[name], n+1)
	}
}
