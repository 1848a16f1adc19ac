package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// This file has the operators' requests to the control shard's leader. A long request answers that it is pending. The client repeats the
// request, and each repetition does the remaining work.

// outcome formats the result of a command: a sentence, followed by the changes of the layout.
func outcome(changes []string, format string, args ...any) string {
	return strings.Join(append([]string{fmt.Sprintf(format, args...)}, changes...), "\n  ")
}

// joined returns the node that runs at an address once it is a member.
func (n *Node) joined(ctx context.Context, address string) (noderecord.Member, error) {
	s, own := n.survey(ctx, address)[0], n.state()
	switch err := n.obstacle(&s); {
	case s.err != nil:
		return s.Self, wire.Pending(fmt.Sprintf("start %[1]s with a new data folder and --join %[1]s,%s (%v)", address, own.Self.Address, s.err))
	case err != nil && len(s.Voters) > 0:
		return s.Self, fmt.Errorf("%s cannot be added: %w", address, err)
	case s.Self.Address != "" && s.Self.Address != address:
		return s.Self, fmt.Errorf("the node at %s calls itself %s: name it as its --join does", address, s.Self.Address)
	case err != nil || !s.serves() || !slices.Contains(own.members(), s.Self.ID):
		return s.Self, wire.Pending(fmt.Sprintf("%s is copied to %s (%d %%)", n.control.name, address, s.percentOf(n.control.name, own.replicaState)))
	}
	return s.Self, nil
}

func checkAddress(address string) error {
	if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" {
		return fmt.Errorf("%q is not the host:port of a node's broker port", address)
	}
	return nil
}

// checkJoin runs [Node.checkSpace] for a joining node that gets its share of the shards. replaced is the node that it replaces, or "".
func (n *Node) checkJoin(ctx context.Context, address, replaced string) (lines []string, err error) {
	l := n.explicitLayout(n.opts.Layout())
	hosts, next := append(n.hosts(l), address), l
	if _, up := n.view.Load().peers[n.voterAt(replaced)]; up {
		next = l.Balance(hosts)
	}
	return n.checkSpace(ctx, l, next.Balance(slices.DeleteFunc(hosts, func(a string) bool { return a == replaced })))
}

// add waits until a node has joined by itself and has its share of the shards. A pending removal of the node is cancelled.
func (n *Node) add(ctx context.Context, r wire.Request) (string, error) {
	if err := checkAddress(r.Node); err != nil {
		return "", err
	}
	lines, err := n.checkJoin(ctx, r.Node, "")
	if err != nil {
		return "", err
	}
	if r.DryRun {
		return outcome(lines, "%s would be a member", r.Node), nil
	}
	m, err := n.joined(ctx, r.Node)
	if err != nil {
		return "", err
	}
	l := n.opts.Layout()
	next := l.Clone()
	next.Leaving = slices.DeleteFunc(next.Leaving, func(id uint64) bool { return id == m.ID })
	if len(l.Shards) > 0 && n.layoutIsCurrent(l) && slices.Contains(l.Shards[0].Nodes, r.Node) { // automatic placement may have left it out for lack of space
		if planned := n.planWithinSpace(ctx, next); gainsReplicas(l, planned) {
			next = planned
		}
	}
	if err := cmp.Or(n.replaceLayout(ctx, l, next), n.checkSettled()); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s is a member. Now %s", r.Node, n.Status(ctx).Summary), nil
}

// replace removes a node once another one has joined.
func (n *Node) replace(ctx context.Context, r wire.Request) (string, error) {
	if err := checkAddress(r.By); err != nil {
		return "", err
	}
	switch {
	case !r.Again && !slices.ContainsFunc(n.Members(), func(m noderecord.Member) bool { return m.Address == r.Node }):
		return "", noMember(r.Node)
	case r.By == r.Node:
		return n.add(ctx, r)
	case r.DryRun || n.voterAt(r.By) == 0: // later, remove does the check
		lines, err := n.checkJoin(ctx, r.By, r.Node)
		if err != nil {
			return "", err
		}
		if r.DryRun {
			return outcome(lines, "%s would be added, and then %s removed", r.By, r.Node), nil
		}
	}
	if _, err := n.joined(ctx, r.By); err != nil {
		return "", err
	}
	return n.remove(ctx, r)
}

