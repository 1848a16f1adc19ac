package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const (
	minSessionTimeout, maxSessionTimeout = time.Second, 30 * time.Minute

	maxProtocols = 64
	maxIDPrefix  = 100 // bytes of the client's ID in that of a member
)

var errConsumerMembers = refuse(code.InconsistentGroupProtocol, "the group has members with group.protocol=consumer: stop them all, or use that protocol")

// JoinRequest is a member's request to be in the next generation. A new member has no ID.
type JoinRequest struct {
	Group, ProtocolType string
	Member
	CanSkip   bool // the client understands [Joined.SkipAssignment]
	AsksForID bool // the client understands MEMBER_ID_REQUIRED, which comes with [Joined.MemberID]
}

// Joined is a generation as one member sees it.
type Joined struct {
	Generation                 int32
	Protocol, Leader, MemberID string
	Members                    []Stored // for the leader
	SkipAssignment             bool     // the leader has only been restarted, and the assignment stays
}

// Join returns when all members have joined, or their time is over.
func (c *Coordinator) Join(ctx context.Context, r *JoinRequest) (Joined, error) {
	switch {
	case r.SessionTimeout < minSessionTimeout || r.SessionTimeout > maxSessionTimeout:
		return Joined{}, code.InvalidSessionTimeout
	case r.ProtocolType == "" || len(r.Protocols) == 0 || len(r.Protocols) > maxProtocols:
		return Joined{}, code.InconsistentGroupProtocol
	}
	if r.RebalanceTimeout <= 0 {
		r.RebalanceTimeout = r.SessionTimeout
	}
	fresh, err := c.identify(r)
	if errors.Is(err, code.MemberIDRequired) {
		return Joined{MemberID: r.ID}, err
	}
	var p Presence
	if err == nil {
		p, err = c.admit(ctx, r, fresh)
	}
	if err != nil {
		return Joined{}, err
	}
	g := c.lock(r.Group)
	wait, err := g.join(r, p, fresh)
	g.unlock()
	if err != nil {
		if fresh {
			p.Close()
		}
		return Joined{}, err
	}
	joined, err := await(ctx, c, wait)
	if ctx.Err() != nil && fresh && r.InstanceID == "" { // the client has gone, and may never have learned its ID
		_ = c.Leave(Ref{Group: r.Group, MemberID: r.ID})
	}
	return joined, err
}

func await[T any](ctx context.Context, c *Coordinator, wait <-chan outcome[T]) (none T, _ error) {
	select {
	case o := <-wait:
		return o.value, o.err
	case <-ctx.Done():
	case <-c.life.Done():
	}
	return none, code.NotCoordinator
}

// identify gives a new member its ID, and reports whether the member is new. A client that can first gets only the ID, so that a repeated
// request adds no second member. While too many such IDs are unused, members are added at once.
func (c *Coordinator) identify(r *JoinRequest) (fresh bool, _ error) {
	g := c.lock(r.Group)
	defer g.unlock()
	if r.ID != "" {
		return g.dropOffer(r.ID), nil
	}
	prefix := cmp.Or(r.InstanceID, r.Client.ID)
	id := strings.ToValidUTF8(prefix[:min(len(prefix), maxIDPrefix)], "") + "-" + strings.ToLower(rand.Text())
	r.ID = id
	if !r.AsksForID || r.InstanceID != "" || c.offers.Load() >= maxMembers {
		return true, nil
	}
	if _, err := g.checkJoin(r, true); err != nil {
		return false, err
	}
	g.offers[id] = new(timer)
	c.offers.Add(1)
	g.after(g.offers[id], r.SessionTimeout, func() { g.dropOffer(id) })
	return true, code.MemberIDRequired
}

// dropOffer reports whether an ID was given to a client that has not joined with it yet.
func (g *group) dropOffer(id string) bool {
	expiry := g.offers[id]
	if expiry != nil {
		expiry.stop()
		delete(g.offers, id)
		g.c.offers.Add(-1)
	}
	return expiry != nil
}

