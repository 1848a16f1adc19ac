package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// firstEpoch is that of a new group before its first change, as in Kafka.
const firstEpoch = 1

// consumerGroup is the state of a group whose members use the consumer protocol.
type consumerGroup struct {
	epoch       int32 // rises with each change that needs new targets
	targetEpoch int32 // for which the targets were computed
	owners      map[Partition]*member

	topics        map[string]Topic // the subscribed ones that have partitions
	topicsChanged func() bool      // since followTopics has last looked; nil makes it look again
	refreshed     time.Time

	savedEpoch int32
	unsaved    map[string]bool // the IDs of the members that were added, changed or removed
}

func (g *group) isConsumerGroup() bool {
	return g.consumers != nil || len(g.members) == 0 && g.c.backend.Epoch(g.name) != 0
}

// useConsumerProtocol continues the stored epoch. A member keeps its ID when it joins again, so only the epoch makes its old commits invalid.
func (g *group) useConsumerProtocol() {
	saved := g.c.backend.Epoch(g.name)
	epoch := max(saved, firstEpoch)
	g.state, g.protocolType = Stable, ConsumerProtocol
	g.emptied = g.isPaused()
	g.consumers = &consumerGroup{epoch: epoch, targetEpoch: epoch, savedEpoch: saved, owners: map[Partition]*member{}, unsaved: map[string]bool{}}
}

// beginConsumers prepares an empty group for its first member.
func (g *group) beginConsumers(first *Client) error {
	if err := g.c.backend.Save(g.c.life, g.name, nil); err != nil { // the removal of the last members may not have been stored
		return err
	}
	g.c.backend.Begin(g.c.life, g.name, first)
	g.useConsumerProtocol()
	return nil
}

// track notes that a member gets another state, or nil if the member is removed.
func (s *consumerGroup) track(m *member, id string, to *Consumer) {
	s.unsaved[id] = true
	if from := m.Consumer; from != nil {
		for _, grants := range []Grants{from.Assigned, from.Revoking} {
			for p := range grants {
				delete(s.owners, p)
			}
		}
	}
	if to != nil {
		for _, grants := range []Grants{to.Assigned, to.Revoking} {
			for p := range grants {
				s.owners[p] = m
			}
		}
	}
}

// saveConsumers stores what has changed. After an error the next call stores it.
func (g *group) saveConsumers() error {
	s := g.consumers
	if len(s.unsaved) == 0 && s.savedEpoch == s.epoch {
		return nil
	}
	var changed []Stored
	var removed []string
	for _, id := range slices.Sorted(maps.Keys(s.unsaved)) {
		if m := g.members[id]; m != nil {
			changed = append(changed, Stored{Member: m.Member})
		} else {
			removed = append(removed, id)
		}
	}
	if err := g.c.backend.Update(g.c.life, g.name, s.epoch, changed, removed); err != nil {
		return err
	}
	s.savedEpoch, s.unsaved = s.epoch, map[string]bool{}
	return nil
}

// restoreConsumers takes over stored members. The assignors keep a finished assignment, so a stable group stays in its epoch.
func (g *group) restoreConsumers(stored []Stored) {
	g.useConsumerProtocol()
	s, cache := g.consumers, matches{}
	for _, row := range stored {
		m, ok := g.restoreConsumer(row.Member, cache)
		if !ok {
			for _, other := range stored {
				s.unsaved[other.ID] = true
			}
			g.evict()
			return
		}
		s.epoch = max(s.epoch, m.Consumer.Epoch)
	}
	clear(s.unsaved)
	g.followTopics()
	if g.computeTargets() {
		g.nextEpoch("a new coordinator continues a rebalance")
	}
	s.targetEpoch = s.epoch
	for _, m := range g.members {
		g.touch(m)
		g.awaitRevocation(m)
	}
}

// restoreConsumer fails for a member that was too large for a record, or that contradicts another one because a write was cut short.
func (g *group) restoreConsumer(stored Member, cache matches) (m *member, ok bool) {
	c := stored.Consumer
	if c == nil || stored.SessionTimeout == 0 || g.instances[stored.InstanceID] != nil ||
		slices.ContainsFunc(c.Owned(), func(p Partition) bool { return g.consumers.owners[p] != nil }) {
		return nil, false
	}
	interest, err := g.c.interestOf(g.name, &stored, cache)
	if err != nil {
		return nil, false
	}
	m = g.add(stored, g.c.attach(g.name, &stored))
	m.interest, m.target = interest, c.Assigned.Sorted()
	return m, true
}

func (g *group) nextEpoch(reason string) {
	g.c.log.Debug("a Kafka group rebalances", "group", g.name, "reason", reason)
	g.c.rebalances.Add(1)
	g.consumers.epoch++
}

// afterConsumerRemoval leaves the new targets to the next heartbeat, so that many removals need one computation.
func (g *group) afterConsumerRemoval(reason string) {
	g.nextEpoch(reason)
	g.consumers.topicsChanged = nil
	_ = g.save() // the next heartbeat repeats it, and the next coordinator lets stored members expire
	if len(g.members) == 0 {
		g.state, g.protocolType, g.emptied, g.consumers = Empty, "", false, nil
	}
}

