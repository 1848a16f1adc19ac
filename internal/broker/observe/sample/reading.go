package sample

import (
	"slices"
	"strings"
	"time"
)

// Recent is for how long an event, such as a step of the clock, stays in the readings.
const Recent = 15 * time.Minute

// Reading is the measurements that one replica reports for its shard. Only the leader's reading has topics and groups.
type Reading struct {
	At time.Time
	Replica
	Topics []Topic
	Groups []Group
	// Bindings has only their dead letters. The rest is in [Node.Bindings].
	Bindings []Binding
	// MemberLags is for the metrics of the shard's own node, and is not sent to other nodes.
	MemberLags []MemberLag `json:"-"`

	Producers map[string][]string // the authenticated users of each producer group

	ProducerGroups []ProducerGroup
}

// Replica is the health of a shard on one node.
type Replica struct {
	Node, Shard string
	Leads       bool
	Failure     string // why the replica is closed; it has no other figures then

	DiskSize, DiskFree int64   // bytes; 0 if not known
	DiskUse            float64 // 0 to 1
	DiskFull           string  // why the disk takes no messages; empty while it does
	LogBytes           int64
	Applied            int64         // position in the log
	Behind             int64         // bytes that the leader had applied a sample ago, and this replica has not yet
	Sync               time.Duration // the minimum duration of the slowest 1 % of syncs since the last reading
	Hangs              string        // describes a disk that does not respond; empty while the disk responds
	DamagedBytes       int64         // of the log, that no replica has
	RepairingBytes     int64         // of the log, that wait for another replica
	Repaired           Repair        // the last one, if it is Recent
	Unreadable         int64         // records and commands
	ClockStep          time.Duration // the largest recent one; negative: backwards
	Removing           time.Duration // since the shard's removal began; 0 if the shard stays
	Resizing           time.Duration // since the oldest resize of a topic began; only the control shard has any
	ResizedTopic       string

	Archive  Archive
	Retained Retained // of the node
	Holding  Holding  // only of a leader

	Timers, Transactions         int64
	TimerOverdue, TransactionAge time.Duration
	TransactionGroup             string // the producer group of the oldest
	Branches                     int64  // of XA
	BranchAge                    time.Duration
	KafkaTransactions            KafkaTransactions

	InRate, OutRate, InByteRate, OutByteRate float64
	RefusedRate                              float64 // of sends
	Refusal                                  string  // of the last one
	Denial                                   string  // the latest client of a user that was refused within the last minute, with the reason

	Slowed      []Slowed    // by kind, name, Reads and limit; only of a leader
	Breakers    []Breaker   // those that have tripped, by group; only of a leader
	DiskDelays  []Slowed    // of the node, by group
	Degradation Degradation // of the node
	HeldBytes   int64       // of the sends that wait for a limit, on the node
}

// Topic is the size and the input rate of a topic.
type Topic struct {
	Name    string
	Type    string // its attribute message.type
	Queues  int
	Stored  int64 // messages, now
	In      int64 // messages, ever
	InBytes int64 // since the process began
	Fetched int64 // messages read without a group, since the process began

	InRate, InByteRate, OutRate float64

	Size         Size // of the messages in the log
	ArchiveBytes int64
	Warnings     SendWarnings
}

// Group is the consumption progress of a consumer group. Its lag is the sum over the subscriptions that are not dropped.
type Group struct {
	Name          string
	Deleted       bool // only its offsets are left; a Sample has no such group
	Kafka         bool `json:",omitempty"` // its consumers are Kafka's, so its rates are those of its commits in the last minute
	Members       int
	Lag, InFlight int64
	LagAge        time.Duration
	Retries       int64 // messages that ever came into its retry topics

	OutRate, DoneRate, RetryRate float64

	DeadLetters int64 // stored, and neither sent again nor dismissed
	Died        int64 // dead letters, ever
	LastDead    *DeadLetter
	Jump        *Jump
	Conflicts   []string // how the members differ
	Topics      []Subscription
}

// IsUnused reports whether a shard has no data about a group except its name.
func (g Group) IsUnused() bool {
	return g.Members+len(g.Topics)+len(g.Conflicts) == 0 && g.Retries+g.Died+g.DeadLetters == 0 && g.Jump == nil
}

