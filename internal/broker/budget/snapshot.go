package budget

import (
	"slices"
	"strings"
	"time"
)

// Snapshot is the disk reads of a node at one moment.
type Snapshot struct {
	Limit   float64 // bytes a second that are in force; 0: no limit
	Reduced bool
	Recent  int64   // bytes in the last Window
	Groups  []Usage // that have used the disk in the last hour, by name
}

// Usage is the disk reads of a group, or of the Server.
type Usage struct {
	Group       string
	Bytes       int64         // since First
	Recent      int64         // bytes in the last Window
	Waited      time.Duration // by all of its requests together, since First
	Waiting     int           // requests that wait now
	Limit       float64       // its own, in bytes a second, as of its last request; 0: none
	First, Last time.Time     // requests
}

// Snapshot says who reads the disk, and who waits for it.
func (b *Budget) Snapshot() Snapshot {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.sweep(now)
	s := Snapshot{Limit: b.node.rate, Reduced: b.reduced(), Recent: b.recent.sum(now)}
	for _, a := range b.accounts {
		u := Usage{
			Group: a.name, Bytes: a.bytes, Recent: a.recent.sum(now), Waited: a.waited, Waiting: len(a.waiters), Limit: a.limit.rate, First: a.first, Last: a.last,
		}
		for _, t := range a.waiters {
			u.Waited += now.Sub(t.since)
		}
		s.Groups = append(s.Groups, u)
	}
	slices.SortFunc(s.Groups, func(x, y Usage) int { return strings.Compare(x.Group, y.Group) })
	return s
}
