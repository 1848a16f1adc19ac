package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// These epochs of a heartbeat have a meaning of their own.
const (
	JoinEpoch  = 0
	LeaveEpoch = -1
	AwayEpoch  = -2 // a static member stops, and its partitions wait for its successor
)

// maxHeartbeatInterval is the default of the classic protocol, and less than Kafka's 5 s: an evicted member reads its partitions until its
// next heartbeat, while a new member may have them already. A short session has shorter intervals.
const maxHeartbeatInterval = 3 * time.Second

// Consumer is the state of a member of the consumer protocol. It is replaced, and never changed. Part of the on-disk format.
type Consumer struct {
	Subscription
	Assignor      string `json:"assignor,omitempty"`
	Rack          string `json:"rack,omitempty"`
	Epoch         int32  `json:"epoch"`
	PreviousEpoch int32  `json:"previous_epoch"`
	Assigned      Grants `json:"assigned,omitempty"`
	Revoking      Grants `json:"revoking,omitempty"` // the member was told to give them up, and has not confirmed that yet
}

// size estimates the memory in bytes. A partition is also in a target and in the group's owners.
func (c *Consumer) size() int {
	const partitionBytes = 128
	if c == nil {
		return 0
	}
	return c.Subscription.size() + len(c.Rack) + partitionBytes*(len(c.Assigned)+len(c.Revoking))
}

// Owned lists the partitions that the member may be reading, by topic and index.
func (c *Consumer) Owned() []Partition {
	owned := append(c.Assigned.Sorted(), c.Revoking.Sorted()...)
	slices.SortFunc(owned, comparePartitions)
	return owned
}

// BeatRequest is a heartbeat of the consumer protocol. An empty text, a nil list or pattern, and a negative timeout mean "as before".
type BeatRequest struct {
	Group, MemberID, InstanceID      string
	Epoch                            int32
	Client                           Client
	SessionTimeout, RebalanceTimeout time.Duration
	Rack, Assignor                   string
	Topics                           []string // sorted, and each once
	Pattern                          *string
	Owned                            []Partition
}

// complete reports whether a request repeats everything, as clients do after an error.
func (r *BeatRequest) complete() bool {
	return r.Epoch == JoinEpoch || r.RebalanceTimeout >= 0 && (r.Topics != nil || r.Pattern != nil) && r.Owned != nil
}

func (r *BeatRequest) subscription(before Subscription) Subscription {
	if r.Topics != nil {
		before.Topics = r.Topics
	}
	if r.Pattern != nil {
		before.Pattern = *r.Pattern
	}
	return before
}

// Beat is the answer to a heartbeat of the consumer protocol.
type Beat struct {
	Epoch      int32
	Interval   time.Duration
	Assignment []Partition // by topic and index; nil if the member knows it
}

func refuse(c code.Code, format string, args ...any) error { return c.Explainf(format, args...) }

var errFull = refuse(code.GroupMaxSizeReached, "all groups together may have %d members and %d bytes of memory", maxMembers, maxBytes)

// Beat lets a member of the consumer protocol join, stay or leave. What the answer says is stored.
func (c *Coordinator) Beat(ctx context.Context, r *BeatRequest) (Beat, error) {
	if r.Assignor != "" && assignors[r.Assignor] == nil {
		return Beat{}, refuse(code.UnsupportedAssignor, "there is no assignor %.100q: use %s or %s", r.Assignor, UniformAssignor, RangeAssignor)
	}
	a, err := c.admitConsumer(ctx, r)
	if err != nil {
		return Beat{}, err
	}
	defer a.close()
	var left *member
	defer func() { left.awaitDetach() }()
	g := c.lock(r.Group)
	defer g.unlock()
	m, err := g.findConsumer(r)
	switch {
	case err != nil:
		return Beat{}, err
	case r.Epoch < JoinEpoch:
		if r.Epoch == LeaveEpoch {
			left = m
		}
		return Beat{Epoch: r.Epoch}, g.depart(m, r.Epoch)
	case a != nil && a.known != m, a == nil && (m == nil || m.ID != r.MemberID): // the member has come or gone meanwhile
		return Beat{}, code.CoordinatorLoadInProgress
	}
	m, outdated, err := g.applyBeat(m, r, a)
	if err != nil {
		return Beat{}, err
	}
	return g.answerBeat(m, r, outdated)
}

