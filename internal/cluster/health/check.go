package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

// CheckAllReady returns an error that names a voter which is not ready. Shards are placed only when all voters are ready.
func (s Status) CheckAllReady() error {
	if i := slices.IndexFunc(s.Nodes, func(s NodeStatus) bool { return s.IsJoining() || !s.Learner && !s.Standby && !s.IsHealthy() }); i >= 0 {
		return fmt.Errorf("%s is not ready, and shards are placed only when all nodes are: start it, wait for it or remove it", s.Nodes[i].Address)
	}
	return nil
}

// CheckRegion returns an error if a region cannot become the active region.
func (s Status) CheckRegion(region string) error {
	var regions []string
	for _, node := range s.Nodes {
		switch regions = append(regions, node.Region); {
		case node.Region == "":
			return fmt.Errorf("%s has no region: restart it with --region, or remove it", node.Address)
		case node.Region == region && (!node.Standby || node.Learner):
			return fmt.Errorf("%s is not a standby node yet: see `metaq cluster status`", node.Address)
		}
	}
	slices.Sort(regions)
	if !slices.Contains(regions, region) {
		return fmt.Errorf("no node has the region %.127q: name one of %q", region, slices.Compact(regions))
	}
	return nil
}

// CheckCopies returns an error that names a node of the layout which is not in sync. Sends would have to wait for such a node.
func (s Status) CheckCopies(next placement.Layout) error {
	for _, shard := range s.Shards {
		for _, address := range cmp.Or(next.Find(shard.Name), new(placement.Shard)).Nodes {
			switch i := slices.IndexFunc(shard.Nodes, func(node NodeStatus) bool { return node.Address == address }); {
			case shard.Leader == "":
				return fmt.Errorf("%s has no leader, and a switchover needs one: see `metaq cluster status`", shard.Name)
			case i >= 0 && !shard.Nodes[i].Up:
				return fmt.Errorf("%s is down (%s): start it or remove it, then repeat the command", address, shard.Nodes[i].Problem)
			case i < 0 || !shard.Nodes[i].IsHealthy():
				return fmt.Errorf("%s has not caught up in %s: repeat the command when `metaq cluster status` shows it ready", address, shard.Name)
			}
		}
	}
	return nil
}
