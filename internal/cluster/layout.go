package cluster

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Only the control shard's leader changes the layout.

// LayOut stores the first layout of a cluster that was founded with several shards. A leader calls it before it serves, so no client sees fewer.
func (n *Node) LayOut(ctx context.Context) error {
	l, shards := n.opts.Layout(), n.record.Load().FirstShards
	if len(l.Shards) > 0 || shards < 2 {
		return nil
	}
	return n.opts.SaveLayout(ctx, n.plan(l, shards))
}

// hosts returns the addresses of the nodes that may get replicas, in order. The list is empty while a voter's address is unknown.
func (n *Node) hosts(l placement.Layout) []string {
	_, hosts := n.arrange(l)
	return hosts
}

// plan returns a layout with at least the given number of shards, balanced over the current nodes.
func (n *Node) plan(l placement.Layout, shards int) placement.Layout {
	return n.balanceAndFound(l, l.Grow(n.control.name, max(shards, 1)))
}

// balanceAndFound balances next, which has the shards of l and possibly more, and names the founders of the new shards.
func (n *Node) balanceAndFound(l, next placement.Layout) placement.Layout {
	members := n.control.state().members()
	if len(l.Shards) == 0 {
		next.Shards[0].Preferred = n.Self().Address // the lead need not move
	}
	next.Leaving = slices.DeleteFunc(next.Leaving, func(id uint64) bool { return !slices.Contains(members, id) })
	next, hosts := n.arrange(next)
	next = next.Balance(hosts)
	for i := max(len(l.Shards), 1); i < len(next.Shards); i++ {
		n.foundShard(&next.Shards[i])
	}
	return next
}

func (n *Node) foundShard(s *placement.Shard) { s.Founders, s.Epoch = n.votersOf(s), s.Epoch+1 }

// maintainLayout runs until ctx ends. It measures the shards' load, balances the shards whenever a node joins or leaves, and founds again
// the shards that cannot start.
func (n *Node) maintainLayout(ctx context.Context) {
	suspects, down := map[string]time.Time{}, outages{since: map[string]time.Time{}}
	for v := n.view.Load(); v.awaitNews(ctx); {
		v = n.view.Load()
		n.meter.measure(v, time.Now())
		if !n.control.state().Leading {
			clear(suspects)
			clear(down.since)
			continue
		}
		l, err := n.opts.Layout(), error(nil)
		switch rebuilt := n.rebuild(ctx, l, v, &down); {
		case !reflect.DeepEqual(rebuilt, l):
			err = n.replaceLayout(ctx, l, rebuilt)
		case n.layoutIsCurrent(l):
			err = n.refound(ctx, l, v, suspects)
		case n.layoutIsFrozen(l):
			arranged, _ := n.arrange(l)
			next := l.Clone()
			next.Standby = slices.Compact(slices.Sorted(slices.Values(slices.Concat(l.Standby, arranged.Standby))))
			err = n.replaceLayout(ctx, l, next)
		default:
			err = n.replaceLayout(ctx, l, n.planWithinSpace(ctx, l))
		}
		if err != nil {
			n.opts.Throttled.Warn("the shards are not spread over the nodes yet; it is tried again", "error", err)
			period.Sleep(ctx, urgentSurvey)
		}
	}
}

// layoutIsCurrent reports whether a layout matches the current nodes and their zones and regions.
func (n *Node) layoutIsCurrent(l placement.Layout) bool {
	next, hosts := n.arrange(l)
	switch {
	case len(l.Shards) == 0:
		return !next.AssignsVotes() || n.record.Load().FirstShards > 1 // see LayOut
	case slices.Equal(hosts, l.Shards[0].Nodes) && len(l.SiteChanges(next.Sites)) == 0 && l.ScaleOut == next.ScaleOut && len(l.Rebuilt) == len(next.Rebuilt):
		return true
	}
	return n.layoutIsFrozen(l) && !slices.ContainsFunc(next.Standby, func(address string) bool { return !l.IsStandby(address) })
}

// layoutIsFrozen reports whether no shard may move because a node is down. New nodes may be meant to replace that node, and would otherwise
// take replicas from working nodes.
func (n *Node) layoutIsFrozen(l placement.Layout) bool {
	if len(l.Shards) == 0 {
		return false
	}
	hosts, placed, v := n.hosts(l), l.Shards[0].Nodes, n.view.Load()
	gone := func(address string) bool { return !slices.Contains(hosts, address) }
	down := func(address string) bool { return v.peers[n.voterAt(address)].state == nil }
	return len(placed) >= placement.Replicas && !slices.ContainsFunc(placed, gone) && slices.ContainsFunc(placed, down)
}

// replaceLayout stores the next layout, if it differs.
func (n *Node) replaceLayout(ctx context.Context, old, next placement.Layout) error {
	if !old.Differs(next) {
		return nil
	}
	if err := n.opts.SaveLayout(ctx, next); err != nil {
		if n.opts.Layout().Version != old.Version || !n.control.state().Leading {
			return wire.Pending("the cluster is changing")
		}
		return err
	}
	n.opts.Log.Info("the shards are placed anew", "changes", strings.Join(shorten(append(old.SiteChanges(next.Sites), old.Changes(next)...)), ". "))
	return nil
}