// findConsumer returns the member that a heartbeat continues or replaces, or nil for a new member.
func (g *group) findConsumer(r *BeatRequest) (*member, error) {
	m, static := g.members[r.MemberID], g.instances[r.InstanceID]
	switch {
	case g.c.life.Err() != nil:
		return nil, code.NotCoordinator
	case r.Epoch == AwayEpoch && r.InstanceID == "" && (m == nil || m.InstanceID == ""): // the static members of franz-go 1.22.3 do not name their instance here
		return nil, refuse(code.InvalidRequest, "only a static member can leave with the epoch %d", AwayEpoch)
	case g.consumers == nil && len(g.members) > 0:
		return nil, refuse(code.GroupIDNotFound, "the group has members of the classic protocol: stop them all before you set group.protocol=consumer")
	case r.Epoch == JoinEpoch && m != nil && r.InstanceID != "" && m != static:
		return nil, refuse(code.InvalidRequest, "member %s cannot change its instance ID", m.ID)
	case r.Epoch == JoinEpoch && m == nil && static != nil && static.Consumer.Epoch != AwayEpoch:
		return nil, refuse(code.UnreleasedInstanceID, "the instance ID %s belongs to member %s, which has not left", r.InstanceID, static.ID)
	case r.Epoch == JoinEpoch:
		return cmp.Or(m, static), nil
	case g.consumers == nil && g.c.backend.Epoch(g.name) == 0:
		return nil, refuse(code.GroupIDNotFound, "no member has joined the group with the consumer protocol")
	case static != nil && static != m:
		return nil, refuse(code.FencedInstanceID, "the instance ID %s belongs to member %s now", r.InstanceID, static.ID)
	case m == nil, r.InstanceID != "" && static == nil:
		return nil, refuse(code.UnknownMemberID, "%s is not a member of the group", r.MemberID)
	case r.Epoch > JoinEpoch && !m.Consumer.accepts(r):
		return nil, refuse(code.FencedMemberEpoch, "the member's epoch is %d, not %d: give up all partitions, and join again", m.Consumer.Epoch, r.Epoch)
	}
	return m, nil
}

// accepts reports whether a heartbeat has the member's epoch, or comes from a member that has only missed the last answer.
func (c *Consumer) accepts(r *BeatRequest) bool {
	return r.Epoch == c.Epoch ||
		r.Epoch == c.PreviousEpoch && r.Owned != nil && !slices.ContainsFunc(r.Owned, func(p Partition) bool { return !c.Assigned.has(p) })
}

// admitted is a new member or a changed subscription that the shards have admitted.
type admitted struct {
	known        *member // as findConsumer has returned it before
	subscription Subscription
	interest     interest
	presence     Presence // of a new member, until the group takes it
}

func (a *admitted) close() {
	if a != nil && a.presence != nil {
		a.presence.Close()
	}
}

