package torture

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

const minNodes, maxNodes = 3, 5

const resizeName, restartName = "add or remove node", "rolling restart"

func init() {
	register(feature{name: "move lead", traits: Survivable, operate: moveLead})
	register(feature{name: resizeName, traits: Exclusive | Retires | MovesShards, change: resizeCluster})
	register(feature{name: restartName, traits: Exclusive, change: restartNodes})
}

func moveLead(a *actor) {
	status, err := a.status()
	if err != nil || len(status.Shards) == 0 {
		return
	}
	shard := pick(a.random, status.Shards...).Name
	e := a.operation(shard)
	e.place.shard = shard
	_ = a.record(e, func() error { // a fault may prevent it
		return a.command(func(ctx context.Context, o operator.Client) (string, error) {
			o.Shard = shard
			return o.MoveLeader(ctx, "", false)
		})
	})
}

func resizeCluster(a *actor) {
	if nodes := len(a.cluster.Nodes()); nodes > minNodes && (nodes == maxNodes || !a.oneIn(3)) {
		a.removeNode(a.anyNode())
	} else if status, known := a.awaitStatus(); known {
		node := a.cluster.AddNode(status.ActiveRegion)
		a.complete(a.operation("adds "+node), func() error {
			return a.command(func(ctx context.Context, o operator.Client) (string, error) { return o.Add(ctx, node, false) })
		})
	}
}

func (a *actor) removeNode(node string) {
	defer a.cluster.AllowExit(node)()
	defer a.cluster.RemoveNode(node)
	a.complete(a.operation("removes "+node), func() error {
		status, _ := a.status() // it has no leader after an error
		if status.Leader != "" && !slices.ContainsFunc(status.Nodes, func(n health.NodeStatus) bool { return n.Address == node }) {
			return nil // an earlier attempt has succeeded
		}
		return a.command(func(ctx context.Context, o operator.Client) (string, error) { return o.Remove(ctx, node, false) })
	})
}

// restartNodes is an upgrade where the environment starts a newer program.
func restartNodes(a *actor) {
	_ = a.record(a.operation(""), func() error { // awaitHealth reports a failure
		for _, node := range a.cluster.Nodes() {
			a.cluster.Restart(node)
			if !a.awaitHealth() {
				return errPending
			}
		}
		return nil
	})
}
