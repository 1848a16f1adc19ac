package sample

import (
	"cmp"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/usage"
)

// Sample is the merged measurements of the whole cluster at one moment.
type Sample struct {
	At       time.Time
	Topics   []Topic
	Groups   []Group
	Bindings []Binding
	Replicas []Replica // by shard and node
	Totals   Totals
	Missing  []string          // shards whose leader did not answer: their part of each number is missing
	Down     map[string]string // nodes that did not answer, and why

	Usage        map[string]usage.Process // of the nodes that tell it
	Spools       map[string]Spool         // of the nodes that have used theirs
	Certificates map[string]time.Time     // when they end, by node
	Producers    map[string][]string      // the authenticated users of each producer group, sorted

	ProducerGroups []ProducerGroup
	Slowed         []Slowing  // in all shards
	Breakers       []Breaker  // that have tripped, by group
	Capacities     []Capacity // see [Fullest]

	Region   string // the active one
	Zones    []Zone
	Standby  []Standby
	Takeover Takeover
}

// Totals are sums over all shards.
type Totals struct {
	InRate, OutRate, InByteRate, OutByteRate                      float64
	Lag, DeadLetters, Timers, Transactions, Connections, LogBytes int64
	DiskUse                                                       float64 // of the fullest disk, 0 to 1
}

// Node is a node's response to a request for its readings.
type Node struct {
	Name        string
	Error       string // why it did not answer
	Connections int64  // of clients
	Usage       usage.Process
	Readings    []*Reading
	Spool       Spool
	Bindings    []Binding
	Capacities  []Capacity
	Standby     []Standby // in the shards that it leads

	CertificateExpires time.Time // zero without a certificate from a file
}

// Topic finds a topic; nil if there is none, or s is nil.
func (s *Sample) Topic(name string) *Topic {
	if s == nil {
		return nil
	}
	return find(s.Topics, name)
}

// Group finds a group; nil if there is none, or s is nil.
func (s *Sample) Group(name string) *Group {
	if s == nil {
		return nil
	}
	return find(s.Groups, name)
}

// Merge sums the nodes' readings of the named shards into a sample. The previous sample is used to find the replicas that are behind.
func Merge(at time.Time, shards []string, nodes []Node, before *Sample) *Sample {
	s := &Sample{At: at, Missing: slices.Sorted(slices.Values(shards)), Down: map[string]string{}, Certificates: map[string]time.Time{}}
	s.Spools, s.Usage = map[string]Spool{}, map[string]usage.Process{}
	reached := map[string]int64{}
	for _, r := range before.Replicas {
		reached[r.Shard] = max(reached[r.Shard], r.Applied)
	}
	for _, n := range nodes {
		if n.Error != "" {
			s.Down[n.Name] = n.Error
		}
		if !n.CertificateExpires.IsZero() {
			s.Certificates[n.Name] = n.CertificateExpires
		}
		if n.Spool != (Spool{}) {
			s.Spools[n.Name] = n.Spool
		}
		if n.Usage != (usage.Process{}) {
			s.Usage[n.Name] = n.Usage
		}
		s.Totals.Connections += n.Connections
		s.Standby, s.Capacities = append(s.Standby, n.Standby...), append(s.Capacities, n.Capacities...)
		s.Bindings = union(s.Bindings, n.Bindings, (*Binding).Add)
		for _, reading := range n.Readings {
			r := reading.Replica
			i := slices.Index(s.Missing, r.Shard)
			r.Node, r.Behind = n.Name, max(reached[r.Shard]-r.Applied, 0)
			if r.Leads = r.Leads && i >= 0; r.Leads { // while the lead moves, two may claim it
				s.Missing = slices.Delete(s.Missing, i, i+1)
				s.add(reading)
			}
			s.Replicas, s.Totals.DiskUse = append(s.Replicas, r), max(s.Totals.DiskUse, r.DiskUse)
		}
	}
	slices.SortFunc(s.Replicas, func(a, b Replica) int { return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Node, b.Node)) })
	if deleted := func(g Group) bool { return g.Deleted }; slices.ContainsFunc(s.Groups, deleted) {
		s.Groups = slices.DeleteFunc(slices.Clone(s.Groups), deleted)
	}
	s.setSlowed(before)
	s.Capacities = Fullest(s.Capacities)
	for i := range s.Groups {
		s.Totals.Lag += s.Groups[i].Lag
		s.Totals.DeadLetters += s.Groups[i].DeadLetters
	}
	return s
}

