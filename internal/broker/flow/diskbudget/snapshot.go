package diskbudget

import (
	"slices"
	"strings"
	"time"
)

// Snapshot is the state of a node's disk reads at one moment.
type Snapshot struct {
	Limit   float64 // bytes a second that are in force; 0: no limit
	Reduced bool
	Recent  int64   // bytes in the last Window
	Groups  []Usage // that have used the disk in the last hour, by name
}

// Usage is the disk read statistics of a group, or of the [Server] account.
type Usage struct {
	Group       string
	Bytes       int64     // since First
	Recent      int64     // bytes in the last Window
	Waiting     int       // requests that wait now
	Limit       float64   // the group's own limit in bytes a second, as of its last request; 0: none
	First, Last time.Time // the times of the first and the latest request
	Delays      Delays
}

// Delays summarizes how long a group has waited for permits.
type Delays struct {
	Count       int64
	Held        time.Duration // the total time during which at least one request was waiting
	Since, Last time.Time     // the first and the latest delay, without a pause of 10 s between them
}

const (
	// shortWait is the longest wait for a slot that does not count as a delay. Even without a limit, a reader of several queues waits for
	// its own reads.
	shortWait = 100 * time.Millisecond
	// delayPause ends a series of delays.
	delayPause = 10 * time.Second
)

// record adds a wait to the statistics. Waits are recorded in the order of their end times.
func (d *Delays) record(from, to time.Time, limited bool) {
	if wait := to.Sub(from); wait <= 0 || wait < shortWait && !limited {
		return
	}
	if from.Sub(d.Last) >= delayPause {
		d.Since = from
	}
	d.Count, d.Held, d.Last = d.Count+1, d.Held+min(to.Sub(from), to.Sub(d.Last)), to
}

// Snapshot returns the current disk usage and waits of all groups.
func (b *Budget) Snapshot() Snapshot {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.sweep(now)
	s := Snapshot{Limit: b.node.Rate(), Reduced: b.reduced(), Recent: b.recent.sum(now)}
	for _, a := range b.accounts {
		u := Usage{
			Group: a.name, Bytes: a.bytes, Recent: a.recent.sum(now), Waiting: len(a.waiters), Limit: a.limit.Rate(), First: a.first, Last: a.last, Delays: a.delays,
		}
		if len(a.waiters) > 0 {
			u.Delays.record(a.waiters[0].since, now, b.limits(a))
		}
		s.Groups = append(s.Groups, u)
	}
	slices.SortFunc(s.Groups, func(x, y Usage) int { return strings.Compare(x.Group, y.Group) })
	return s
}
