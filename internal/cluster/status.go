package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

const roleLeader, roleFollower, roleLearner = "leader", "follower", "learner"

// Status is a cluster as one of its nodes sees it.
type Status struct {
	Leader   string       `json:"leader"` // its address; empty if there is none
	Term     uint64       `json:"term"`
	Survives int          `json:"survives"` // how many more voters may fail; negative if too many have
	Summary  string       `json:"summary"`  // the same in words
	Nodes    []NodeStatus `json:"nodes"`
}

// NodeStatus is how a member is.
type NodeStatus struct {
	Member
	Role        string `json:"role"`
	Up          bool   `json:"up"`
	CatchingUp  bool   `json:"catchingUp"`  // its vote does not count yet
	BehindBytes int64  `json:"behindBytes"` // of applied log, compared with the node that is furthest
	Version     string `json:"version,omitempty"`
	Problem     string `json:"problem,omitempty"`
}

func (s *NodeStatus) counts() bool { return s.Up && !s.CatchingUp }

func (n *Node) status(ctx context.Context) Status {
	own := n.state()
	st := Status{Term: own.Term}
	var addresses []string
	for _, id := range own.members() {
		m, _ := own.find(id)
		node := NodeStatus{Member: m, Role: roleFollower}
		if slices.Contains(own.Learners, id) {
			node.Role = roleLearner
		}
		st.Nodes, addresses = append(st.Nodes, node), append(addresses, m.Address)
	}
	found, furthest, leader := n.survey(ctx, addresses...), int64(0), new(state)
	for i, s := range found {
		node, err := &st.Nodes[i], n.obstacle(&s)
		if err == nil && s.Self.ID != node.ID {
			err = errReplaced
		}
		if node.Up = err == nil; node.Up {
			node.CatchingUp, node.Version, furthest, err = s.InDoubt, s.Version, max(furthest, s.Applied), s.checkClock()
		}
		if node.Up && s.Leading && node.ID == own.Leader {
			node.Role, st.Leader, leader = roleLeader, node.Address, &found[i].state
		}
		if err != nil {
			node.Problem = err.Error()
		}
	}
	for i, s := range found {
		if node := &st.Nodes[i]; node.Up {
			node.BehindBytes = furthest - s.Applied
			if err := s.checkGap(leader); err != nil {
				node.CatchingUp, node.Problem = true, err.Error()
			}
		}
	}
	slices.SortStableFunc(st.Nodes, func(a, b NodeStatus) int { return cmp.Compare(a.Address, b.Address) })
	st.Survives, st.Summary = tolerance(st.Nodes)
	return st
}

// tolerance says how many more voters may fail.
func tolerance(nodes []NodeStatus) (spare int, summary string) {
	voters, up := 0, 0
	for _, s := range nodes {
		if s.Role == roleLearner {
			continue
		}
		if voters++; s.counts() {
			up++
		}
	}
	switch spare = up - (voters/2 + 1); {
	case spare < 0:
		summary = fmt.Sprintf("the cluster needs %d more to serve", -spare)
	case spare == 0:
		summary = "the cluster stops serving if one of them fails"
	default:
		summary = fmt.Sprintf("the cluster survives the failure of %d", spare)
	}
	return spare, fmt.Sprintf("%d of %d voters are ready: %s", up, voters, summary)
}
