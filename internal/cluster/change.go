package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// admit advances the node at an address by one step: from non-member to learner, or from learner to voter. The new voter replaces any voter
// that had the same address.
func (n *Node) admit(ctx context.Context, address string) error {
	s := n.survey(ctx, address)[0]
	if err := n.obstacle(&s); err != nil {
		return fmt.Errorf("the leader cannot work with %s: %w", address, err)
	}
	n.learn(s.Self, nil)
	standby, err := n.joinsStandby(s.Self)
	if err != nil && !s.Admitted {
		return err
	}
	if !slices.Contains(n.state().members(), s.Self.ID) {
		// The log gets only its id. After a restart, a member without a record would lose its replicas and block new data formats while it is down.
		if err := n.commit(func(*noderecord.Record) {}); err != nil {
			return fmt.Errorf("the leader cannot save the address %s: %w", address, err)
		}
	}
	n.changing.Lock()
	defer n.changing.Unlock()
	switch own, id := n.state(), s.Self.ID; {
	case s.Admitted || s.hasWantedRole(own.replicaState):
		return nil
	case standby && slices.Contains(own.Learners, id):
		return nil
	case s.StaysLearner():
		return n.changeMembers(ctx, own, own.Without(own.Voters, address), append(own.Without(own.Learners, address), id))
	case slices.Contains(own.Learners, id):
		return n.changeMembers(ctx, own, append(own.Without(own.Voters, address), id), own.Without(own.Learners, address))
	default:
		return n.changeMembers(ctx, own, own.Voters, append(own.Without(own.Learners, address), id))
	}
}

// changeMembers proposes new voters and learners for the control shard, and returns when the members differ from those in from. REQUIRES:
// n.changing has been held since from was read.
func (n *Node) changeMembers(ctx context.Context, from *state, voters, learners []uint64) error {
	if !from.Leading {
		return wire.ErrNoLeader
	}
	if err := n.control.shard.Load().ChangeMembers(voters, learners); err != nil {
		return err
	}
	voters, learners = slices.Sorted(slices.Values(voters)), slices.Sorted(slices.Values(learners))
	for period.Sleep(ctx, retryPause) {
		now := n.state()
		if slices.Equal(now.Voters, voters) && slices.Equal(now.Learners, learners) && len(now.Outgoing) == 0 {
			return nil
		}
		if now.Term != from.Term || !now.Leading {
			break
		}
	}
	return wire.Pending("the change of members is begun, and not confirmed yet")
}

func noMember(address string) error {
	return fmt.Errorf("%s is no member: name a node as `metaq cluster status` does", address)
}

