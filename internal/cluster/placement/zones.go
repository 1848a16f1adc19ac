package placement

import (
	"cmp"
	"maps"
	"slices"
)

// With three zones or more, each has less than half of a shard's voters, so any one may fail. With two, one zone must have the majority. All shards
// give it to the same one, the main zone, so that the other may fail.

// zoning counts some nodes by their zones.
type zoning struct {
	zones map[string]string
	sizes map[string]int
}

func (s Sites) zoning(nodes []string) zoning {
	z := zoning{s.Zones, map[string]int{}}
	for _, node := range nodes {
		z.sizes[s.Zones[node]]++
	}
	return z
}

// largest returns the zone with the most nodes; of equal ones, the first by name.
func (z zoning) largest() string {
	return slices.MinFunc(slices.Collect(maps.Keys(z.sizes)), func(a, b string) int { return cmp.Or(z.sizes[b]-z.sizes[a], cmp.Compare(a, b)) })
}

// admits reports whether the zone rules allow a shard on the given nodes to get another replica on node.
func (z zoning) admits(nodes []string, node string) bool {
	zone, freeSlots := z.zones[node], 1
	switch {
	case len(z.sizes) < 2:
		return true
	case len(z.sizes) == 2 && zone == z.largest():
		freeSlots = Replicas - 1
	}
	for _, other := range nodes {
		if z.zones[other] == zone {
			freeSlots--
		}
	}
	return freeSlots > 0
}

// Pick chooses the nodes of a shard among the control shard's: the first ones of a list that its zones admit, and if those are too few, others of the list.
func (l Layout) Pick(ranked []string) (nodes []string) {
	z := l.zoning(l.Shards[0].Nodes)
	for _, anyZone := range []bool{false, true} {
		for _, node := range without(ranked, nodes...) {
			if len(nodes) < Replicas && (anyZone || z.admits(nodes, node)) {
				nodes = append(nodes, node)
			}
		}
	}
	return nodes
}

// MayFail reports whether the placement is meant to survive the loss of a zone.
func (l Layout) MayFail(zone string) bool {
	if len(l.Shards) == 0 {
		return false
	}
	z := l.zoning(l.Shards[0].Nodes)
	return len(z.sizes) > 2 || len(z.sizes) == 2 && len(l.Shards[0].Nodes) >= Replicas && zone != z.largest()
}

// spareVotes takes the control shard's votes from as few nodes as its size and the zones require, if possible from those that have not voted.
func (l Layout) spareVotes(voted []string) {
	s := &l.Shards[0]
	had, voters, main := s.Spare, s.Nodes, l.zoning(s.Nodes).largest()
	s.Spare = without(had, s.Nodes...) // nodes that are being removed, or were rebuilt
	rank := func(node string) int {
		switch {
		case slices.Contains(had, node):
			return 0
		case !slices.Contains(voted, node):
			return 1
		}
		return 2
	}
	for len(voters) > Replicas {
		z := l.zoning(voters)
		zone, candidates := overweight(z, main, len(voters)), without(voters, s.Preferred)
		if l.ScaleOut && len(voters) > ControlVoters && zone == nil {
			most := z.sizes[z.largest()]
			candidates = slices.DeleteFunc(candidates, func(node string) bool { return z.sizes[l.Zones[node]] < most })
		} else {
			candidates = slices.DeleteFunc(candidates, func(node string) bool { return zone == nil || l.Zones[node] != *zone })
		}
		if len(candidates) == 0 {
			break
		}
		node := slices.MinFunc(candidates, by(rank))
		voters, s.Spare = without(voters, node), append(s.Spare, node)
	}
	slices.Sort(s.Spare)
}

// overweight returns the zone that should be able to fail, but has half of the voters or more; nil if there is none.
func overweight(voters zoning, main string, count int) *string {
	for zone, size := range voters.sizes {
		if 2*size >= count && (len(voters.sizes) > 2 || len(voters.sizes) == 2 && zone != main) {
			return &zone
		}
	}
	return nil
}
