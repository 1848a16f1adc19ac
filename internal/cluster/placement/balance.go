package placement

import (
	"cmp"
	"slices"
)

// Balance returns the layout for the given nodes in which no node leads two shards more than another node or, as far as the zones allow,
// has two replicas more. Replicas that need not move stay where they are.
func (l Layout) Balance(nodes []string) Layout {
	if l = l.Clone(); len(l.Shards) == 0 || len(nodes) == 0 {
		return l
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	voted := l.Shards[0].Voters()
	for i := range l.Shards {
		s := &l.Shards[i]
		s.Nodes = slices.DeleteFunc(s.Nodes, func(n string) bool { return !slices.Contains(nodes, n) })
	}
	l.Shards[0].Nodes = nodes
	b := newBalancer(l, nodes)
	b.spreadLeads()
	l.spareVotes(voted)
	for i := 1; i < len(l.Shards); i++ {
		b.fill(&l.Shards[i])
	}
	for b.relieve() {
	}
	for _, s := range l.Shards {
		slices.Sort(s.Nodes)
	}
	return l
}

// balancer changes the shards of a layout, and counts how many each node leads and keeps.
type balancer struct {
	shards       []Shard
	nodes        []string
	zoning       zoning
	leads, keeps counts
	ring         ring // nil unless the cluster scales out
}

type counts map[string]int

func (c counts) of(node string) int { return c[node] }

func newBalancer(l Layout, nodes []string) *balancer {
	b := &balancer{l.Shards, nodes, l.zoning(nodes), counts{}, counts{}, nil}
	if l.ScaleOut {
		b.ring = newRing(nodes, b.zoning)
	}
	for _, s := range l.Shards {
		b.leads[s.Preferred]++
		for _, node := range s.Nodes {
			b.keeps[node]++
		}
	}
	return b
}

func (b *balancer) prefer(s *Shard, node string) {
	b.leads[s.Preferred]--
	b.leads[node]++
	s.Preferred = node
}

func (b *balancer) setNodes(s *Shard, nodes []string) {
	for _, node := range s.Nodes {
		b.keeps[node]--
	}
	for _, node := range nodes {
		b.keeps[node]++
	}
	s.Nodes = nodes
}

func by(load func(node string) int) func(a, b string) int {
	return func(a, b string) int { return cmp.Compare(load(a), load(b)) }
}

func without(nodes []string, some ...string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return slices.Contains(some, n) })
}

// spreadLeads gives leads to the nodes that have the fewest, if possible to one that needs no copy for it.
func (b *balancer) spreadLeads() {
	idlest := func(s *Shard) string { return slices.MinFunc(slices.Concat(s.Nodes, b.nodes), by(b.leads.of)) }
	for i := range b.shards {
		if s := &b.shards[i]; !slices.Contains(b.nodes, s.Preferred) {
			b.prefer(s, idlest(s))
		}
	}
	for moved := true; moved; {
		moved = false
		for i := range b.shards {
			s := &b.shards[i]
			if node := idlest(s); b.leads[s.Preferred] > b.leads[node]+1 {
				b.prefer(s, node)
				moved = true
			}
		}
	}
}

// fill gives a shard the right number of nodes, with its preferred one.
func (b *balancer) fill(s *Shard) {
	load, kept := by(b.keeps.of), []string{s.Preferred}
	for _, node := range slices.SortedStableFunc(slices.Values(without(s.Nodes, s.Preferred)), load) {
		if b.zoning.admits(kept, node) {
			kept = append(kept, node)
		}
	}
	b.setNodes(s, slices.DeleteFunc(append(without(s.Nodes, s.Preferred), s.Preferred), func(node string) bool { return !slices.Contains(kept, node) }))
	for len(s.Nodes) > Replicas {
		b.setNodes(s, without(s.Nodes, slices.MaxFunc(without(s.Nodes, s.Preferred), load)))
	}
	for len(s.Nodes) < min(Replicas, len(b.nodes)) {
		free := slices.DeleteFunc(without(b.nodes, s.Nodes...), func(node string) bool { return !b.zoning.admits(s.Nodes, node) })
		b.setNodes(s, append(slices.Clone(s.Nodes), slices.MinFunc(b.partners(free, s.Preferred), load)))
	}
}

// partners returns the nodes that may follow a leader in a further shard. In a ring those are the neighbours that follow it in the fewest, so that
// its leads go to several nodes when it fails.
func (b *balancer) partners(free []string, leader string) []string {
	if b.ring == nil {
		return free
	}
	follows, near := counts{}, b.ring.nearest(free, leader)
	for i := 1; i < len(b.shards); i++ {
		if b.shards[i].Preferred == leader {
			for _, node := range b.shards[i].Nodes {
				follows[node]++
			}
		}
	}
	fewest := follows[slices.MinFunc(near, by(follows.of))]
	return slices.DeleteFunc(near, func(node string) bool { return follows[node] > fewest })
}

// relieve takes shards from the fullest nodes for as long as a node with two fewer can get one, and reports whether it has moved any.
func (b *balancer) relieve() (moved bool) {
	for open := b.nodes; len(open) > 0; {
		node, untried := slices.MaxFunc(open, by(b.keeps.of)), open
		if b.keeps[node] <= b.keeps[slices.MinFunc(open, by(b.keeps.of))]+1 {
			break
		}
		if untried = without(untried, node); b.shed(node, b.keeps[node]-1, &untried) {
			moved = true
		} else {
			open = untried // the tried nodes lead to no node with spare capacity, even for a smaller limit
		}
	}
	return moved
}

// shed moves a follower from a node to one that keeps fewer shards than limit, if need be by way of others, and reports whether it could.
func (b *balancer) shed(from string, limit int, untried *[]string) bool {
	var followed []*Shard
	var others [][]string // of each of those
	for i := range b.shards {
		if s := &b.shards[i]; s.Preferred != from && slices.Contains(s.Nodes, from) {
			followed, others = append(followed, s), append(others, without(s.Nodes, from))
		}
	}
	for _, to := range slices.SortedStableFunc(slices.Values(*untried), by(b.keeps.of)) {
		i := slices.IndexFunc(others, func(nodes []string) bool { return !slices.Contains(nodes, to) && b.zoning.admits(nodes, to) })
		if i < 0 || !slices.Contains(*untried, to) {
			continue
		}
		s, before, hasCapacity := followed[i], followed[i].Nodes, b.keeps[to] < limit
		*untried = without(*untried, to)
		b.setNodes(s, append(slices.Clone(others[i]), to)) // first, so that further moves respect its zone
		if hasCapacity || b.shed(to, limit, untried) {
			return true
		}
		b.setNodes(s, before)
	}
	return false
}
