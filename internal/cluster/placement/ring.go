package placement

import (
	"cmp"
	"slices"
)

// In a large cluster the followers of a shard are neighbours of its leader. A node then exchanges heartbeats with a few others, however many there
// are, and fewer pairs of nodes share a shard.

// reach is how far the neighbours of a node are from it, in both directions.
const reach = 2

// ring is the position of each node in a circle in which the zones alternate.
type ring map[string]int

func newRing(nodes []string, z zoning) ring {
	seen, share := map[string]int{}, map[string]float64{}
	for _, node := range nodes {
		zone := z.zones[node]
		share[node] = float64(seen[zone]) / float64(z.sizes[zone])
		seen[zone]++
	}
	r := ring{}
	for i, node := range slices.SortedStableFunc(slices.Values(nodes), func(a, b string) int {
		return cmp.Or(cmp.Compare(share[a], share[b]), cmp.Compare(z.zones[a], z.zones[b]))
	}) {
		r[node] = i
	}
	return r
}

// nearest returns the neighbours of a node among some others or, if there are none, the closest ones.
func (r ring) nearest(others []string, node string) []string {
	distance := func(other string) int {
		ahead := (r[other] - r[node] + len(r)) % len(r)
		return min(ahead, len(r)-ahead)
	}
	limit := max(reach, distance(slices.MinFunc(others, by(distance))))
	return slices.DeleteFunc(slices.Clone(others), func(other string) bool { return distance(other) > limit })
}
