package coordinator

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// Bounds of all groups together.
const (
	maxMembers = 100_000
	maxBytes   = 1 << 30 // of the members' metadata and assignments
)

// Backend is what a coordinator needs of the cluster. Its methods may block. Topics have Kafka's names.
type Backend interface {
	// Load returns the stored members by group.
	Load() map[string][]Stored
	// Save replaces the stored members of a group.
	Save(ctx context.Context, group string, members []Stored) error
	// Epoch returns the stored epoch of a group. It is 0 unless the group's latest members have used the consumer protocol.
	Epoch(group string) int32
	// Update stores the epoch of a group, and changes some of its stored members.
	Update(ctx context.Context, group string, epoch int32, changed []Stored, removed []string) error
	// Begin is called before an empty group gets a member, so nobody has a position in any partition.
	Begin(ctx context.Context, group string, first *Client)
	// Attach makes a member known to the shards. evict removes all members of its group.
	Attach(group, memberID string, c *Client, evict func()) Presence
	// Subscribed returns the topics in the metadata of a member of the classic protocol.
	Subscribed(protocolType string, metadata []byte) []string
	// Match returns the topics whose names match a pattern.
	Match(pattern *regexp.Regexp) []string
	// MayConsume reports whether a client may read a topic in a group.
	MayConsume(group string, c *Client, topic string) bool
	// Topic returns no partitions if the topic does not exist. With an error, the newest partitions are missing.
	Topic(ctx context.Context, reader *Client, name string) (Topic, error)
	// Shards returns where topics are now. It leaves out the topics that do not exist.
	Shards(topics []string) TopicShards
	// Watch returns a function that reports whether Match, Topic or Shards may have another result than at the time of this call.
	Watch() (changed func() bool)
	// Paused reports whether an operator has paused the delivery to a group.
	Paused(group string) bool
	// KeepPositions is called before a pause takes the partitions from some members, so that they go on where they have stood.
	KeepPositions(ctx context.Context, group string, members []Reader)
}

// Presence is a member's registration at the shards.
type Presence interface {
	// Announce admits the member with its topics, and renews its registration.
	Announce(ctx context.Context, topics []string) error
	Close()
}

// Coordinator manages the consumer groups during one term of the control shard's leader. It is safe for concurrent use. Its errors are
// Kafka error codes, or errors of the backend.
type Coordinator struct {
	backend Backend
	log     *slog.Logger
	life    context.Context
	end     context.CancelFunc
	tasks   panics.Tasks // timers that run, and calls to the presences

	members, offers, bytes, rebalances atomic.Int64

	mu     sync.Mutex // guards groups, and the start of tasks
	groups map[string]*group
}

// New loads the stored groups. The coordinator has to be closed.
func New(ctx context.Context, b Backend, log *slog.Logger) *Coordinator {
	c := &Coordinator{backend: b, log: log, groups: map[string]*group{}}
	c.life, c.end = context.WithCancel(ctx)
	for name, stored := range b.Load() {
		g := c.lock(name)
		g.restore(stored)
		g.unlock()
	}
	return c
}

// Close ends all waits. The stored groups stay.
func (c *Coordinator) Close() {
	c.mu.Lock()
	c.end()
	groups := slices.Collect(maps.Values(c.groups))
	c.mu.Unlock()
	c.tasks.Wait()
	for _, g := range groups {
		g.mu.Lock()
		g.deadline.stop()
		for id := range g.offers {
			g.dropOffer(id)
		}
		for _, m := range g.members {
			m.session.stop()
			m.revocation.stop()
		}
		members := slices.Collect(maps.Values(g.members))
		g.mu.Unlock()
		for _, m := range members {
			m.presence.Close()
		}
	}
}

// spawn runs a function in the background. It returns false if the coordinator is closed.
func (c *Coordinator) spawn(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.life.Err() != nil {
		return false
	}
	c.tasks.Go(c.log, f)
	return true
}

// lock returns a group with its lock held. A group without members and offered IDs exists only while it is locked.
func (c *Coordinator) lock(name string) *group {
	for {
		c.mu.Lock()
		g := c.groups[name]
		if g == nil {
			g = &group{c: c, name: name, state: Empty, members: map[string]*member{}, instances: map[string]*member{}, offers: map[string]*timer{}}
			c.groups[name] = g
		}
		c.mu.Unlock()
		g.mu.Lock()
		if !g.dropped {
			return g
		}
		g.mu.Unlock()
	}
}