func (n *Node) remove(ctx context.Context, r wire.Request) (string, error) {
	status, l := n.Status(ctx), n.opts.Layout()
	nodes := status.Nodes
	rest := slices.DeleteFunc(slices.Clone(nodes), func(s health.NodeStatus) bool { return s.Address == r.Node })
	spare, summary := health.Tolerance(rest)
	if len(l.Shards) > 1 {
		summary = health.Summarize(rest, min(spare, placement.Replicas/2))
	}
	switch {
	case len(rest) == len(nodes) && r.Again:
		return fmt.Sprintf("%s is removed. Now %s", r.Node, status.Summary), nil
	case len(rest) == len(nodes):
		return "", noMember(r.Node)
	case slices.ContainsFunc(nodes, func(s health.NodeStatus) bool { return s.Address == r.Node && s.IsJoining() && s.Up }):
		return "", fmt.Errorf("%s is joining, and would do so again: stop it first", r.Node)
	case spare < 0:
		return "", fmt.Errorf("without %s no majority would be up: first start or remove the nodes that are down", r.Node)
	}
	if s := n.survey(ctx, r.Node)[0]; s.err == nil && s.Cluster == n.record.Load().Cluster && !s.Admitted && !r.DryRun { // it would apply again
		return "", wire.Pending(r.Node + " has not completed its joining: wait for that, or stop it")
	}
	spool, err := n.checkSpool(ctx, r)
	if err != nil {
		return "", err
	}
	next := n.layoutWithout(l, r.Node)
	lines, err := n.checkSpace(ctx, l, next)
	if err != nil {
		return "", fmt.Errorf("%s cannot be removed yet: %w", r.Node, err)
	}
	if r.DryRun {
		return outcome(lines, "%s would be removed. Then %s", r.Node, summary) + spool.remark, nil
	}
	if err := cmp.Or(n.replaceLayout(ctx, l, next), n.checkSettled()); err != nil {
		return "", err
	}
	if r.Node == n.Self().Address {
		if _, err := n.moveLeader(ctx, wire.Request{}); err != nil {
			return "", err
		}
		period.Sleep(ctx, 2*retryPause) // a new leader changes nothing before it has heard its followers
		r.Forwarded = false
		return n.forward(ctx, r)
	}
	if spool.lost {
		if err := n.opts.Spools.Discard(ctx, r.Node, spool.messages); err != nil {
			return "", wire.Pending("the loss of the spool is not recorded yet: " + err.Error())
		}
	}
	n.changing.Lock()
	defer n.changing.Unlock()
	own := n.state()
	return fmt.Sprintf("%s is removed. Now %s", r.Node, summary) + spool.remark, n.changeMembers(ctx, own, own.Without(own.Voters, r.Node), own.Without(own.Learners, r.Node))
}

func (n *Node) moveLeader(ctx context.Context, r wire.Request) (string, error) {
	self, names := n.Self(), n.opts.Layout().Grow(n.control.name, 1).Names()
	if r.Shard = cmp.Or(r.Shard, names[0]); !slices.Contains(names, r.Shard) {
		return "", fmt.Errorf("there is no shard %s: name one of %s", r.Shard, strings.Join(names, ", "))
	}
	if len(n.opts.Layout().Shards) > 0 {
		return n.setPreferredLeader(ctx, r)
	}
	if r.Node == self.Address {
		return r.Node + " leads already", nil
	}
	to, err := successor(n.Status(ctx).Nodes, r.Node)
	if err != nil || r.DryRun {
		return fmt.Sprintf("the lead would move from %s to %s", self.Address, to.Address), err
	}
	for again := true; again; again = period.Sleep(ctx, retryPause) {
		switch n.state().Leader {
		case to.ID:
			return fmt.Sprintf("the lead has moved from %s to %s", self.Address, to.Address), nil
		case self.ID:
			if err := n.control.shard.Load().MoveLead(to.ID); err != nil && n.state().Leading {
				return "", fmt.Errorf("move the lead to %s: %w", to.Address, err)
			}
		case 0:
		default:
			return "", fmt.Errorf("another node than %s was elected: try again", to.Address)
		}
	}
	return "", fmt.Errorf("%s has not taken the lead: see `metaq cluster status`", to.Address)
}

// successor returns the follower at an address or, if address is empty, the follower with the least lag.
func successor(nodes []health.NodeStatus, address string) (best health.NodeStatus, err error) {
	for _, s := range nodes {
		if s.Role == health.RoleFollower && s.IsHealthy() && (address == "" || address == s.Address) && (best.ID == 0 || s.BehindBytes < best.BehindBytes) {
			best = s
		}
	}
	switch {
	case best.ID != 0:
		return best, nil
	case address != "" && !slices.ContainsFunc(nodes, func(s health.NodeStatus) bool { return s.Address == address }):
		return best, noMember(address)
	case slices.ContainsFunc(nodes, func(s health.NodeStatus) bool { return s.Address == address && s.Spare }):
		return best, fmt.Errorf("%s has no vote in the control shard, so it cannot lead that: `metaq cluster status --replicas` lists the voters", address)
	}
	return best, errors.New("only a follower that is up and has caught up can take the lead: see `metaq cluster status`")
}