func (s *Sample) add(r *Reading) {
	s.Topics, s.Groups = union(s.Topics, r.Topics, (*Topic).add), union(s.Groups, r.Groups, (*Group).add)
	s.ProducerGroups = union(s.ProducerGroups, r.ProducerGroups, (*ProducerGroup).add)
	s.Bindings = union(s.Bindings, r.Bindings, (*Binding).Add)
	for group, users := range r.Producers {
		if s.Producers == nil {
			s.Producers = map[string][]string{}
		}
		all := slices.Concat(s.Producers[group], users)
		slices.Sort(all)
		s.Producers[group] = slices.Compact(all)
	}
	t := &s.Totals
	t.InRate += r.InRate
	t.OutRate += r.OutRate
	t.InByteRate += r.InByteRate
	t.OutByteRate += r.OutByteRate
	t.Timers += r.Timers
	t.Transactions += r.Transactions
	t.LogBytes += r.LogBytes
}

// union merges two sorted lists, and changes neither.
func union[T named](a, b []T, add func(sum, x *T)) []T {
	if len(a) == 0 {
		return b
	}
	all := make([]T, 0, max(len(a), len(b)))
	for len(a) > 0 && len(b) > 0 {
		switch cmp.Compare(a[0].name(), b[0].name()) {
		case -1:
			all, a = append(all, a[0]), a[1:]
		case 1:
			all, b = append(all, b[0]), b[1:]
		default:
			all = append(all, a[0])
			add(&all[len(all)-1], &b[0])
			a, b = a[1:], b[1:]
		}
	}
	return append(append(all, a...), b...)
}

func (t *Topic) add(o *Topic) {
	t.Queues += o.Queues
	t.Stored += o.Stored
	t.In += o.In
	t.InBytes += o.InBytes
	t.Fetched += o.Fetched
	t.Size.Add(o.Size)
	t.ArchiveBytes += o.ArchiveBytes
	t.Warnings.Add(o.Warnings)
	t.InRate += o.InRate
	t.InByteRate += o.InByteRate
	t.OutRate += o.OutRate
}

func (g *Group) add(o *Group) {
	g.Members = max(g.Members, o.Members) // a member connects to every shard
	g.Deleted, g.LagAge = g.Deleted && o.Deleted, max(g.LagAge, o.LagAge)
	g.Kafka = g.Kafka || o.Kafka
	g.Lag += o.Lag
	g.InFlight += o.InFlight
	g.Retries += o.Retries
	g.OutRate += o.OutRate
	g.DoneRate += o.DoneRate
	g.RetryRate += o.RetryRate
	g.DeadLetters += o.DeadLetters
	g.Died += o.Died
	g.LastDead = newer(g.LastDead, o.LastDead)
	g.Jump = mergeJumps(g.Jump, o.Jump)
	if len(o.Conflicts) > len(g.Conflicts) {
		g.Conflicts = o.Conflicts
	}
	g.Topics = union(g.Topics, o.Topics, (*Subscription).Add)
}

func newer(a, b *DeadLetter) *DeadLetter {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if a.Stored < b.Stored {
		a, b = b, a
	}
	both := *a
	if a.Stored-b.Stored < Recent.Milliseconds() {
		both.Burst += b.Burst
	}
	return &both
}

// Add adds the numbers of another subscription; of two ages it keeps the greater.
func (s *Subscription) Add(o *Subscription) {
	s.Committed, s.Dropped = s.Committed || o.Committed, s.Dropped && o.Dropped
	s.LagAge, s.ReadyAge = max(s.LagAge, o.LagAge), max(s.ReadyAge, o.ReadyAge)
	s.Lag += o.Lag
	s.InFlight += o.InFlight
	s.Popped += o.Popped
	s.Lost += o.Lost
	s.Done += o.Done
	s.Out += o.Out
	s.OutBytes += o.OutBytes
	s.OutByCommits += o.OutByCommits
	s.OutRate += o.OutRate
}

// mergeJumps adds up the jumps of two shards if they have one cause, and otherwise returns the larger one.
func mergeJumps(a, b *Jump) *Jump {
	switch {
	case a == nil || b == nil:
		return cmp.Or(a, b)
	case a.Topic == b.Topic && a.Cause == b.Cause:
		return &Jump{Topic: a.Topic, Messages: a.Messages + b.Messages, Cause: a.Cause}
	case b.Messages > a.Messages:
		return b
	}
	return a
}
