package torture

import (
	"context"

	"github.com/metaqio/metaq/internal/cluster/operator"
)

const east, west = "east", "west"

func init() {
	register(feature{name: "switchover", rare: true, traits: Exclusive | MovesShards, prepare: addStandby, change: switchOver, conclude: removeStandby})
}

// standby is a second region, which exists only for one episode.
type standby struct {
	region         string
	nodes, actives []string
}

// addStandby needs a cluster with a region.
func addStandby(a *actor) bool {
	status, _ := a.awaitStatus() // it has no region after an error
	if status.ActiveRegion == "" {
		return false
	}
	s := stateOf[standby](a)
	s.region, s.actives = map[string]string{east: west, west: east}[status.ActiveRegion], a.cluster.Nodes()
	adder := a.newActor(a.name, featureNamed(resizeName), nil) // a node that joins may move a leader, so the history needs the operation
	return nil == adder.record(adder.operation("adds the region "+s.region), func() error {
		for range minNodes {
			s.nodes = append(s.nodes, a.cluster.AddNode(s.region))
		}
		if !a.awaitHealth() {
			return errPending
		}
		return nil
	})
}

func switchOver(a *actor) {
	region := stateOf[standby](a).region
	a.complete(a.operation(region), func() error {
		return a.command(func(ctx context.Context, o operator.Client) (string, error) { return o.Switchover(ctx, region, false) })
	})
}

// removeStandby asks which region that is, because a loss may have undone the switchover.
func removeStandby(a *actor) {
	status, _ := a.awaitStatus() // it has no nodes after an error
	remover := a.newActor(a.name, featureNamed(resizeName), nil)
	for _, n := range status.Nodes {
		if n.Standby {
			remover.removeNode(n.Address)
		}
	}
	a.awaitHealth()
}
