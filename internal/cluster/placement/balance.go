package placement

import (
	"cmp"
	"slices"
)

// Balance is the layout for some nodes, so that none leads or, as far as the zones allow, keeps two shards more than another.
// What is in order stays where it is.
func (l Layout) Balance(nodes []string) Layout {
	if l = l.Clone(); len(l.Shards) == 0 || len(nodes) == 0 {
		return l
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	for i := range l.Shards {
		s := &l.Shards[i]
		s.Nodes = slices.DeleteFunc(s.Nodes, func(n string) bool { return !slices.Contains(nodes, n) })
	}
	l.Shards[0].Nodes = nodes
	l.spreadLeads(nodes)
	l.spareVotes()
	z := l.zoning(nodes)
	for i := 1; i < len(l.Shards); i++ {
		l.fill(&l.Shards[i], nodes, z)
	}
	relieve := func(node string) bool { return l.shed(node, l.keeps(node)-1, new(without(nodes, node)), z) }
	for slices.ContainsFunc(slices.SortedStableFunc(slices.Values(nodes), by(func(n string) int { return -l.keeps(n) })), relieve) {
	}
	for _, s := range l.Shards {
		slices.Sort(s.Nodes)
	}
	return l
}

func (l Layout) leads(node string) (n int) {
	for _, s := range l.Shards {
		if s.Preferred == node {
			n++
		}
	}
	return n
}

func (l Layout) keeps(node string) (n int) {
	for _, s := range l.Shards {
		if slices.Contains(s.Nodes, node) {
			n++
		}
	}
	return n
}

func by(load func(node string) int) func(a, b string) int {
	return func(a, b string) int { return cmp.Compare(load(a), load(b)) }
}

func without(nodes []string, some ...string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return slices.Contains(some, n) })
}

// spreadLeads gives leads to the nodes that have the fewest, if possible to one that needs no copy for it.
func (l Layout) spreadLeads(nodes []string) {
	idlest := func(s *Shard) string { return slices.MinFunc(slices.Concat(s.Nodes, nodes), by(l.leads)) }
	for i := range l.Shards {
		if s := &l.Shards[i]; !slices.Contains(nodes, s.Preferred) {
			s.Preferred = idlest(s)
		}
	}
	for moved := true; moved; {
		moved = false
		for i := range l.Shards {
			if s := &l.Shards[i]; l.leads(s.Preferred) > l.leads(idlest(s))+1 {
				s.Preferred, moved = idlest(s), true
			}
		}
	}
}

// fill gives a shard the right number of nodes, with its preferred one.
func (l Layout) fill(s *Shard, nodes []string, z zoning) {
	kept := []string{s.Preferred}
	for _, node := range slices.SortedStableFunc(slices.Values(without(s.Nodes, s.Preferred)), by(l.keeps)) {
		if z.admits(kept, node) {
			kept = append(kept, node)
		}
	}
	s.Nodes = slices.DeleteFunc(append(without(s.Nodes, s.Preferred), s.Preferred), func(node string) bool { return !slices.Contains(kept, node) })
	for len(s.Nodes) > Replicas {
		s.Nodes = without(s.Nodes, slices.MaxFunc(without(s.Nodes, s.Preferred), by(l.keeps)))
	}
	for len(s.Nodes) < min(Replicas, len(nodes)) {
		free := slices.DeleteFunc(without(nodes, s.Nodes...), func(node string) bool { return !z.admits(s.Nodes, node) })
		s.Nodes = append(s.Nodes, slices.MinFunc(free, by(l.keeps)))
	}
}

// shed moves a follower from a node to one that keeps fewer shards than limit, if need be by way of others, and says whether it could.
func (l Layout) shed(from string, limit int, untried *[]string, z zoning) bool {
	for _, to := range slices.SortedStableFunc(slices.Values(*untried), by(l.keeps)) {
		i := slices.IndexFunc(l.Shards, func(s Shard) bool {
			return s.Preferred != from && slices.Contains(s.Nodes, from) && !slices.Contains(s.Nodes, to) && z.admits(without(s.Nodes, from), to)
		})
		if i < 0 || !slices.Contains(*untried, to) {
			continue
		}
		before, hasRoom := l.Shards[i].Nodes, l.keeps(to) < limit
		*untried, l.Shards[i].Nodes = without(*untried, to), append(without(before, from), to) // first, so that further moves respect its zone
		if hasRoom || l.shed(to, limit, untried, z) {
			return true
		}
		l.Shards[i].Nodes = before
	}
	return false
}
