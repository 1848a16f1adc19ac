package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// inOtherRegion reports whether a node is in another region, so that the link is assumed to have high latency and low bandwidth.
func (n *Node) inOtherRegion(id uint64) bool {
	m, _ := n.Member(id)
	return m.Region != "" && n.Self().Region != "" && m.Region != n.Self().Region
}

// StandbyLags returns how far the standby nodes are behind in the shards that this node leads. It may read the disk.
func (n *Node) StandbyLags() (lags []health.StandbyLag) {
	for _, r := range n.attached() {
		own, l := r.state(), n.opts.Layout()
		for _, m := range n.Members() {
			if own.Leading && l.IsStandby(m.Address) && m.ID != own.Leader {
				bytes, age := r.lagOf(m.ID, own)
				lags = append(lags, health.StandbyLag{Shard: r.name, Node: m.Address, Region: m.Region, Bytes: bytes, Age: age})
			}
		}
	}
	return lags
}

// lagOf measures by what a node has confirmed to this leader or, if that is less, by its last state. One that was never heard lacks the whole log.
func (r *Replica) lagOf(id uint64, own replicaState) (bytes int64, age time.Duration) {
	s, has := r.shard.Load(), int64(0)
	r.node.mu.Lock()
	if last := r.node.lastHeard[id]; last != nil {
		has = last.replica(r.name).Applied
	}
	r.node.mu.Unlock()
	if has = max(has, int64(s.ConfirmedEnd(id))); has >= own.Applied {
		return 0, 0
	}
	_ = s.Log().Iterate(max(message.Position(has), s.Log().Start()), func(f commitlog.Frame) error { // the error ends it; damage has an alarm of its own
		age = max(time.Since(time.UnixMilli(f.Time)), 0)
		return io.EOF
	})
	return own.Applied - has, age
}

// switchOver only changes the layout. Each shard's leader then moves the votes by joint consensus, so nothing is lost whatever fails meanwhile.
func (n *Node) switchOver(ctx context.Context, r wire.Request) (string, error) {
	l, region := n.opts.Layout(), r.Node
	switch {
	case l.Region == "":
		return "", errors.New("the cluster has no regions: start its voters with one --region, and the nodes of a standby with another")
	case l.Region == region && r.DryRun:
		return region + " is the active region already", nil
	case l.Region != region && r.Again:
		return "", fmt.Errorf("another change has come between, and the active region is %s: see `metaq cluster status`, and repeat the command if need be", l.Region)
	case l.Region != region:
		status := n.Status(ctx)
		if err := status.CheckRegion(region); err != nil {
			return "", err
		}
		next := n.balanceAndFound(l, l.SwitchTo(region, n.roster(l)))
		if err := status.CheckCopies(next); err != nil {
			return "", err
		}
		lines := l.Changes(next)
		if r.DryRun {
			if len(next.Shards[0].Nodes) < placement.Replicas {
				lines = append(lines, region+" has fewer than three nodes, so the cluster would survive no failure")
			}
			return outcome(lines, "%s would be the active region, and %s a standby", region, l.Region), nil
		}
		if err := n.replaceLayout(ctx, l, next); err != nil {
			return "", err
		}
	}
	if err := n.checkSettled(); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s is the active region. Now %s", region, n.Status(ctx).Summary), nil
}
