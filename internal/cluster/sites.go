package cluster

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// Each node tells its zone and region (Member). The control shard's leader turns them into roles, and stores those in the layout: see [placement.Sites].

// SitesFormat is the data format of a layout with sites. An older release would drop the standby from the shards.
const SitesFormat = 10

// roster lists the control shard's members, the voters first. It is empty while a voter's address is not known, and has no sites while a release is too old.
func (n *Node) roster(l placement.Layout) (members []placement.Member) {
	own, sited := n.control.state(), n.CheckFormat(SitesFormat) == nil
	for i, id := range slices.Concat(own.Voters, own.Learners) {
		m, known := n.Member(id)
		votes := i < len(own.Voters)
		switch {
		case !known && votes:
			return nil
		case !known:
			continue
		case !sited:
			m.Zone, m.Region = "", ""
		}
		members = append(members, placement.Member{
			Address: m.Address, Zone: m.Zone, Region: m.Region, Votes: votes, Learner: m.Learner, Leaving: slices.Contains(l.Leaving, id),
		})
	}
	return members
}

// ActiveRegion returns the region whose nodes vote and lead; "" if regions are not in use. It may be called only after [Node.Attach].
func (n *Node) ActiveRegion() string {
	l := n.opts.Layout()
	return l.ActiveRegion(n.roster(l))
}

// arrange is [placement.Layout.Arrange] for the members that there are now. There are no hosts while the address of a voter is not known.
func (n *Node) arrange(l placement.Layout) (next placement.Layout, hosts []string) {
	members := n.roster(l)
	if members == nil {
		return l.Clone(), nil
	}
	next, hosts = l.Arrange(members)
	next.ScaleOut = l.ScaleOut || placement.IsLarge(len(hosts), len(l.Shards)) && n.scaling().ScaleOut
	return next, hosts
}

// joinsStandby reports whether a new node gets no vote because of its region. The error says why its region keeps the node out.
func (n *Node) joinsStandby(m noderecord.Member) (bool, error) {
	l, active := n.opts.Layout(), n.ActiveRegion()
	sameRegion := func(id uint64) bool { voter, _ := n.Member(id); return voter.Region == m.Region }
	switch {
	case m.Region == "" && l.IsStandby(m.Address):
		return true, nil
	case m.Region == "" || m.Region == active || active == "" && (m.Learner || slices.ContainsFunc(n.control.state().Voters, sameRegion)):
		return false, nil
	case active == "":
		return false, fmt.Errorf("%s has the region %s, and the cluster has no active region yet: first restart all voters with their --region",
			m.Address, m.Region)
	case slices.Contains(n.hosts(l), m.Address):
		return false, fmt.Errorf("%s has the region %s, and its address belongs to a node of the active region %s: correct --region, or first remove that node",
			m.Address, m.Region, active)
	}
	return true, nil
}

// checkRegions refuses founders of several regions: only the operator knows which one is to be active.
func checkRegions(founders []surveyResult) error {
	for i, a := range founders {
		for _, b := range founders[:i] {
			if a.Self.Region != "" && b.Self.Region != "" && a.Self.Region != b.Self.Region {
				return fmt.Errorf("%s is in region %s and %s in region %s, but only one region votes: form the cluster without the standby's nodes in --join, "+
					"or start those with --learner", b.address, b.Self.Region, a.address, a.Self.Region)
			}
		}
	}
	return nil
}

// markVoteless flags the shards in which the layout keeps this node as a learner.
func (s *state) markVoteless(l placement.Layout) {
	if !l.AssignsVotes() {
		return
	}
	for name, r := range s.Replicas {
		shard := l.Find(name)
		r.Voteless = l.IsStandby(s.Self.Address) || shard != nil && slices.Contains(shard.Spare, s.Self.Address)
		s.Replicas[name] = r
		if name == l.Shards[0].Name {
			s.replicaState = r
		}
	}
}

// controlVoters returns the voters that the control shard should have. One that the layout does not know yet keeps its vote.
func (n *Node) controlVoters(own replicaState, l placement.Layout) []uint64 {
	voters := slices.DeleteFunc(slices.Concat(own.Voters, n.votersOf(&l.Shards[0])), func(id uint64) bool {
		m, _ := n.Member(id)
		return id == 0 || l.IsStandby(m.Address) || slices.Contains(l.Shards[0].Spare, m.Address)
	})
	slices.Sort(voters)
	return slices.Compact(voters)
}

// reconcileControl is [Replica.reconcile] for the control shard, which is on all nodes: only votes move.
func (n *Node) reconcileControl(l placement.Layout) bool {
	if !l.AssignsVotes() {
		return false
	}
	if !n.changing.TryLock() {
		return true
	}
	defer n.changing.Unlock()
	own := n.control.state()
	voters := n.controlVoters(own, l)
	if slices.Equal(voters, own.Voters) {
		return false
	}
	learners := slices.DeleteFunc(slices.Concat(own.Voters, own.Learners), func(id uint64) bool { return slices.Contains(voters, id) })
	if err := n.control.shard.Load().ChangeMembers(voters, learners); err != nil {
		n.opts.Throttled.Info("a shard waits to move", "shard", n.control.name, "reason", err)
	}
	return true
}
