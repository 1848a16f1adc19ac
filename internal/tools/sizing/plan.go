package sizing

import (
	"fmt"
	"math"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

const (
	// SimulatedNodes is the size of the largest cluster that has been tested.
	SimulatedNodes = 64
	// shardRate is the growth of a log, in bytes a second, above which a plan has more shards than nodes. A smaller shard is copied sooner.
	shardRate = 50e6
	// maxDiskUse is the default of disk-max-use.
	maxDiskUse = 0.85
)

// Machine is the hardware resources of one node.
type Machine struct {
	Capacity    Usage
	Utilization float64 // the share of its cores and bandwidths that the load may take
	// ProcessorFactor is its processor time for some work, as a multiple of the model's.
	ProcessorFactor float64
}

// Plan is a cluster size for a load, with its estimated usage.
type Plan struct {
	Nodes   int   `json:"nodes"`
	Shards  int   `json:"shards"`
	Cluster Usage `json:"cluster"`
	Node    Usage `json:"node"`
	// Limit names the resource of which a node has least to spare.
	Limit string `json:"limit"`
	Fits  bool   `json:"fits"`
}

// PlanFor returns the plan for the given numbers of nodes and shards. If shards is 0, PlanFor chooses the number.
func (m Machine) PlanFor(l Load, nodes, shards int) Plan {
	if shards == 0 {
		shards = min(nodes*int(math.Ceil(l.logRate()/shardRate/float64(nodes))), placement.MaxShards)
	}
	p := Plan{Nodes: nodes, Shards: shards, Cluster: l.On(nodes, shards)}
	p.Cluster.Cores *= m.ProcessorFactor
	if shards > 1 && nodes > placement.ControlVoters {
		nodes = min(nodes, (shards-1)*placement.Replicas) // the others have no messages
	}
	p.Node = p.Cluster.times(1 / float64(nodes))
	allowed, highest := m.Capacity.times(m.Utilization), 0.0
	for _, resource := range []struct {
		name  string
		share float64
	}{
		{"processor time", p.Node.Cores / allowed.Cores}, {"disk writes", p.Node.DiskWrites / allowed.DiskWrites},
		{"disk space", p.Node.DiskSpace / (m.Capacity.DiskSpace * maxDiskUse)}, {"network", p.Node.NetworkBytes / allowed.NetworkBytes},
	} {
		if resource.share > highest {
			p.Limit, highest = resource.name, resource.share
		}
	}
	p.Fits = highest <= 1
	return p
}

// Smallest returns the plan with the fewest nodes, at least three, that can carry the load.
func (m Machine) Smallest(l Load, shards int) (p Plan, err error) {
	for nodes := placement.Replicas; nodes <= placement.MaxShards; nodes++ {
		if p = m.PlanFor(l, nodes, shards); p.Fits {
			return p, nil
		}
	}
	return p, fmt.Errorf("even %d nodes with %d shards have too little %s: take larger nodes, or divide the load among several clusters", p.Nodes, p.Shards, p.Limit)
}