// admitConsumer returns nil if a heartbeat brings nothing that the shards have to admit. It holds no lock while it waits for the shards.
func (c *Coordinator) admitConsumer(ctx context.Context, r *BeatRequest) (*admitted, error) {
	if r.Epoch < JoinEpoch || r.Epoch > JoinEpoch && r.Topics == nil && r.Pattern == nil {
		return nil, nil
	}
	said := Member{ID: r.MemberID, Client: r.Client}
	var before Subscription
	var p Presence
	g := c.lock(r.Group)
	m, err := g.findConsumer(r)
	if m != nil {
		before = m.Consumer.Subscription
	}
	if m != nil && m.ID == r.MemberID {
		said.Client, p = m.Client, m.presence
	}
	g.unlock()
	a := &admitted{known: m, subscription: r.subscription(before)}
	if err != nil || p != nil && a.subscription.equal(before) {
		return nil, err
	}
	said.Consumer = &Consumer{Subscription: a.subscription}
	if a.interest, err = c.interestOf(r.Group, &said, matches{}); err != nil {
		return nil, err
	}
	if p == nil {
		p = c.attach(r.Group, &said)
		a.presence = p
	}
	if err := p.Announce(ctx, a.interest.topics); err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// applyBeat adds or changes a member as its heartbeat says, and reports whether that outdates the targets. old and a may be nil.
func (g *group) applyBeat(old *member, r *BeatRequest, a *admitted) (m *member, outdated bool, _ error) {
	next := Member{InstanceID: r.InstanceID, Consumer: new(Consumer)}
	if old != nil {
		next = old.Member
	}
	before, oldSize := next.Consumer, next.size()
	timeout := next.RebalanceTimeout
	if r.RebalanceTimeout >= 0 {
		timeout = r.RebalanceTimeout
	}
	rack, assignor := cmp.Or(r.Rack, before.Rack), cmp.Or(r.Assignor, before.Assignor)
	if a == nil && timeout == next.RebalanceTimeout && rack == before.Rack && assignor == before.Assignor {
		return old, false, nil
	}
	next.RebalanceTimeout, next.Consumer = timeout, new(*before)
	next.Consumer.Rack, next.Consumer.Assignor = rack, assignor
	isNew := a != nil && a.presence != nil
	if a != nil {
		next.Consumer.Subscription = a.subscription
	}
	if isNew {
		next.ID, next.Client, next.SessionTimeout, next.Shards = r.MemberID, r.Client, r.SessionTimeout, g.c.backend.Shards(a.interest.topics)
		next.Consumer.Epoch = JoinEpoch
	}
	if old == nil && g.c.members.Load() >= maxMembers || g.c.bytes.Load()+next.size()-oldSize > maxBytes {
		return nil, false, errFull
	}
	if g.consumers == nil {
		if err := g.beginConsumers(&r.Client); err != nil {
			return nil, false, err
		}
	}
	m = old
	if isNew {
		m, a.presence = g.replace(old, next, a.presence), nil
	} else {
		g.set(m, next)
	}
	outdated = assignor != before.Assignor && old != nil || !next.Consumer.Subscription.equal(before.Subscription)
	if old != nil {
		outdated = outdated || a != nil && !slices.Equal(a.interest.topics, old.topics)
		m.target = old.target
	}
	if a != nil {
		m.interest, m.announced, g.consumers.topicsChanged = a.interest, time.Now(), nil
	}
	return m, outdated, nil
}

// answerBeat moves a member towards its target.
func (g *group) answerBeat(m *member, r *BeatRequest, outdated bool) (Beat, error) {
	g.updateTargets(outdated)
	g.touch(m)
	if err := g.checkShards(m); err != nil {
		return Beat{}, err
	}
	changed, err := g.reconcile(m, r.Owned)
	if err = cmp.Or(err, g.save()); err != nil {
		return Beat{}, err
	}
	const beatsInSession = 4
	b := Beat{Epoch: m.Consumer.Epoch, Interval: min(maxHeartbeatInterval, m.SessionTimeout/beatsInSession)}
	if changed || r.complete() {
		b.Assignment = append([]Partition{}, m.Consumer.Assigned.Sorted()...)
	}
	return b, nil
}

// depart removes a member, or keeps the partitions of a static member until its session expires.
func (g *group) depart(m *member, epoch int32) error {
	if epoch == LeaveEpoch {
		g.remove(m, code.UnknownMemberID)
		g.afterRemoval("a member has left")
		return nil
	}
	next := m.Member
	next.Consumer = new(*m.Consumer)
	next.Consumer.Epoch, next.Consumer.PreviousEpoch, next.Consumer.Revoking = AwayEpoch, AwayEpoch, nil
	m.revocation.stop()
	g.set(m, next)
	return g.save()
}

// CheckFetch fails unless a request for a group's offsets comes from a member in its current epoch. Only the consumer protocol has that
// check. A request with neither a member ID nor an epoch, as from a tool, needs no call.
func (c *Coordinator) CheckFetch(r Ref) error {
	g := c.lock(r.Group)
	defer g.unlock()
	switch m := g.members[r.MemberID]; {
	case !g.isConsumerGroup():
		return nil
	case m == nil:
		return code.UnknownMemberID
	case r.Generation != m.Consumer.Epoch:
		return code.StaleMemberEpoch
	}
	return nil
}

// mayCommit reports whether a commit has the member's epoch, or an earlier epoch since which the member has had all partitions of the commit.
func (c *Consumer) mayCommit(r Ref) bool {
	switch {
	case r.Generation <= JoinEpoch || r.Generation > c.Epoch:
		return false
	case r.Generation == c.Epoch:
		return true
	case r.Partitions == nil:
		return false
	}
	for p := range r.Partitions {
		if since := cmp.Or(c.Assigned[p], c.Revoking[p]); since == 0 || since > r.Generation {
			return false
		}
	}
	return true
}
