package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Every new node is a learner until it has caught up and asks for a vote. A permanent one (Member.Learner) does not ask before it is promoted.

var errLearnerFounds = errors.New("a learner cannot found a cluster or bring data: start it with an empty data folder next to nodes that vote, or without --learner")

// Promote returns when the learner at an address votes and has its share of the shards.
func (o Operator) Promote(ctx context.Context, node string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, request{Op: opPromote, Node: node, DryRun: dryRun})
}

func (r *Record) staysLearner() bool { return r.Self.Learner && !r.Promoted }

// placed says that the node is the kind of member of a shard that it wants to be.
func (s *state) placed(in replicaState) bool {
	return slices.Contains(in.Voters, s.Self.ID) || (s.staysLearner() || s.Voteless) && slices.Contains(in.Learners, s.Self.ID)
}

// noteAdmission stores that the node has its place. A promoted one keeps its copies of all shards until the layout says which it needs.
// In a standby region the layout says whether a node votes, so that a switchover can give it a vote.
func (n *Node) noteAdmission() error {
	own, l := n.state(), n.opts.Layout()
	return n.commit(func(r *Record) {
		r.Admitted = r.Admitted || own.placed(own.replicaState)
		if l.IsStandby(r.Self.Address) && r.Self.Region != "" && r.Self.Region != l.Region {
			r.Promoted, r.Self.Learner = false, false
		}
		if r.Promoted && r.Admitted && (len(l.Shards) == 0 || slices.Contains(l.Shards[0].Nodes, r.Self.Address)) {
			r.Promoted, r.Self.Learner = false, false
		}
	})
}

// volunteer has a permanent learner ask for a vote from now on.
func (n *Node) volunteer() error {
	return n.commit(func(r *Record) {
		if r.staysLearner() {
			r.Promoted, r.Admitted = true, false
		}
	})
}

func (n *Node) promote(ctx context.Context, r request) (string, error) {
	status := n.Status(ctx)
	i := slices.IndexFunc(status.Nodes, func(s NodeStatus) bool { return s.Address == r.Node })
	if i < 0 {
		return "", noMember(r.Node)
	}
	switch s, l := &status.Nodes[i], n.opts.Layout(); {
	case s.Standby:
		return "", fmt.Errorf("%s is in the standby region %s, whose nodes get their votes together: see `metaq cluster switchover`", r.Node, s.Region)
	case s.Spare:
		return fmt.Sprintf("%s has its share of the shards. It has no vote in %s, where its zone would have too many", r.Node, n.control.name), n.settled()
	case s.Role != roleLearner && r.DryRun:
		return r.Node + " votes already", nil
	case s.Role != roleLearner:
		return fmt.Sprintf("%s votes. Now %s", r.Node, status.Summary), n.settled()
	case !s.Up:
		return "", fmt.Errorf("%s has to be up to be promoted: %s", r.Node, s.Problem)
	case r.DryRun:
		return outcome(l.Changes(l.Balance(append(n.hosts(l), r.Node))), "%s would vote", r.Node), nil
	}
	if err := n.at(r.Node).call(ctx, request{Op: opVolunteer}, new(string)); err != nil {
		return "", fmt.Errorf("promote %s: %w", r.Node, err)
	}
	return "", pending(r.Node + " votes as soon as it has caught up")
}
