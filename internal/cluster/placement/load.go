package placement

import (
	"cmp"
	"slices"
)

// Load is the measured write rate and size of a shard.
type Load struct {
	Rate float64 // bytes a second by which its log grows
	Size int64   // of its log on one disk
}

// Loads maps the name of each shard to its load.
type Loads map[string]Load

const (
	// leaderWeight is how many followers a leader counts for: it also serves the clients, and sends the log twice.
	leaderWeight = 3
	// Differences are not worth a move while the mean of the nodes is below these.
	minNodeRate, minNodeSize = 1 << 20, 1 << 30
	// A node is relieved if it has more than tolerated times the mean, by exchanges that each lower the excess by minGain.
	tolerated, minGain = 1.1, 0.003
)

// usage is traffic and disk space, as multiples of the mean of all nodes.
type usage struct{ traffic, disk float64 }

func (u usage) plus(o usage, times float64) usage {
	return usage{u.traffic + times*o.traffic, u.disk + times*o.disk}
}

func (u usage) peak() float64 { return max(u.traffic, u.disk) }

// excess scores how far the usage is too high. The score is squared, so that relieving the fullest nodes counts most.
func (u usage) excess() float64 {
	traffic, disk := max(u.traffic-1, 0), max(u.disk-1, 0)
	return traffic*traffic + disk*disk
}

// leveler exchanges the replicas and leads of a layout, and keeps the usage of each node.
type leveler struct {
	Layout
	zoning zoning
	shards []usage // of a follower
	nodes  map[string]usage
}

func newLeveler(l Layout, loads Loads) *leveler {
	hosts := l.Shards[0].Nodes
	v := &leveler{l, l.zoning(hosts), make([]usage, len(l.Shards)), map[string]usage{}}
	var mean usage
	for i, s := range l.Shards {
		v.shards[i] = usage{loads[s.Name].Rate, float64(loads[s.Name].Size)}
		for _, node := range s.Nodes {
			mean = mean.plus(v.share(i, node), 1/float64(len(hosts)))
		}
	}
	for i, s := range l.Shards {
		v.shards[i] = usage{relative(v.shards[i].traffic, mean.traffic, minNodeRate), relative(v.shards[i].disk, mean.disk, minNodeSize)}
		for _, node := range s.Nodes {
			v.nodes[node] = v.nodes[node].plus(v.share(i, node), 1)
		}
	}
	return v
}

func relative(value, mean, least float64) float64 {
	if mean < least {
		return 0
	}
	return value / mean
}

// share returns what the replica of a shard adds to the usage of its node.
func (v *leveler) share(shard int, node string) usage {
	u := v.shards[shard]
	if v.Shards[shard].Preferred == node {
		u.traffic *= leaderWeight
	}
	return u
}

// Imbalance returns the traffic and the disk space of the nodes that have most, as multiples of the mean; 0 where there is too little to count.
func (l Layout) Imbalance(loads Loads) (traffic, disk float64) {
	if len(l.Shards) > 0 {
		for _, u := range newLeveler(l, loads).nodes {
			traffic, disk = max(traffic, u.traffic), max(disk, u.disk)
		}
	}
	return traffic, disk
}

// Level returns the layout in which the nodes with the most traffic or disk use have exchanged shards with other nodes. Each node leads and
// stores as many shards as before, so [Layout.Balance] leaves the result unchanged.
func (l Layout) Level(loads Loads) Layout {
	if l = l.Clone(); len(l.Shards) < 2 {
		return l
	}
	v := newLeveler(l, loads)
	for moved := true; moved; {
		moved = false
		for _, node := range slices.SortedStableFunc(slices.Values(l.Shards[0].Nodes), func(a, b string) int { return cmp.Compare(v.nodes[b].peak(), v.nodes[a].peak()) }) {
			moved = v.nodes[node].peak() > tolerated && v.relieve(node) || moved
		}
	}
	return l
}

// moveKind says what another node takes over.
type moveKind int

const (
	noMove      moveKind = iota
	moveLead             // it has a replica already
	moveReplica          // of a follower
	moveBoth
)

// move returns how a node could hand its part in a shard to another one, and the usage that would go with it.
func (v *leveler) move(shard int, from, to string) (moveKind, usage) {
	s := &v.Shards[shard]
	switch leads, has := s.Preferred == from, slices.Contains(s.Nodes, to); {
	case has && leads:
		return moveLead, v.share(shard, from).plus(v.shards[shard], -1)
	case has || len(v.zoning.sizes) > 1 && !v.zoning.admits(without(s.Nodes, from), to):
		return noMove, usage{}
	case leads:
		return moveBoth, v.share(shard, from)
	}
	return moveReplica, v.shards[shard]
}

func (v *leveler) apply(shard int, from, to string) {
	s := &v.Shards[shard]
	kind, moved := v.move(shard, from, to)
	v.nodes[from], v.nodes[to] = v.nodes[from].plus(moved, -1), v.nodes[to].plus(moved, 1)
	if kind != moveReplica {
		s.Preferred = to
	}
	if kind != moveLead {
		s.Nodes = slices.Sorted(slices.Values(append(without(s.Nodes, from), to)))
	}
}

// offer is a move of one shard.
type offer struct {
	shard int
	kind  moveKind
	usage usage
}

func (v *leveler) offers(shards []int, from, to string) (list []offer) {
	for _, shard := range shards {
		if kind, moved := v.move(shard, from, to); kind != noMove {
			list = append(list, offer{shard, kind, moved})
		}
	}
	return list
}

// relieve makes the exchange that takes most excess from a node and its partner together, and reports whether there is one.
func (v *leveler) relieve(node string) bool {
	kept := map[string][]int{}
	for i := 1; i < len(v.Shards); i++ {
		for _, host := range v.Shards[i].Nodes {
			kept[host] = append(kept[host], i)
		}
	}
	given, taken, partner, best := 0, 0, "", minGain
	for _, other := range without(v.Shards[0].Nodes, node) {
		own, theirs, returns := v.nodes[node], v.nodes[other], v.offers(kept[other], other, node)
		for _, out := range v.offers(kept[node], node, other) {
			for _, in := range returns {
				net := out.usage.plus(in.usage, -1)
				gain := own.excess() + theirs.excess() - own.plus(net, -1).excess() - theirs.plus(net, 1).excess()
				if out.kind != moveLead { // it needs copies
					gain /= 2
				}
				if out.kind == in.kind && gain > best {
					given, taken, partner, best = out.shard, in.shard, other, gain
				}
			}
		}
	}
	if partner != "" {
		v.apply(given, node, partner)
		v.apply(taken, partner, node)
	}
	return partner != ""
}

// Lightest returns the count shards of a list that have the least load, as far as possible with different leaders.
func (l Layout) Lightest(loads Loads, shards []string, count int) (chosen []string) {
	shards = slices.SortedStableFunc(slices.Values(shards), func(a, b string) int {
		return cmp.Or(cmp.Compare(loads[a].Rate, loads[b].Rate), cmp.Compare(loads[a].Size, loads[b].Size))
	})
	leaders := map[string]bool{}
	for _, anyLeader := range []bool{false, true} {
		for _, name := range without(shards, chosen...) {
			if len(chosen) == count {
				return chosen
			}
			if s := l.Find(name); s != nil && (anyLeader || !leaders[s.Preferred]) {
				chosen, leaders[s.Preferred] = append(chosen, name), true
			}
		}
	}
	return chosen
}
