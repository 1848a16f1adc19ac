package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/server"
)

// A Cluster is a list of nodes, whether they run or not.
type Cluster []*Node

// addresses are sorted and distinct.
func (c Cluster) addresses() (all []string) {
	for _, n := range c {
		all = append(all, n.addr)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Isolate cuts the links between a node and all others, until [Cluster.Heal].
func (c Cluster) Isolate(n *Node) {
	if !n.isolated.Swap(true) {
		c.eachOther(n, n.CutLink)
	}
}

// Heal ends the isolation of a node. Its links to other isolated nodes stay cut.
func (c Cluster) Heal(n *Node) {
	if n.isolated.Swap(false) {
		c.eachOther(n, n.RestoreLink)
	}
}

func (c Cluster) eachOther(n *Node, f func(*Node)) {
	for _, other := range c {
		if other != n {
			f(other)
		}
	}
}

// WaitHealthy waits until each node reports that the cluster survives a failure. It fails at once if a node is down or isolated.
func (c Cluster) WaitHealthy() (err error) {
	for _, n := range c {
		poll(statusInterval, func(ctx context.Context) bool {
			if i := slices.IndexFunc(c, (*Node).unavailable); i >= 0 {
				err = fmt.Errorf("the cluster cannot become healthy: node %s is down or cut off", c[i].addr)
				return true
			}
			if err = n.healthy(ctx); err != nil {
				err = fmt.Errorf("the cluster does not become healthy: node %s: %w", n.addr, err)
			}
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// healthy returns the reason why the cluster, as this node sees it, would not survive a failure.
func (n *Node) healthy(ctx context.Context) error {
	s, err := operator.Client{Address: n.addr, Secret: n.process.Load().config.Settings["cluster-secret"]}.Status(ctx)
	if err == nil && (s.Leader == "" || s.Survives < 1) {
		err = errors.New(s.Summary)
	}
	return err
}

// Leader is the broker that leads a shard, and where it runs.
type Leader struct {
	*broker.Broker
	Server *server.Server
	Node   *Node
}

// ErrNoLeader says that no available node leads the shard. A function returns it to have [Cluster.AtLeader] call it again.
var ErrNoLeader = errors.New("no leader serves: two nodes have to run and reach each other, and all three after two were killed")

// AtLeader calls f with the leader of a shard, and retries if that broker has lost leadership without changing anything. "" names the first
// shard. Isolated nodes are ignored. The leader's server stays open during the call.
func (c Cluster) AtLeader(shard string, f func(context.Context, Leader) error) (err error) {
	poll(time.Millisecond, func(ctx context.Context) bool {
		return slices.ContainsFunc(c, func(n *Node) bool {
			err = n.ifLeader(ctx, shard, f)
			return err == nil || !errors.Is(err, ErrNoLeader) && refusal.Of(err).Detail != refusal.NoLeader
		})
	})
	return err
}

// ifLeader calls f if the node leads a shard. Errors: ErrNoLeader, those of f.
func (n *Node) ifLeader(ctx context.Context, shard string, f func(context.Context, Leader) error) error {
	if n.unavailable() {
		return ErrNoLeader
	}
	p := n.process.Load()
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.server == nil {
		return ErrNoLeader
	}
	shards := p.server.Shards()
	if shard = cmp.Or(shard, shards[0]); !slices.Contains(shards, shard) && p.server.Leader(shards[0]).Here {
		return fmt.Errorf("there is no shard %q, only %q", shard, shards)
	}
	b, release := p.server.Borrow(shard)
	defer release()
	if b == nil || !b.Leader().Here {
		return ErrNoLeader
	}
	return f(ctx, Leader{Broker: b, Server: p.server, Node: n})
}