// shorten cuts a list that has a line for each of many shards.
func shorten(lines []string) []string {
	const shown = placement.FewShards
	if len(lines) <= shown {
		return lines
	}
	return append(lines[:shown:shown], fmt.Sprintf("and %d more", len(lines)-shown))
}

// checkSettled returns nil when replicas and leaders match the layout. Otherwise it returns a [wire.Pending], or another error if waiting
// cannot help.
func (n *Node) checkSettled() error {
	l, v := n.opts.Layout(), n.view.Load()
	if !n.layoutIsCurrent(l) {
		return wire.Pending("the shards are being placed")
	}
	var moving []string
	for i := range l.Shards {
		s := &l.Shards[i]
		if why := n.stuckReason(v, s); why != "" {
			return fmt.Errorf("the shards cannot get into place, because %s %s", s.Name, why)
		}
		if what := n.waitReason(v, s); what != "" {
			moving = append(moving, s.Name+" "+what)
		}
	}
	if len(moving) > 0 {
		return wire.Pending(fmt.Sprintf("%d of %d shards are in place: %s", len(l.Shards)-len(moving), len(l.Shards), strings.Join(shorten(moving), "; ")))
	}
	return nil
}

// electionObstacle returns the reason why the running replicas of a shard cannot elect a leader, or "".
func (n *Node) electionObstacle(v *view, s *placement.Shard) string {
	known := replicaState{Voters: s.Founders}
	for _, p := range v.peers {
		if r := p.replica(s.Name); len(r.Voters) > 0 && (r.Term > known.Term || r.Term == known.Term && r.Applied >= known.Applied) {
			known = r
		}
	}
	running, certain := 0, 0
	for _, id := range known.Voters {
		p, up := v.peers[id]
		if !up || p.Failed[s.Name] != "" {
			continue
		}
		if h := p.Shards[s.Name]; h.Held || h.Epoch < s.Epoch && slices.Contains(s.Founders, id) {
			running++
			if !p.replica(s.Name).InDoubt {
				certain++
			}
		}
	}
	all, remedy := len(known.Voters), "recover --shard "+s.Name
	if running == all || certain > all/2 {
		return ""
	}
	if leader, _ := v.namedLeader(n.opts.Shard); leader == 0 { // the recovery of one shard needs that leader
		remedy = "takeover"
	}
	return fmt.Sprintf("has no leader, and only %d of its %d voters have a replica that runs: start or repair the others; "+
		"if they are gone for good, run `metaq cluster %s`", running, all, remedy)
}

// stuckReason returns the reason why a shard cannot match the layout until an operator acts, or "".
func (n *Node) stuckReason(v *view, s *placement.Shard) string {
	id, _ := v.namedLeader(s.Name)
	if s.Name == n.control.name {
		return ""
	}
	if id == 0 {
		return n.electionObstacle(v, s)
	}
	leader, heard := v.peers[id]
	for _, address := range s.Nodes {
		voter := n.voterAt(address)
		if p, up := v.peers[voter]; heard && up && p.Failed[s.Name] != "" && !slices.Contains(leader.replica(s.Name).Voters, voter) {
			return fmt.Sprintf("has failed on %s: %s", address, p.Failed[s.Name])
		}
	}
	return ""
}

// waitReason returns what a shard is still waiting for, or "".
func (n *Node) waitReason(v *view, s *placement.Shard) string {
	if why := n.stuckReason(v, s); why != "" {
		return why
	}
	id, _ := v.leader(s.Name)
	if id == 0 || !v.peers[id].replica(s.Name).Leading {
		return "has no leader"
	}
	leader := v.peers[id].replica(s.Name)
	for _, address := range s.Voters() {
		switch p, up := v.peers[n.voterAt(address)]; {
		case slices.Contains(leader.Voters, n.voterAt(address)):
		case !up:
			return "waits for " + address + ", which is down: start it, or remove it"
		case slices.Contains(leader.Learners, p.Self.ID) && !slices.Contains(leader.Trailing, p.Self.ID):
			return "gives a vote to " + address
		default:
			return fmt.Sprintf("is copied to %s (%d %%)", address, p.percentOf(s.Name, leader))
		}
	}
	spareVotes := slices.ContainsFunc(s.Spare, func(address string) bool { return slices.Contains(leader.Voters, n.voterAt(address)) })
	if len(leader.Outgoing) > 0 || spareVotes || s.Name != n.control.name && len(leader.Voters) > len(s.Nodes) {
		return "changes its members"
	}
	if v.awaitsLead(n.voterAt(s.Preferred), s.Name) {
		return "moves its lead to " + s.Preferred
	}
	return ""
}

// awaitsLead reports whether a shard's preferred node is not the leader yet, but is going to be. The result is false for a node that is
// down, full, failed or cut off.
func (v *view) awaitsLead(preferred uint64, shard string) bool {
	p, up := v.peers[preferred]
	leader, _ := v.leader(shard)
	return up && preferred != leader && p.replica(shard).hasDiskSpace() && p.Failed[shard] == "" && !v.worseConnected(shard, preferred, leader)
}

// percentOf returns the percentage of the leader's log that the node has.
func (s *state) percentOf(shard string, leader replicaState) int64 {
	has := max(s.Copied[shard], s.replica(shard).Applied-leader.LogStart)
	return min(100, 100*has/max(leader.Applied-leader.LogStart, 1))
}
