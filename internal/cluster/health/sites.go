package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

// ZoneStatus says whether the cluster survives the loss of a zone of its active region now.
type ZoneStatus struct {
	Name    string   `json:"name"` // empty for the nodes that have none
	Nodes   []string `json:"nodes"`
	MayFail bool     `json:"mayFail"`
	Down    bool     `json:"down,omitempty"`  // none of its nodes answers; MayFail then says that the cluster serves without it
	Stops   []string `json:"stops,omitempty"` // the shards that would have no majority without it
	Planned bool     `json:"planned"`         // there are zones enough to survive its loss
}

// String formats the zone's status as one line for the operator.
func (z ZoneStatus) String() string {
	name, stops := "zone "+z.Name, listShards(z.Stops)
	switch {
	case z.Name == "":
		return strings.Join(z.Nodes, ", ") + ": no zone is set, so it is not known what fails together"
	case z.Down:
		return name + " is down"
	case z.MayFail:
		return "the loss of " + name + " is survived"
	case z.Planned:
		return fmt.Sprintf("%s must not fail now: %s would stop", name, stops)
	}
	return fmt.Sprintf("%s must not fail: %s would stop until an operator acts; any zone may fail only if there are three", name, stops)
}

// StandbyStatus is the status of a standby region.
type StandbyStatus struct {
	Region     string  `json:"region"`
	Nodes      int     `json:"nodes"`
	Ready      int     `json:"ready"`                // number of nodes that are in sync in every shard
	LagSeconds float64 `json:"lagSeconds"`           // the age of the oldest entry that one of them lacks, in the shards that have a leader
	LagUnknown bool    `json:"lagUnknown,omitempty"` // a shard has no leader in reach, and only a leader knows the lag
}

// String formats the region's status as one line for the operator.
func (s StandbyStatus) String() string {
	if s.LagUnknown {
		return fmt.Sprintf("standby region %s: the lag is unknown, because not every shard has a leader in reach. "+
			"If the active region is lost, go on with `metaq cluster takeover`", s.Region)
	}
	return fmt.Sprintf("standby region %s: %d of %d nodes are ready, and the lag is %.1f s", s.Region, s.Ready, s.Nodes, s.LagSeconds)
}

// JudgeSites sets Zones and Standby from Nodes and Shards. lags are those that the leaders report.
func (s *Status) JudgeSites(l placement.Layout, lags []StandbyLag) {
	s.Zones, s.Standby = s.zones(l), s.standby(lags)
}

// zones returns the status of each zone. The list is empty if no node that may vote has a zone.
func (s *Status) zones(l placement.Layout) (list []ZoneStatus) {
	nodes, up := map[string][]string{}, map[string]bool{}
	for _, node := range s.Nodes {
		if !node.Standby && !node.Learner {
			nodes[node.Zone] = append(nodes[node.Zone], node.Address)
			up[node.Zone] = up[node.Zone] || node.Up
		}
	}
	if len(nodes) == 1 && nodes[""] != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		z := ZoneStatus{Name: name, Nodes: nodes[name], Down: !up[name], Planned: l.MayFail(name)}
		for _, shard := range s.Shards {
			left, _ := countVoters(slices.DeleteFunc(slices.Clone(shard.Nodes), func(node NodeStatus) bool { return node.Zone == name }))
			if _, all := countVoters(shard.Nodes); 2*left <= all {
				z.Stops = append(z.Stops, shard.Name)
			}
		}
		z.MayFail = len(z.Stops) == 0
		list = append(list, z)
	}
	return list
}

// standby lists the standby regions by name, with the lags that the leaders tell.
func (s *Status) standby(lags []StandbyLag) (list []StandbyStatus) {
	regions := map[string]StandbyStatus{}
	for _, node := range slices.DeleteFunc(slices.Clone(s.Nodes), func(node NodeStatus) bool { return !node.Standby }) {
		r, ready := regions[node.Region], func(o NodeStatus) bool { return o.ID == node.ID && o.IsHealthy() }
		r.Region, r.Nodes = node.Region, r.Nodes+1
		if !slices.ContainsFunc(s.Shards, func(s ShardStatus) bool { return !slices.ContainsFunc(s.Nodes, ready) }) {
			r.Ready++
		}
		r.LagUnknown = slices.ContainsFunc(s.Shards, func(s ShardStatus) bool { return s.Leader == "" })
		for _, lag := range lags {
			if lag.Node == node.Address {
				r.LagSeconds = max(r.LagSeconds, lag.Age.Seconds())
			}
		}
		regions[node.Region] = r
	}
	for _, name := range slices.Sorted(maps.Keys(regions)) {
		list = append(list, regions[name])
	}
	return list
}

// StandbyLag is how far a node of a standby region is behind in one shard.
type StandbyLag struct {
	Shard, Node, Region string
	Bytes               int64
	Age                 time.Duration // age of the oldest entry that the node lacks
}

// listShards names some shards, or counts them if they are many.
func listShards(names []string) string {
	if len(names) > placement.WideShards {
		return fmt.Sprintf("%s and %d more shards", strings.Join(names[:placement.WideShards/2], ", "), len(names)-placement.WideShards/2)
	}
	return strings.Join(names, ", ")
}