// updateTargets computes new targets if members, topics or the pause have changed.
func (g *group) updateTargets(membersChanged bool) {
	s, topicsChanged, paused := g.consumers, g.followTopics(), g.isPaused()
	if membersChanged || paused != g.emptied || topicsChanged && s.targetEpoch == s.epoch {
		g.emptied = paused
		g.nextEpoch("its members, its topics or its hold have changed")
	}
	if s.targetEpoch != s.epoch {
		g.computeTargets()
		s.targetEpoch = s.epoch
	}
}

// assignor returns the name of the assignor that most members ask for.
func (g *group) assignor() string {
	votes := map[string]int{}
	for _, m := range g.members {
		votes[m.Consumer.Assignor]++
	}
	if votes[RangeAssignor] > votes[UniformAssignor] {
		return RangeAssignor
	}
	return UniformAssignor
}

// computeTargets reports whether a target has changed. The members of a paused group get empty targets.
func (g *group) computeTargets() (changed bool) {
	members := slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { // a static member keeps its position through a restart
		return cmp.Or(cmp.Compare(cmp.Or(a.InstanceID, a.ID), cmp.Or(b.InstanceID, b.ID)), cmp.Compare(a.ID, b.ID))
	})
	shares := make([]share, len(members))
	for i, m := range members {
		if !g.emptied {
			shares[i] = share{m.topics, m.target}
		}
	}
	for i, target := range assignors[g.assignor()](shares, g.consumers.topics) {
		slices.SortFunc(target, comparePartitions)
		changed = changed || !slices.Equal(target, members[i].target)
		members[i].target = target
	}
	return changed
}

// reconciled reports whether a member has exactly its target.
func (g *group) reconciled(m *member) bool {
	c := m.Consumer
	return c.Epoch == g.consumers.targetEpoch && len(c.Revoking) == 0 && len(c.Assigned) == len(m.target)
}

// reconcile takes one step towards a member's target, and reports whether the member's assignment has changed. The member first gives up
// what it has too much, and stays in its epoch meanwhile. It then gets the group's epoch, and each partition that has no owner any more.
// owned is what the member says that it has, or nil if it does not say.
func (g *group) reconcile(m *member, owned []Partition) (changed bool, _ error) {
	keepsSome := func(g Grants) bool { return len(g) > 0 && (owned == nil || slices.ContainsFunc(owned, g.has)) }
	s, before := g.consumers, m.Consumer
	if g.reconciled(m) || keepsSome(before.Revoking) {
		return false, nil
	}
	c := *before
	c.Assigned, c.Revoking = Grants{}, maps.Clone(before.Assigned)
	var free []Partition
	for _, p := range m.target {
		if since, ok := before.Assigned[p]; ok {
			c.Assigned[p] = since
			delete(c.Revoking, p)
		} else if owner := s.owners[p]; owner == nil || owner == m {
			free = append(free, p)
		}
	}
	changed = len(c.Revoking) > 0
	if !keepsSome(c.Revoking) {
		c.Revoking = nil
		if c.Epoch != s.targetEpoch {
			c.Epoch, c.PreviousEpoch = s.targetEpoch, c.Epoch
		}
		for _, p := range free {
			c.Assigned[p], changed = c.Epoch, true
		}
	}
	if !changed && c.Epoch == before.Epoch && len(before.Revoking) == 0 { // it still waits for other members
		return false, nil
	}
	if grown := int64(c.size() - before.size()); grown > 0 && g.c.bytes.Load()+grown > maxBytes {
		return false, errFull
	}
	if len(free) > 0 {
		g.commits.Lock() // a member that takes over a partition has to see the last commit of the one before
		defer g.commits.Unlock()
	}
	next := m.Member
	next.Consumer = &c
	g.set(m, next)
	g.awaitRevocation(m)
	return changed, nil
}

// awaitRevocation removes a member that does not give up partitions within its rebalance timeout.
func (g *group) awaitRevocation(m *member) {
	m.revocation.stop()
	if len(m.Consumer.Revoking) == 0 {
		return
	}
	g.after(&m.revocation, m.RebalanceTimeout, func() {
		g.remove(m, code.UnknownMemberID)
		g.afterRemoval(m.ID + " has not given up its partitions in time")
	})
}

// describeConsumers completes the description of a group of the consumer protocol.
func (g *group) describeConsumers(d *Description) {
	d.ProtocolType, d.Protocol = ConsumerProtocol, g.assignor()
	s := g.consumers
	if s == nil {
		epoch := g.c.backend.Epoch(g.name)
		d.Targets = &Targets{GroupEpoch: epoch, Epoch: epoch}
		return
	}
	d.Targets = &Targets{GroupEpoch: s.epoch, Epoch: s.targetEpoch, Members: map[string][]Partition{}, Names: map[TopicID]string{}}
	for name, t := range s.topics {
		d.Targets.Names[t.ID] = name
	}
	for _, m := range g.members {
		d.Targets.Members[m.ID] = m.target
		if !g.reconciled(m) {
			d.State = Reconciling
		}
	}
	if s.epoch != s.targetEpoch {
		d.State = Assigning
	}
}

// Targets is the assignment towards which the members of the consumer protocol move.
type Targets struct {
	GroupEpoch, Epoch int32
	Members           map[string][]Partition // by the ID of the member
	Names             map[TopicID]string     // of the subscribed topics
}
