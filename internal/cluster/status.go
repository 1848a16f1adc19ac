package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Status polls all nodes, and returns the status of the cluster.
func (n *Node) Status(ctx context.Context) health.Status {
	own := n.state()
	return n.statusOf(own, n.surveyMembers(ctx, own))
}

// currentStatus is Status, but from a member with a newer layout if there is one: a node that catches up does not know all shards yet.
func (n *Node) currentStatus(ctx context.Context) (st health.Status) {
	own := n.state()
	found := n.surveyMembers(ctx, own)
	newest, version := "", n.opts.Layout().Version
	for _, id := range own.members() {
		if s := found[id]; s.err == nil && s.LayoutVersion > version {
			newest, version = s.address, s.LayoutVersion
		}
	}
	if newest != "" && n.peerAt(newest).Call(ctx, wire.Request{Op: wire.OpStatus}, &st) == nil {
		return st
	}
	return n.statusOf(own, found)
}

func (n *Node) statusOf(own *state, found map[uint64]surveyResult) health.Status {
	l := n.opts.Layout()
	control := n.shardStatus(n.control.name, own.replicaState, found)
	for i, node := range control.Nodes {
		control.Nodes[i].Leaving, control.Nodes[i].Rebuilt = slices.Contains(l.Leaving, node.ID), slices.Contains(l.Rebuilt, node.Address)
	}
	st, weakest := health.Status{Leader: control.Leader, Term: control.Term, Survives: control.Survives, Nodes: control.Nodes, Shards: []health.ShardStatus{control}}, ""
	loads := n.meter.loads()
	for i := range l.Shards {
		s := &l.Shards[i]
		if i > 0 {
			st.Shards = append(st.Shards, n.shardStatus(s.Name, n.newest(s, found), found))
			st.Shards[i].Lost = lost(s, found)
		}
		st.Shards[i].Preferred, st.Shards[i].Waiting = s.Preferred, n.waitReason(n.view.Load(), s)
		st.Shards[i].BytesPerSecond, st.Shards[i].LogBytes = int64(loads[s.Name].Rate), loads[s.Name].Size
		st.Shards[i].Removing = s.Removal.Begun()
		if s.Removal.Begun() && st.Shards[i].Waiting == "" {
			st.Shards[i].Waiting = "is being removed: `metaq cluster rebalance --remove " + s.Name + "` shows what is left on it"
		}
		if spare := st.Shards[i].Survives; spare < st.Survives {
			st.Survives, weakest = spare, ", because of shard "+s.Name
		}
	}
	if len(l.Shards) == 0 && own.FirstShards > 1 && st.Survives > 0 {
		st.Survives, weakest = 0, ", because its shards are not founded yet"
	}
	st.Summary, st.Snapshots = health.Summarize(st.Nodes, st.Survives)+weakest, snapshots(found)
	st.ActiveRegion, st.MaxShards = n.ActiveRegion(), n.maxShards()
	st.JudgeSites(l, standbyLags(found))
	st.Losses, st.Takeovers, st.Foreign = recentLosses(own.Losses, found, l), n.Takeovers(), found[own.Leader].Foreign
	st.Repairs = recentRepairs(found)
	if n.opts.Restored != nil {
		st.Restored = n.opts.Restored().Recent()
	}
	return st
}

// newest returns the state of the shard's replica that has the most recent list of members. If no replica answers, the state is derived
// from the layout.
func (n *Node) newest(shard *placement.Shard, found map[uint64]surveyResult) replicaState {
	best := replicaState{Voters: n.votersOf(shard)}
	for _, s := range found {
		if r := s.replica(shard.Name); s.err == nil && (r.Term > best.Term || r.Term == best.Term && !best.Leading && (r.Leading || r.Applied > best.Applied)) {
			best = r
		}
	}
	return best
}

// lost reports whether no member has a replica of the shard or is about to found it.
func lost(shard *placement.Shard, found map[uint64]surveyResult) bool {
	for id, s := range found {
		if h := s.Shards[shard.Name]; s.err != nil || h.Held || h.Epoch < shard.Epoch && slices.Contains(shard.Founders, id) {
			return false
		}
	}
	return true
}