// Subscription is the consumption progress of a group in one topic.
type Subscription struct {
	Topic     string
	Committed bool // the group has offsets there
	Dropped   bool // the group does not go by these offsets: its members subscribe other topics, or broadcast

	Lag      int64 // messages that are not acknowledged
	InFlight int64 // the part of Lag that was delivered
	Popped   int64 // the popped, unacknowledged messages before the group's offsets
	Lost     int64 // deleted or lost before the group consumed them, ever
	Done     int64 // acknowledged or passed over, ever

	LagAge, ReadyAge time.Duration // of the oldest message that is not acknowledged, and not delivered

	Out, OutBytes int64 // delivered since the process began
	OutByCommits  int64 `json:"-"` // the part of Out that Kafka's consumers have committed; their reads are in Topic.Fetched
	OutRate       float64
}

// MemberLag is what a connected broadcast member has not consumed of a topic.
type MemberLag struct {
	Group, Topic, Member string
	Lag                  int64
}

// DeadLetter is the newest of a group's new dead letters.
type DeadLetter struct {
	Stored                          int64 // ms since 1970
	Age                             time.Duration
	Burst                           int64 // how many came within Recent before it, itself included
	Topic, Reason, Attempts, Client string
}

// Jump is the largest recent move of a group's offset that was neither consumption nor an administrator's reset.
type Jump struct {
	Topic    string
	Messages int64
	Cause    string
}

func (t Topic) name() string        { return t.Name }
func (g Group) name() string        { return g.Name }
func (s Subscription) name() string { return s.Topic }

type named interface{ name() string }

// find looks a name up in a sorted list; nil if it is not there.
func find[T named](list []T, name string) *T {
	i, ok := slices.BinarySearchFunc(list, name, func(x T, name string) int { return strings.Compare(x.name(), name) })
	if !ok {
		return nil
	}
	return &list[i]
}

// Topic finds a topic; nil if there is none.
func (r *Reading) Topic(name string) *Topic { return find(r.Topics, name) }

// Group finds a group; nil if there is none.
func (r *Reading) Group(name string) *Group { return find(r.Groups, name) }

// pairs calls f with each element of a sorted list and the element of the same name in others, or the zero value if there is none.
func pairs[T named](list, others []T, f func(x, other *T)) {
	var none T
	for i := range list {
		name := list[i].name()
		for len(others) > 0 && others[0].name() < name {
			others = others[1:]
		}
		if len(others) > 0 && others[0].name() == name {
			f(&list[i], &others[0])
		} else {
			f(&list[i], &none)
		}
	}
}

// Rate is how fast a counter grew; 0 if it began anew.
func Rate(now, before int64, over time.Duration) float64 {
	if now <= before || over <= 0 {
		return 0
	}
	return float64(now-before) / over.Seconds()
}

// SetRates sets the rates of topics and groups from an earlier reading of the same leader.
func (r *Reading) SetRates(before *Reading) {
	over := r.At.Sub(before.At)
	r.setProducerRates(before, over)
	pairs(r.Topics, before.Topics, func(t, was *Topic) {
		t.InRate, t.InByteRate = Rate(t.In, was.In, over), Rate(t.InBytes, was.InBytes, over)
		t.OutRate = Rate(t.Fetched, was.Fetched, over)
	})
	pairs(r.Groups, before.Groups, func(g, was *Group) {
		g.RetryRate = Rate(g.Retries, was.Retries, over)
		pairs(g.Topics, was.Topics, func(s, was *Subscription) {
			if g.Kafka { // OutRate is set already
				g.DoneRate += s.OutRate
			} else {
				s.OutRate = Rate(s.Out, was.Out, over)
				if was.Committed && !s.Dropped {
					g.DoneRate += Rate(s.Done, was.Done, over)
				}
			}
			if s.OutRate == 0 {
				return
			}
			g.OutRate += s.OutRate
			if t := r.Topic(s.Topic); t != nil {
				t.OutRate += Rate(s.Out-s.OutByCommits, was.Out-was.OutByCommits, over)
			}
		})
	})
}

// KafkaTransactions describes the open transactions of Kafka's producers that have messages in a shard.
type KafkaTransactions struct {
	Open   int64
	Age    time.Duration // of the oldest message in them
	Oldest string        // the transactional ID of that message
}
