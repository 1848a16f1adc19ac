package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/placement"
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

// hosts are the addresses of the nodes that shards may be placed on, in order. There are none while that of a voter is not known.
func (n *Node) hosts(l placement.Layout) (addresses []string) {
	for _, id := range n.control.state().Voters {
		m, known := n.Member(id)
		if !known {
			return nil
		}
		if !slices.Contains(l.Leaving, id) {
			addresses = append(addresses, m.Address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// plan is a layout with so many shards at least, balanced over the nodes that there are now.
func (n *Node) plan(l placement.Layout, shards int) placement.Layout {
	next, members := l.Grow(n.control.name, shards), n.control.state().members()
	if len(l.Shards) == 0 {
		next.Shards[0].Preferred = n.Self().Address // the lead need not move
	}
	next.Leaving = slices.DeleteFunc(next.Leaving, func(id uint64) bool { return !slices.Contains(members, id) })
	next = next.Balance(n.hosts(next))
	for i := max(len(l.Shards), 1); i < len(next.Shards); i++ {
		n.foundShard(&next.Shards[i])
	}
	return next
}

func (n *Node) foundShard(s *placement.Shard) { s.Founders, s.Epoch = n.votersOf(s), s.Epoch+1 }

// spread balances the shards whenever a node has come or gone, until ctx ends.
func (n *Node) spread(ctx context.Context) {
	for pause(ctx, urgentSurvey) {
		l := n.opts.Layout()
		if !n.control.state().Leading || n.fits(l) {
			continue
		}
		if err := n.replaceLayout(ctx, l, n.plan(l, 0)); err != nil {
			n.opts.Throttled.Warn("the shards are not spread over the nodes yet; it is tried again", "error", err)
		}
	}
}

// fits says that a layout is for the nodes that there are. New ones get no share while an old one is down: they may be meant to replace it, and
// would take replicas from those that work.
func (n *Node) fits(l placement.Layout) bool {
	if len(l.Shards) == 0 {
		return true
	}
	hosts, placed, v := n.hosts(l), l.Shards[0].Nodes, n.view.Load()
	gone := func(address string) bool { return !slices.Contains(hosts, address) }
	down := func(address string) bool { return v.peers[n.voterAt(address)].state == nil }
	return slices.Equal(hosts, placed) || len(placed) >= placement.Replicas && !slices.ContainsFunc(placed, gone) && slices.ContainsFunc(placed, down)
}

// replaceLayout stores the next layout, if it differs.
func (n *Node) replaceLayout(ctx context.Context, old, next placement.Layout) error {
	changes := old.Changes(next)
	if len(changes) == 0 && slices.Equal(old.Leaving, next.Leaving) {
		return nil
	}
	if err := n.opts.SaveLayout(ctx, next); err != nil {
		if n.opts.Layout().Version != old.Version || !n.control.state().Leading {
			return pending("the cluster is changing")
		}
		return err
	}
	n.opts.Log.Info("the shards are placed anew", "changes", strings.Join(changes, ". "))
	return nil
}

// settled returns nil when replicas and leads are where the layout wants them, else what is [pending].
func (n *Node) settled() error {
	l, v := n.opts.Layout(), n.view.Load()
	if !n.fits(l) {
		return pending("the shards are being placed")
	}
	var moving []string
	for i := range l.Shards {
		if what := n.lacks(v, &l.Shards[i]); what != "" {
			moving = append(moving, l.Shards[i].Name+" "+what)
		}
	}
	if len(moving) > 0 {
		return pending(fmt.Sprintf("%d of %d shards are in place: %s", len(l.Shards)-len(moving), len(l.Shards), strings.Join(moving, "; ")))
	}
	return nil
}

// lacks says what a shard is waiting for, or "".
func (n *Node) lacks(v *view, s *placement.Shard) string {
	id, _ := v.leader(s.Name)
	if id == 0 || !v.peers[id].replica(s.Name).Leading {
		return "has no leader"
	}
	leader := v.peers[id].replica(s.Name)
	for _, address := range s.Nodes {
		switch p, up := v.peers[n.voterAt(address)]; {
		case slices.Contains(leader.Voters, n.voterAt(address)):
		case !up:
			return "waits for " + address + ", which is down"
		default:
			return fmt.Sprintf("is copied to %s (%d %%)", address, p.percentOf(s.Name, leader))
		}
	}
	if len(leader.Outgoing) > 0 || s.Name != n.control.name && len(leader.Voters) > len(s.Nodes) {
		return "changes its members"
	}
	if v.awaitsLead(n.voterAt(s.Preferred), s.Name) {
		return "moves its lead to " + s.Preferred
	}
	return ""
}

// awaitsLead says that a shard's preferred node does not lead it, and is going to. One that is down or full is not waited for.
func (v *view) awaitsLead(preferred uint64, shard string) bool {
	p, up := v.peers[preferred]
	leader, _ := v.leader(shard)
	return up && preferred != leader && p.replica(shard).hasRoom()
}

// percentOf is how much of a leader's log a node has.
func (s *state) percentOf(shard string, leader replicaState) int64 {
	has := max(s.Copied[shard], s.replica(shard).Applied-leader.LogStart)
	return min(100, 100*has/max(leader.Applied-leader.LogStart, 1))
}

// inPlace says whether the replicas that this node should have serve; and whether all shards have leaders, this node where it is preferred.
func (n *Node) inPlace() (replicas, leads bool) {
	l, v, own := n.opts.Layout(), n.view.Load(), n.state()
	replicas, leads = (len(l.Shards) > 0 || own.FirstShards < 2) && (len(l.Shards) == 0 || len(own.Shards) == len(l.Shards)-1 && n.fits(l)), true
	for i, s := range l.Shards {
		id, _ := v.leader(s.Name)
		replicas = replicas && (i == 0 || !n.Wants(s.Name) || own.of(s.Name).serves())
		leads = leads && id != 0 && (s.Preferred != own.Self.Address || id == own.Self.ID)
	}
	return replicas, leads
}

// leadTime is how long a node that is otherwise ready waits for the leads to be in place.
const leadTime = 5 * time.Second

// watchReadiness closes ready when the node does its part, unless ctx ends first.
func (n *Node) watchReadiness(ctx context.Context) {
	for since := time.Now(); pause(ctx, retryPause); {
		own := n.state()
		if replicas, leads := n.inPlace(); !own.serves() || !own.Admitted || !replicas {
			since = time.Now()
		} else if leads || time.Since(since) > leadTime {
			close(n.ready)
			return
		}
	}
}

// AwaitReady returns when [Node.Ready] is closed or ctx ends. It gives up if a node of Options.Join does not run: who waits may be about to start that.
func (n *Node) AwaitReady(ctx context.Context) {
	down := func(s sighting) bool { return errors.Is(s.err, syscall.ECONNREFUSED) }
	for !slices.ContainsFunc(n.survey(ctx, n.named()...), down) {
		select {
		case <-n.ready:
			return
		case <-ctx.Done():
			return
		case <-time.After(urgentSurvey):
		}
	}
}