// shardStatus returns the status of the shard's members, as listed in the replica state known.
func (n *Node) shardStatus(name string, known replicaState, found map[uint64]surveyResult) health.ShardStatus {
	st, furthest, leader := health.ShardStatus{Name: name, Term: known.Term}, int64(0), new(state)
	for id, s := range found {
		r := s.forShard(name)
		if s.err == nil {
			furthest = max(furthest, r.Applied)
			if r.Leading && id == known.Leader {
				st.Leader, leader = s.address, r
			}
		}
	}
	l := n.opts.Layout()
	for _, id := range known.members() {
		m, _ := n.Member(id)
		s, member := found[id]
		r, node := s.forShard(name), health.NodeStatus{Member: m, Role: health.RoleFollower, Port: s.Shards[name].Port}
		node.Standby, node.Spare = l.IsStandby(m.Address), l.Find(name) != nil && slices.Contains(l.Find(name).Spare, m.Address)
		if slices.Contains(known.Learners, id) {
			node.Role = health.RoleLearner
		} else if leader.Leading && id == known.Leader {
			node.Role = health.RoleLeader
		}
		switch {
		case !member:
			s.err = errReplaced
		case s.Failed[name] != "" && (s.err == nil || errors.Is(s.err, errStarting)):
			node.Failed, s.err = true, fmt.Errorf("its replica has failed, and is opened again from time to time: %s", s.Failed[name])
		case s.err != nil:
		case r.Stopped != "":
			s.err = fmt.Errorf("its replica is being closed: %s", r.Stopped)
		case len(r.Voters) == 0:
			s.err = errNoReplica
		default:
			gap, trails := r.checkGap(leader), slices.Contains(leader.Trailing, id)
			node.Up, node.CatchingUp, node.Version, node.BehindBytes = true, r.InDoubt || r.Full || gap != nil || trails, s.Version, furthest-r.Applied
			node.Encrypted = s.encryptsAll()
			node.DamagedBytes, node.LostBytes = r.DamagedBytes, r.LostBytes
			s.err = cmp.Or(gap, r.checkDisk(), r.checkDamage(), s.checkClock())
		}
		if s.err != nil {
			node.Problem = s.err.Error()
		}
		st.Nodes = append(st.Nodes, node)
	}
	slices.SortStableFunc(st.Nodes, func(a, b health.NodeStatus) int { return cmp.Compare(a.Address, b.Address) })
	markBrokenLinks(st.Nodes, found)
	st.Survives, _ = health.Tolerance(st.Nodes)
	st.Survives = min(st.Survives, health.SpareCopies(st.Nodes))
	if st.Leader == "" {
		st.Survives = min(st.Survives, 0)
	}
	return st
}

// markBrokenLinks counts one end of each broken link between two voters as cut off: if a third voter fails, those two cannot form a majority.
func markBrokenLinks(nodes []health.NodeStatus, found map[uint64]surveyResult) {
	for i := range nodes {
		for j := range i {
			kept, cut := &nodes[j], &nodes[i]
			a, b := found[kept.ID], found[cut.ID]
			if !kept.Up || !cut.Up || kept.Role == health.RoleLearner || cut.Role == health.RoleLearner || !a.cannotHear(cut.ID) && !b.cannotHear(kept.ID) {
				continue
			}
			if cut.Role == health.RoleLeader || !kept.IsHealthy() {
				kept, cut = cut, kept
			}
			cut.CutOff, cut.Problem = true, cmp.Or(cut.Problem, fmt.Sprintf("its link to %s is broken: check the network between the two", kept.Address))
		}
	}
}

// snapshots returns the snapshots that the surveyed nodes are sending, in order.
func snapshots(found map[uint64]surveyResult) (all []health.SnapshotStatus) {
	for _, s := range found {
		all = append(all, s.Snapshots...)
	}
	slices.SortFunc(all, func(a, b health.SnapshotStatus) int {
		return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.To, b.To))
	})
	return all
}

// standbyLags returns the standby lags that the surveyed nodes report.
func standbyLags(found map[uint64]surveyResult) (all []health.StandbyLag) {
	for _, s := range found {
		all = append(all, s.Lags...)
	}
	return all
}
