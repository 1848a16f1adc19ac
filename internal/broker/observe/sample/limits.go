package sample

import (
	"cmp"
	"slices"
	"time"
)

// Slowed is a topic, group or user whose requests one limit has delayed in one shard. The counters are since the node began to slow it; an
// entry is dropped when nothing was delayed for Recent.
type Slowed struct {
	Kind  string // topic, group or user
	Name  string
	Limit string // limit.messages, limit.bytes, degradation or DiskLimit
	Reads bool   // readers are slowed, not senders
	Shard string // for DiskLimit: the node
	Share int64  // messages or bytes a second that the limit allows in this shard, rounded up

	SharePerHour float64 // messages; 0 unless whole messages a second are too coarse

	Since, Last time.Time // the first and the latest delay, without a pause of 10 s between them

	Delayed int64         // sends that have waited, or times that a reader was blocked
	Refused int64         // sends
	Dropped int64         // one-way sends that were refused, which their senders do not learn
	Waited  time.Duration // the sum over sends; for readers, the time during which they were blocked
}

// DiskLimit is the Limit of a group that waits for a node's budget of disk reads.
const DiskLimit = "disk"

// Degradation is how far a node has reduced its other work to keep sends fast.
type Degradation struct {
	Step   int // 0 to 4
	Pinned bool
	Since  time.Time     // of the step; zero if it has never changed
	Wait   time.Duration // the mean that sends have lately waited for their commit
	Pace   int64         // at steps 3 and 4: bytes a second for each paced topic in a shard, where a message counts 1 KiB more than its body
}

// Breaker is a group's breaker in one shard.
type Breaker struct {
	Group string `json:"group"`
	Shard string `json:"shard"`
	State string `json:"state" enum:"closed,failing,open,probing" doc:"failing: most first deliveries fail, but delivery goes on. open: delivery is held. probing: a few messages may pass."`

	Since     time.Time `json:"since,omitzero" doc:"When it has tripped."`
	Failed    int64     `json:"failed,omitempty" doc:"First deliveries that had failed then, within 30 s."`
	Delivered int64     `json:"delivered,omitempty" doc:"First deliveries in that time."`
	Probes    int       `json:"probes,omitempty" doc:"Probes that have failed since."`
	NextProbe time.Time `json:"next_probe,omitzero"`
}

// The states of a Breaker.
const (
	BreakerClosed  = "closed"
	BreakerFailing = "failing"
	BreakerOpen    = "open"
	BreakerProbing = "probing"
)

// BreakersOf returns a group's breakers that have tripped.
func (s *Sample) BreakersOf(group string) []Breaker {
	from, _ := slices.BinarySearchFunc(s.Breakers, group, func(b Breaker, group string) int { return cmp.Compare(b.Group, group) })
	to := from
	for to < len(s.Breakers) && s.Breakers[to].Group == group {
		to++
	}
	return s.Breakers[from:to]
}

// Slowing extends Slowed with values that are derived from the previous sample.
type Slowing struct {
	Slowed
	Ongoing     bool    // it was delayed since the sample before, or within slowedPause
	RefusedRate float64 // sends a second, one-way sends included
}

// slowedPause is the time without a delay that ends a period of slowing.
const slowedPause = 10 * time.Second

// setSlowed collects the topics, groups and users that the leaders delay or block.
func (s *Sample) setSlowed(before *Sample) {
	type key struct {
		kind, name, limit, shard string
		reads                    bool
	}
	keyOf := func(x *Slowed) key { return key{x.Kind, x.Name, x.Limit, x.Shard, x.Reads} }
	earlier := make(map[key]Slowed, len(before.Slowed))
	for _, x := range before.Slowed {
		earlier[keyOf(&x.Slowed)] = x.Slowed
	}
	nodes := map[string]bool{}
	for i := range s.Replicas {
		r := &s.Replicas[i]
		if !r.Leads {
			continue
		}
		s.Breakers = append(s.Breakers, r.Breakers...)
		all := slices.Clip(r.Slowed)
		if !nodes[r.Node] {
			nodes[r.Node] = true
			for _, x := range r.DiskDelays {
				x.Shard = r.Node
				all = append(all, x)
			}
		}
		for _, x := range all {
			was, known := earlier[keyOf(&x)]
			next := Slowing{Slowed: x, Ongoing: s.At.Sub(x.Last) < slowedPause || known && x.Last.After(was.Last)}
			if known { // otherwise the counters may be of any age
				next.RefusedRate = Rate(x.Refused+x.Dropped, was.Refused+was.Dropped, s.At.Sub(before.At))
			}
			s.Slowed = append(s.Slowed, next)
		}
	}
	slices.SortFunc(s.Breakers, func(a, b Breaker) int { return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Shard, b.Shard)) })
}