func (g *group) unlock() {
	if len(g.members)+len(g.offers) == 0 && !g.dropped {
		g.c.mu.Lock()
		delete(g.c.groups, g.name)
		g.c.mu.Unlock()
		g.dropped = true
	}
	g.mu.Unlock()
}

// Description is a snapshot of a group's state and members.
type Description struct {
	State                  State
	ProtocolType, Protocol string
	Members                []Stored // in the classic protocol, with metadata and assignments only in a stable group
	Targets                *Targets // nil unless the group's latest members have used the consumer protocol
}

// Describe returns a snapshot of a group.
func (c *Coordinator) Describe(name string) Description {
	g := c.lock(name)
	defer g.unlock()
	d := Description{State: g.state, ProtocolType: g.protocolType, Members: g.snapshot()}
	if g.isConsumerGroup() {
		g.describeConsumers(&d)
		return d
	}
	if g.state == Stable {
		d.Protocol = g.protocol
		return d
	}
	for i := range d.Members {
		d.Members[i].Protocols, d.Members[i].Assignment = nil, nil
	}
	return d
}

// Stats contains the counters of a coordinator.
type Stats struct{ Members, Rebalances int64 }

// Stats returns the current counters.
func (c *Coordinator) Stats() Stats { return Stats{c.members.Load(), c.rebalances.Load()} }

// Ref names a member in a generation.
type Ref struct {
	Group, MemberID, InstanceID string
	Generation                  int32 // or the member's epoch, in the consumer protocol
	// Partitions are those of a commit. Without them, the consumer protocol accepts only the member's current epoch.
	Partitions iter.Seq[Partition]
	// NoEpochs says that the version of a commit is older than the consumer protocol.
	NoEpochs bool
	// Transactional says that a commit is part of a transaction, whose producer may not know the member.
	Transactional bool
}

// Heartbeat keeps a member in its group.
func (c *Coordinator) Heartbeat(r Ref) error {
	g := c.lock(r.Group)
	defer g.unlock()
	m, err := g.current(r)
	if err != nil {
		return err
	}
	g.touch(m)
	g.followPause()
	if g.state == PreparingRebalance {
		return code.RebalanceInProgress
	}
	return nil
}

// Leave removes a member. A static one may be named by its instance ID alone.
func (c *Coordinator) Leave(r Ref) error {
	var left *member
	defer func() { left.awaitDetach() }()
	g := c.lock(r.Group)
	defer g.unlock()
	if g.dropOffer(r.MemberID) {
		return nil
	}
	if m := g.instances[r.InstanceID]; m != nil && r.MemberID == "" {
		r.MemberID = m.ID
	}
	m, err := g.find(r)
	if err == nil {
		g.remove(m, code.UnknownMemberID)
		g.afterRemoval("a member has left")
		left = m
	}
	return err
}

// Commit calls store if an offset commit is valid: it comes from a member of the current generation, or from outside a group that has no
// members. No member gets a new assignment until store has returned. The context of store ends with the term and with the member's next
// commit, so that a delayed commit does not overwrite a later one.
func (c *Coordinator) Commit(ctx context.Context, r Ref, store func(ctx context.Context, byMember bool)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	g := c.lock(r.Group)
	if r.Generation < 0 && (len(g.members) == 0 || r.Transactional && r.MemberID+r.InstanceID == "") {
		g.unlock()
		store(ctx, false)
		return nil
	}
	m, err := g.committer(r)
	if err != nil {
		g.unlock()
		return err
	}
	g.touch(m)
	if m.cancelCommit != nil {
		m.cancelCommit()
	}
	m.cancelCommit = cancel
	g.commits.RLock()
	defer g.commits.RUnlock()
	g.unlock()
	store(ctx, true)
	return nil
}

// committer returns the member whose commit is valid.
func (g *group) committer(r Ref) (*member, error) {
	if g.consumers == nil {
		m, err := g.current(r)
		if err == nil && g.state == CompletingRebalance && !r.Transactional {
			err = code.RebalanceInProgress
		}
		return m, err
	}
	switch m := g.members[r.MemberID]; {
	case m == nil:
		return nil, code.UnknownMemberID
	case r.NoEpochs:
		return nil, code.UnsupportedVersion
	case !m.Consumer.mayCommit(r):
		return nil, code.StaleMemberEpoch
	default:
		return m, g.checkShards(m)
	}
}