// layoutWithout returns the layout in which the node at an address has no replicas.
func (n *Node) layoutWithout(l placement.Layout, address string) placement.Layout {
	id := n.voterAt(address)
	if len(l.Shards) == 0 || id == 0 || slices.Contains(l.Leaving, id) {
		return l
	}
	l.Leaving = append(slices.Clone(l.Leaving), id)
	v := n.view.Load()
	return n.plan(l, 0).Avoid(l, func(node string) bool { return v.peers[n.voterAt(node)].state == nil })
}

// rebalance adds or removes shards, and spreads replicas and leads evenly.
func (n *Node) rebalance(ctx context.Context, r wire.Request) (string, error) {
	if report, err := n.shrink(ctx, r, max(len(n.opts.Layout().Shards), 1)); report != "" || err != nil {
		return report, err
	}
	l, status := n.opts.Layout(), n.Status(ctx)
	if r.Shards = max(r.Shards, len(l.Shards), 1); r.Shards == 1 {
		return "there is one shard, on all nodes; --shards adds more", nil
	}
	next := n.plan(l, r.Shards)
	for _, s := range status.Shards {
		if target := next.Find(s.Name); s.Lost && target != nil {
			n.foundShard(target)
		}
	}
	loads := n.meter.loads()
	if !r.Again { // a load that shifts must not keep the command from ending
		next = next.Level(loads)
	}
	changes := l.Changes(next)
	if err := status.CheckAllReady(); len(changes) > 0 && err != nil {
		return "", err
	}
	lines, err := n.checkSpace(ctx, l, next)
	if err != nil {
		return "", err
	}
	if r.DryRun {
		return outcome(append(describeLevels(l, next, loads), lines...), "%d of %d shards would change", len(changes), r.Shards), nil
	}
	if err := cmp.Or(n.replaceLayout(ctx, l, next), n.checkSettled()); err != nil {
		return "", err
	}
	return fmt.Sprintf("%d shards are spread over %d nodes", r.Shards, len(next.Shards[0].Nodes)), nil
}

// describeLevels says how far the fullest nodes are above the mean, before and after a change.
func describeLevels(old, next placement.Layout, loads placement.Loads) (lines []string) {
	traffic, disk := old.Imbalance(loads)
	nextTraffic, nextDisk := next.Imbalance(loads)
	if traffic > 0 {
		lines = append(lines, fmt.Sprintf("the busiest node has %.2f times the mean traffic, and would have %.2f", traffic, nextTraffic))
	}
	if disk > 0 {
		lines = append(lines, fmt.Sprintf("the fullest node has %.2f times the mean disk use, and would have %.2f", disk, nextDisk))
	}
	return lines
}

// setPreferredLeader moves leadership in a cluster that has a layout, by changing the shard's preferred leader.
func (n *Node) setPreferredLeader(ctx context.Context, r wire.Request) (string, error) {
	l, shards := n.opts.Layout(), n.Status(ctx).Shards
	next := l.Clone()
	s, i := next.Find(r.Shard), slices.IndexFunc(shards, func(o health.ShardStatus) bool { return o.Name == r.Shard })
	if s == nil || i < 0 {
		return "", fmt.Errorf("shard %s has just been removed", r.Shard)
	}
	now := shards[i]
	if r.Node != "" && n.voterAt(r.Node) != 0 && !slices.Contains(s.Nodes, r.Node) {
		return "", fmt.Errorf("%s does not keep shard %s: name one of %s", r.Node, s.Name, strings.Join(s.Nodes, ", "))
	}
	done := r.Node + " leads already"
	s.Preferred = r.Node
	if r.Node == "" || r.Node != now.Leader {
		to, err := successor(slices.DeleteFunc(now.Nodes, func(o health.NodeStatus) bool { return !slices.Contains(s.Nodes, o.Address) }), r.Node)
		if err != nil || r.DryRun {
			return fmt.Sprintf("the lead would move from %s to %s", now.Leader, to.Address), err
		}
		s.Preferred, done = to.Address, fmt.Sprintf("the lead has moved from %s to %s", now.Leader, to.Address)
	}
	if r.DryRun {
		return done, nil
	}
	if err := n.replaceLayout(ctx, l, next); err != nil {
		return "", err
	}
	for again := true; again; again = period.Sleep(ctx, retryPause) {
		if id, _, _ := n.Leader(s.Name); id == n.voterAt(s.Preferred) {
			return done, nil
		}
	}
	return "", fmt.Errorf("%s has not taken the lead: see `metaq cluster status`", s.Preferred)
}
