package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Every new node is a learner until it has caught up and asks for a vote. A permanent one (Member.Learner) does not ask before it is promoted.

var errLearnerFounds = errors.New("a learner cannot found a cluster or bring data: start it with a new data folder next to nodes that vote, or without --learner")

// hasWantedRole reports whether the node is the kind of member of a shard, voter or learner, that it wants to be.
func (s *state) hasWantedRole(in replicaState) bool {
	return slices.Contains(in.Voters, s.Self.ID) || (s.StaysLearner() || s.Voteless) && slices.Contains(in.Learners, s.Self.ID)
}

// recordAdmission stores that the node has been admitted in the role that it wants. A promoted node keeps its copies of all shards until
// the layout says which it needs. In a standby region the layout decides whether a node votes, so that a switchover can give it a vote.
func (n *Node) recordAdmission() error {
	own, l := n.state(), n.opts.Layout()
	return n.commit(func(r *noderecord.Record) {
		r.Admitted = r.Admitted || own.hasWantedRole(own.replicaState)
		if l.IsStandby(r.Self.Address) && r.Self.Region != "" && r.Self.Region != l.Region {
			r.Promoted, r.Self.Learner = false, false
		}
		if r.Promoted && r.Admitted && (len(l.Shards) == 0 || slices.Contains(l.Shards[0].Nodes, r.Self.Address)) {
			r.Promoted, r.Self.Learner = false, false
		}
	})
}

// requestPromotion makes a permanent learner ask for a vote from now on.
func (n *Node) requestPromotion() error {
	return n.commit(func(r *noderecord.Record) {
		if r.StaysLearner() {
			r.Promoted, r.Admitted = true, false
		}
	})
}

func (n *Node) promote(ctx context.Context, r wire.Request) (string, error) {
	status := n.Status(ctx)
	i := slices.IndexFunc(status.Nodes, func(s health.NodeStatus) bool { return s.Address == r.Node })
	if i < 0 {
		return "", noMember(r.Node)
	}
	switch s, l := &status.Nodes[i], n.opts.Layout(); {
	case s.Standby:
		return "", fmt.Errorf("%s is in the standby region %s, whose nodes get their votes together: see `metaq cluster switchover`", r.Node, s.Region)
	case s.Spare:
		return fmt.Sprintf("%s has its share of the shards. It has no vote in %s, which has enough voters, or enough in that zone", r.Node, n.control.name), n.checkSettled()
	case s.Role != health.RoleLearner && r.DryRun:
		return r.Node + " votes already", nil
	case s.Role != health.RoleLearner:
		return fmt.Sprintf("%s votes. Now %s", r.Node, status.Summary), n.checkSettled()
	case !s.Up:
		return "", fmt.Errorf("%s has to be up to be promoted: %s", r.Node, s.Problem)
	case r.DryRun:
		return outcome(l.Changes(l.Balance(append(n.hosts(l), r.Node))), "%s would vote", r.Node), nil
	}
	if err := n.peerAt(r.Node).Call(ctx, wire.Request{Op: wire.OpVolunteer}, new(string)); err != nil {
		return "", fmt.Errorf("promote %s: %w", r.Node, err)
	}
	return "", wire.Pending(r.Node + " votes as soon as it has caught up")
}
