package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/takeover"
)

const roleLeader, roleFollower, roleLearner = "leader", "follower", "learner"

// Status is a cluster as one of its nodes sees it. Leader, Term and Nodes are those of the control shard, which is on all nodes.
type Status struct {
	Leader   string        `json:"leader"` // its address; empty if there is none
	Term     uint64        `json:"term"`
	Survives int           `json:"survives"` // how many more nodes may fail before any shard stops; negative if too many have
	Summary  string        `json:"summary"`  // the same in words
	Nodes    []NodeStatus  `json:"nodes"`
	Shards   []ShardStatus `json:"shards"` // the control shard first

	ActiveRegion string          `json:"activeRegion,omitempty"` // whose nodes vote and lead
	Zones        []ZoneStatus    `json:"zones,omitempty"`
	Standby      []StandbyStatus `json:"standby,omitempty"`

	Snapshots []SnapshotStatus `json:"snapshots,omitempty"`
	Losses    []Loss           `json:"losses,omitempty"` // of the last 30 days, oldest first

	Takeovers []takeover.Takeover `json:"takeovers,omitempty"` // oldest first
}

// ShardStatus is how a shard is.
type ShardStatus struct {
	Name      string       `json:"name"`
	Leader    string       `json:"leader"`              // the node's address; empty if there is none
	Preferred string       `json:"preferred,omitempty"` // where the lead returns to
	Term      uint64       `json:"term"`
	Survives  int          `json:"survives"`
	Waiting   string       `json:"waiting,omitempty"` // why it is not where it should be
	Lost      bool         `json:"lost,omitempty"`    // all nodes are up, and none has it
	Removing  bool         `json:"removing,omitempty"`
	Nodes     []NodeStatus `json:"nodes"`
}

// NodeStatus is how a member is.
type NodeStatus struct {
	Member
	Role        string `json:"role"`
	Up          bool   `json:"up"`
	CatchingUp  bool   `json:"catchingUp"`        // its vote does not count yet, or it trails the leader
	Failed      bool   `json:"failed,omitempty"`  // the node runs, but its replica is closed
	CutOff      bool   `json:"cutOff,omitempty"`  // its link to another member is broken
	BehindBytes int64  `json:"behindBytes"`       // of applied log, compared with the node that is furthest
	Port        int    `json:"port,omitempty"`    // of the shard, unless that is the control shard
	Leaving     bool   `json:"leaving,omitempty"` // its removal has begun
	Standby     bool   `json:"standby,omitempty"` // its region is not the active one
	Spare       bool   `json:"spare,omitempty"`   // it has no vote in the control shard, where its zone would have too many
	Encrypted   bool   `json:"encrypted"`         // its links to the other nodes all use TLS
	Version     string `json:"version,omitempty"`
	Problem     string `json:"problem,omitempty"`
}

// InSync says that the node has a vote, and that it counts.
func (s *NodeStatus) InSync() bool { return s.counts() && s.Role != roleLearner }

// joins says that the node is a learner on its way to a vote.
func (s *NodeStatus) joins() bool {
	return s.Role == roleLearner && !s.Learner && !s.Standby && !s.Spare
}

func (s *NodeStatus) counts() bool { return s.Up && !s.CatchingUp && !s.CutOff }

// Status asks all nodes how they are.
func (n *Node) Status(ctx context.Context) Status {
	own, l := n.state(), n.opts.Layout()
	found := n.surveyMembers(ctx, own)
	control := n.shardStatus(n.control.name, own.replicaState, found)
	for i, node := range control.Nodes {
		control.Nodes[i].Leaving = slices.Contains(l.Leaving, node.ID)
	}
	st, weakest := Status{Leader: control.Leader, Term: control.Term, Survives: control.Survives, Nodes: control.Nodes, Shards: []ShardStatus{control}}, ""
	for i := range l.Shards {
		s := &l.Shards[i]
		if i > 0 {
			st.Shards = append(st.Shards, n.shardStatus(s.Name, n.newest(s, found), found))
			st.Shards[i].Lost = lost(s, found)
		}
		st.Shards[i].Preferred, st.Shards[i].Waiting = s.Preferred, n.lacks(n.view.Load(), s)
		if st.Shards[i].Removing = s.Removal.Begun(); s.Removal.Begun() && st.Shards[i].Waiting == "" {
			st.Shards[i].Waiting = "is being removed: `metaq cluster rebalance --shards N` shows what is left on it"
		}
		if spare := st.Shards[i].Survives; spare < st.Survives {
			st.Survives, weakest = spare, ", because of shard "+s.Name
		}
	}
	if len(l.Shards) == 0 && own.FirstShards > 1 && st.Survives > 0 {
		st.Survives, weakest = 0, ", because its shards are not founded yet"
	}
	st.Summary, st.Snapshots = summarize(st.Nodes, st.Survives)+weakest, snapshots(found)
	st.ActiveRegion, st.Zones, st.Standby = n.ActiveRegion(), st.zones(l), st.standby(found)
	st.Losses, st.Takeovers = recentLosses(own.Losses, found), n.Takeovers()
	return st
}

