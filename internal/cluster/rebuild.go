package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

// The control shard's leader rebuilds the replicas of a node that stays down. The layout is frozen meanwhile, so nothing else moves. A node without
// replicas is then no host until it returns. It remains a member, because its spool may have messages.

const (
	// Nothing is rebuilt while more than one node, and more than one in outageShare, is down: they are likely to return together.
	outageShare = 10
	// rebuildPause follows an attempt that has found no node with enough space.
	rebuildPause = time.Minute
)

// outages is what one leader knows of the hosts that are down.
type outages struct {
	since map[string]time.Time
	pause time.Time // until when nothing is tried
}

// upAddresses returns the addresses of the nodes in the view.
func (v *view) upAddresses() map[string]bool {
	up := make(map[string]bool, len(v.peers))
	for _, p := range v.peers {
		up[p.Self.Address] = true
	}
	return up
}

// update records which hosts are down, and returns the hosts whose replicas are due to be rebuilt.
func (o *outages) update(hosts []string, up map[string]bool, after time.Duration) (due []string) {
	maps.DeleteFunc(o.since, func(node string, _ time.Time) bool { return up[node] || !slices.Contains(hosts, node) })
	for _, node := range hosts {
		if !up[node] && o.since[node].IsZero() {
			o.since[node] = time.Now()
		}
		if !up[node] && after > 0 && time.Since(o.since[node]) >= after {
			due = append(due, node)
		}
	}
	if down := len(o.since); down > max(1, len(hosts)/outageShare) || len(hosts)-down < placement.Replicas || time.Now().Before(o.pause) {
		return nil
	}
	return due
}

// rebuild returns the layout after the next step of rebuilding; the same if there is none to take.
func (n *Node) rebuild(ctx context.Context, l placement.Layout, v *view, o *outages) placement.Layout {
	if len(l.Shards) < 2 {
		return l
	}
	up, settings := v.upAddresses(), n.scaling()
	down := func(node string) bool { return !up[node] }
	if absent := slices.DeleteFunc(slices.Clone(l.Rebuilt), func(node string) bool { return up[node] }); len(absent) < len(l.Rebuilt) {
		l.Rebuilt = absent
		return l
	}
	due := o.update(l.Shards[0].Nodes, up, settings.RebuildAfter)
	if len(due) == 0 || !n.layoutIsFrozen(l) {
		return l
	}
	moving := n.countMoving(l, v, down)
	for _, node := range due {
		kept := l.KeptBy(node)
		if len(kept) == 0 && moving == 0 {
			next := l
			next.ScaleOut = l.ScaleOut || settings.ScaleOut // then the layout assigns the votes, also in a small cluster
			return n.plan(next.WithRebuilt(node), 0).Avoid(l, down)
		}
		kept = slices.DeleteFunc(kept, func(shard string) bool { id, _ := v.leader(shard); return id == 0 }) // nothing could be copied
		if len(kept) == 0 || moving >= settings.RebuildShards {
			continue
		}
		next := n.evacuate(ctx, l, node, kept, settings.RebuildShards-moving, down)
		if !l.Differs(next) {
			o.pause = time.Now().Add(rebuildPause)
			n.opts.Log.Warn("the replicas of a node that is down cannot be rebuilt: no other node has room for them", "node", node)
		}
		return next
	}
	return l
}

// countMoving counts the shards whose nodes are all up, and are not their voters yet.
func (n *Node) countMoving(l placement.Layout, v *view, down func(string) bool) (count int) {
	for i := 1; i < len(l.Shards); i++ {
		s := &l.Shards[i]
		if id, _ := v.leader(s.Name); id != 0 && !slices.ContainsFunc(s.Nodes, down) && !slices.Equal(v.peers[id].replica(s.Name).Voters, n.votersOf(s)) {
			count++
		}
	}
	return count
}

// evacuate moves up to count of some shards from a node to others that are up and have the disk space.
func (n *Node) evacuate(ctx context.Context, l placement.Layout, node string, shards []string, count int, down func(string) bool) placement.Layout {
	next, space := l, n.surveySpace(ctx, l)
	for _, shard := range shards {
		for full := map[string]bool{}; count > 0; {
			tried, to := next.Evacuate(shard, node, func(other string) bool { return down(other) || full[other] })
			if to == "" {
				break
			}
			if _, err := space.Check(l, tried); err == nil {
				next, count = tried, count-1
				break
			}
			full[to] = true
		}
	}
	return next
}
