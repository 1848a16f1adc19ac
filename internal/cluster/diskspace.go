package cluster

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/diskspace"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// surveySpace asks the nodes of a layout for their disks and the sizes of their logs.
func (n *Node) surveySpace(ctx context.Context, next placement.Layout) *diskspace.Survey {
	p := &diskspace.Survey{Nodes: map[string]*diskspace.Node{}, LogBytes: map[string]int64{}, SegmentBytes: n.record.Load().SegmentBytes}
	addresses := slices.Clone(next.Shards[0].Nodes)
	for _, m := range n.Members() {
		addresses = append(addresses, m.Address)
	}
	slices.Sort(addresses)
	for _, s := range n.survey(ctx, slices.Compact(addresses)...) {
		if s.err != nil {
			continue
		}
		node := &diskspace.Node{Disk: s.Disk, Joining: s.Self.ID != 0 && !s.Admitted, HasData: s.HasData, Copied: s.Copied, Open: map[string]bool{}}
		p.Nodes[s.address] = node
		for _, name := range next.Names() {
			r := s.replica(name)
			node.Open[name], p.LogBytes[name] = len(r.Voters) > 0, max(p.LogBytes[name], r.Applied-r.LogStart-r.Saved)
		}
	}
	return p
}

// gainsReplicas reports whether some node keeps a shard in the next layout that it does not keep in the old one.
func gainsReplicas(old, next placement.Layout) bool {
	return slices.ContainsFunc(next.Shards, func(s placement.Shard) bool {
		before := old.Find(s.Name)
		return before == nil || slices.ContainsFunc(s.Nodes, func(address string) bool { return !slices.Contains(before.Nodes, address) })
	})
}

// explicitLayout returns a layout that lists the control shard, even if that is the only shard.
func (n *Node) explicitLayout(l placement.Layout) placement.Layout {
	if len(l.Shards) > 0 {
		return l
	}
	return l.Grow(n.control.name, 1).Balance(n.hosts(l))
}

// checkSpace refuses a change of the layout for which a node has no disk space. Otherwise it returns the changes and warnings, for a dry run.
func (n *Node) checkSpace(ctx context.Context, old, next placement.Layout) (lines []string, err error) {
	if len(next.Shards) == 0 {
		return nil, nil
	}
	if len(next.Shards) > 1 {
		lines = old.Changes(next)
	}
	warnings, err := n.surveySpace(ctx, next).Check(n.explicitLayout(old), next)
	if err != nil {
		return nil, err
	}
	return append(lines, warnings...), nil
}

// planWithinSpace returns the layout for the current nodes, without the moves for which a node has no disk space. Refusing the whole layout
// would keep the nodes from becoming ready.
func (n *Node) planWithinSpace(ctx context.Context, old placement.Layout) placement.Layout {
	next := n.plan(old, 0)
	if !gainsReplicas(old, next) {
		return next
	}
	next, refusals := n.surveySpace(ctx, next).Fit(old, next)
	for _, err := range refusals {
		n.opts.Log.Warn("a node does not get its share of the shards; once it has room, run `metaq cluster rebalance`", "reason", err)
	}
	return next
}