// newest is the replica of a shard that knows its members best; if none answers, what the layout says.
func (n *Node) newest(shard *placement.Shard, found map[uint64]sighting) replicaState {
	best := replicaState{Voters: n.votersOf(shard)}
	for _, s := range found {
		if r := s.replica(shard.Name); s.err == nil && (r.Term > best.Term || r.Term == best.Term && !best.Leading && (r.Leading || r.Applied > best.Applied)) {
			best = r
		}
	}
	return best
}

// lost says that no member has a shard, nor is about to found it.
func lost(shard *placement.Shard, found map[uint64]sighting) bool {
	for id, s := range found {
		if h := s.Shards[shard.Name]; s.err != nil || h.Held || h.Epoch < shard.Epoch && slices.Contains(shard.Founders, id) {
			return false
		}
	}
	return true
}

// shardStatus is how the members are that one replica knows.
func (n *Node) shardStatus(name string, known replicaState, found map[uint64]sighting) ShardStatus {
	st, furthest, leader := ShardStatus{Name: name, Term: known.Term}, int64(0), new(state)
	for id, s := range found {
		if r := s.of(name); s.err == nil {
			if furthest = max(furthest, r.Applied); r.Leading && id == known.Leader {
				st.Leader, leader = s.address, r
			}
		}
	}
	l := n.opts.Layout()
	for _, id := range known.members() {
		m, _ := n.Member(id)
		s, member := found[id]
		r, node := s.of(name), NodeStatus{Member: m, Role: roleFollower, Port: s.Shards[name].Port}
		node.Standby, node.Spare = l.IsStandby(m.Address), l.Find(name) != nil && slices.Contains(l.Find(name).Spare, m.Address)
		if slices.Contains(known.Learners, id) {
			node.Role = roleLearner
		} else if leader.Leading && id == known.Leader {
			node.Role = roleLeader
		}
		switch {
		case !member:
			s.err = errReplaced
		case s.err != nil:
		case s.Failed[name] != "":
			node.Failed, s.err = true, fmt.Errorf("its replica has failed, and is opened again from time to time: %s", s.Failed[name])
		case len(r.Voters) == 0:
			s.err = errNoReplica
		default:
			gap, trails := r.checkGap(leader), slices.Contains(leader.Trailing, id)
			node.Up, node.CatchingUp, node.Version, node.BehindBytes = true, r.InDoubt || r.Full || gap != nil || trails, s.Version, furthest-r.Applied
			node.Encrypted = s.encryptsAll()
			s.err = cmp.Or(gap, r.checkDisk(), s.checkClock())
		}
		if s.err != nil {
			node.Problem = s.err.Error()
		}
		st.Nodes = append(st.Nodes, node)
	}
	slices.SortStableFunc(st.Nodes, func(a, b NodeStatus) int { return cmp.Compare(a.Address, b.Address) })
	markBrokenLinks(st.Nodes, found)
	st.Survives, _ = tolerance(st.Nodes)
	if st.Leader == "" {
		st.Survives = min(st.Survives, 0)
	}
	return st
}

// markBrokenLinks counts one end of each broken link between two voters as cut off: if a third voter fails, those two cannot form a majority.
func markBrokenLinks(nodes []NodeStatus, found map[uint64]sighting) {
	for i := range nodes {
		for j := range i {
			kept, cut := &nodes[j], &nodes[i]
			a, b := found[kept.ID], found[cut.ID]
			if !kept.Up || !cut.Up || kept.Role == roleLearner || cut.Role == roleLearner || !a.deafTo(cut.ID) && !b.deafTo(kept.ID) {
				continue
			}
			if cut.Role == roleLeader || !kept.counts() {
				kept, cut = cut, kept
			}
			cut.CutOff, cut.Problem = true, cmp.Or(cut.Problem, fmt.Sprintf("its link to %s is broken: check the network between the two", kept.Address))
		}
	}
}

func countVoters(nodes []NodeStatus) (ready, all int) {
	for _, s := range nodes {
		if s.Role == roleLearner {
			continue
		}
		if all++; s.counts() {
			ready++
		}
	}
	return ready, all
}

// tolerance says how many more voters may fail.
func tolerance(nodes []NodeStatus) (spare int, summary string) {
	ready, all := countVoters(nodes)
	spare = ready - (all/2 + 1)
	return spare, summarize(nodes, spare)
}

func summarize(nodes []NodeStatus, spare int) string {
	verdict := fmt.Sprintf("survives the failure of %d", spare)
	if spare < 0 {
		verdict = fmt.Sprintf("needs %d more to serve", -spare)
	} else if spare == 0 {
		verdict = "stops serving if one of them fails"
	}
	ready, all := countVoters(nodes)
	return fmt.Sprintf("%d of %d voters are ready: the cluster %s", ready, all, verdict)
}