// admit has the shards admit a member. It holds no lock meanwhile.
func (c *Coordinator) admit(ctx context.Context, r *JoinRequest, fresh bool) (Presence, error) {
	topics := c.backend.Subscribed(r.ProtocolType, r.Protocols[0].Metadata)
	if !fresh {
		g := c.lock(r.Group)
		m, err := g.findClassic(Ref{MemberID: r.ID, InstanceID: r.InstanceID})
		g.unlock()
		if err != nil {
			return nil, err
		}
		return m.presence, m.presence.Announce(ctx, topics)
	}
	p := c.attach(r.Group, &r.Member)
	if err := p.Announce(ctx, topics); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (g *group) join(r *JoinRequest, p Presence, fresh bool) (<-chan outcome[Joined], error) {
	r.Shards = g.c.backend.Shards(g.c.backend.Subscribed(r.ProtocolType, r.Protocols[0].Metadata))
	old, err := g.checkJoin(r, fresh)
	if err != nil {
		return nil, err
	}
	if g.isConsumerGroup() { // it is empty, and becomes a classic group
		if err := g.c.backend.Update(g.c.life, g.name, 0, nil, nil); err != nil {
			return nil, err
		}
	}
	if len(g.members) == 0 {
		g.c.backend.Begin(g.c.life, g.name, &r.Client)
	}
	g.protocolType = r.ProtocolType
	m, leader := old, g.leader
	// A restarted member knows of added partitions from its start, and so would never ask for a rebalance.
	unchanged := old != nil && (!fresh || old.Queues == r.Queues) && slices.EqualFunc(old.Protocols, r.Protocols, func(a, b Protocol) bool {
		return a.Name == b.Name && (fresh || bytes.Equal(a.Metadata, b.Metadata)) // a restarted member no longer lists its partitions
	})
	if old != nil {
		r.Assignment = old.Assignment
	}
	if fresh {
		m = g.replace(old, r.Member, p)
	} else {
		resolve(&m.joining, Joined{}, code.RebalanceInProgress)
		r.InstanceID = m.InstanceID
		g.set(m, r.Member)
	}
	wait := make(chan outcome[Joined], 1)
	m.joining, m.announced = wait, time.Now()
	switch g.touch(m); {
	case unchanged && fresh && g.state == Stable:
		joined := g.joined(m)
		if joined.SkipAssignment = m.ID == g.leader && r.CanSkip; !joined.SkipAssignment { // as the leader it would assign anew
			joined.Leader, joined.Members = leader, nil
		}
		resolve(&m.joining, joined, g.save())
	case unchanged && !fresh && (g.state == CompletingRebalance || g.state == Stable && m.ID != g.leader): // it has lost the answer
		resolve(&m.joining, g.joined(m), nil)
	default:
		g.rebalance(m.ID + " has joined")
	}
	return wait, nil
}

// checkJoin returns the member that a request changes or replaces, or nil.
func (g *group) checkJoin(r *JoinRequest, fresh bool) (old *member, err error) {
	if g.c.life.Err() != nil {
		return nil, code.NotCoordinator
	}
	if g.consumers != nil {
		return nil, errConsumerMembers
	}
	old = g.instances[r.InstanceID]
	if !fresh {
		if old, err = g.find(Ref{MemberID: r.ID, InstanceID: r.InstanceID}); err != nil {
			return nil, err
		}
		if err := g.checkShards(old); err != nil { // a cooperative member keeps its positions through a rebalance
			return nil, err
		}
	}
	alone := len(g.members) == 0 || len(g.members) == 1 && old != nil
	switch {
	case !alone && (r.ProtocolType != g.protocolType || !slices.ContainsFunc(r.Protocols, func(p Protocol) bool { return g.supports(p.Name, old) })):
		return nil, code.InconsistentGroupProtocol
	case old == nil && g.c.members.Load() >= maxMembers, g.c.bytes.Load()+r.size() > maxBytes:
		return nil, code.GroupMaxSizeReached
	}
	return old, nil
}

// supports reports whether all members but one, which may be nil, have a protocol.
func (g *group) supports(protocol string, except *member) bool {
	for _, m := range g.members {
		if _, ok := m.Metadata(protocol); !ok && m != except {
			return false
		}
	}
	return true
}

// replace adds a member. The member replaces old, an earlier process with the same instance ID, which may be nil.
func (g *group) replace(old *member, said Member, p Presence) *member {
	if old != nil {
		g.remove(old, code.FencedInstanceID)
		if g.leader == old.ID {
			g.leader = said.ID
		}
	}
	added := g.add(said, p)
	added.joined = time.Now()
	return added
}

// rebalance has all members join again, and begins the next generation if they have.
func (g *group) rebalance(reason string) {
	if g.state != PreparingRebalance {
		g.c.log.Debug("a Kafka group rebalances", "group", g.name, "reason", reason)
		g.c.rebalances.Add(1)
		g.state = PreparingRebalance
		for _, m := range g.members {
			resolve(&m.syncing, nil, code.RebalanceInProgress)
		}
		g.after(&g.deadline, g.rebalanceTimeout(), g.endJoins)
	}
	for _, m := range g.members {
		if m.joining == nil {
			return
		}
	}
	g.nextGeneration()
}

func (g *group) rebalanceTimeout() (longest time.Duration) {
	for _, m := range g.members {
		longest = max(longest, m.RebalanceTimeout)
	}
	return longest
}

// endJoins goes on without the members that have not joined in time. Static ones stay until their sessions expire.
func (g *group) endJoins() {
	joined := false
	for _, m := range g.members {
		joined = joined || m.joining != nil
		if m.joining == nil && m.InstanceID == "" {
			g.remove(m, code.UnknownMemberID)
		}
	}
	switch {
	case joined:
		g.nextGeneration()
	case len(g.members) == 0:
		g.afterRemoval("")
	default:
		g.after(&g.deadline, g.rebalanceTimeout(), g.endJoins)
	}
}

// nextGeneration answers the members that have joined, of which there is one at least.
func (g *group) nextGeneration() {
	protocol := g.vote()
	if g.mustDelayJoins(protocol) {
		g.delayJoins()
		return
	}
	g.state, g.protocol = CompletingRebalance, protocol
	g.generation++
	for _, m := range g.members {
		if leader := g.members[g.leader]; leader == nil || leader.joining == nil {
			g.leader = m.ID
		}
	}
	for _, m := range g.members {
		if m.joining != nil {
			resolve(&m.joining, g.joined(m), nil)
			g.touch(m)
		}
	}
	g.after(&g.deadline, g.rebalanceTimeout(), func() {
		g.remove(g.members[g.leader], code.UnknownMemberID)
		g.afterRemoval("the leader has sent no assignment")
	})
}

// vote chooses the protocol that most members prefer, of those that all support.
func (g *group) vote() (winner string) {
	common, votes := map[string]bool{}, map[string]int{}
	for _, m := range g.members {
		for _, p := range m.Protocols {
			if _, known := common[p.Name]; !known {
				common[p.Name] = g.supports(p.Name, nil)
			}
			if common[p.Name] {
				votes[p.Name]++
				break
			}
		}
	}
	most := 0
	for name, n := range votes {
		if n > most || n == most && name < winner {
			winner, most = name, n
		}
	}
	return winner
}

func (g *group) joined(m *member) Joined {
	j := Joined{Generation: g.generation, Protocol: g.protocol, Leader: g.leader, MemberID: m.ID}
	if m.ID == g.leader {
		j.Members = g.snapshot()
	}
	return j
}
