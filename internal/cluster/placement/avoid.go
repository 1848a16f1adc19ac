package placement

import "slices"

// Avoid returns the layout without the replicas that it would add, compared with old, to nodes that are down and so cannot copy them. Each
// such replica goes to a node that is up: preferably one whose zone may take another replica, then one that had the shard, and else the one
// with the fewest shards. A replica stays if there is no such node.
func (l Layout) Avoid(old Layout, down func(node string) bool) Layout {
	if l = l.Clone(); len(l.Shards) == 0 {
		return l
	}
	b := newBalancer(l, l.Shards[0].Nodes)
	for i := 1; i < min(len(l.Shards), len(old.Shards)); i++ {
		s, had := &l.Shards[i], old.Shards[i].Nodes
		load := func(node string) int {
			if slices.Contains(had, node) {
				return -1
			}
			return b.keeps[node]
		}
		for j, node := range s.Nodes {
			free := slices.DeleteFunc(slices.Clone(b.nodes), func(n string) bool { return down(n) || slices.Contains(s.Nodes, n) })
			if !down(node) || slices.Contains(had, node) || len(free) == 0 {
				continue
			}
			crowded := func(n string) bool { return !b.zoning.admits(without(s.Nodes, node), n) }
			if admitted := slices.DeleteFunc(slices.Clone(free), crowded); len(admitted) > 0 {
				free = admitted
			}
			b.setNodes(s, slices.Replace(slices.Clone(s.Nodes), j, j+1, slices.MinFunc(free, by(load))))
			if s.Preferred == node {
				s.Preferred = s.Nodes[j]
			}
		}
		slices.Sort(s.Nodes)
	}
	return l
}

// Evacuate returns the layout in which a shard's replica has moved from a node that is down to another node, chosen as in [Layout.Avoid].
// to is "" if there is no such node.
func (l Layout) Evacuate(shard, node string, down func(node string) bool) (next Layout, to string) {
	old := l.Clone()
	s := old.Find(shard)
	s.Nodes = without(s.Nodes, node)
	next = l.Avoid(old, down)
	if added := without(next.Find(shard).Nodes, l.Find(shard).Nodes...); len(added) > 0 {
		to = added[0]
	}
	return next, to
}

// WithRebuilt returns the layout in which a node gets no shards, and gives up its vote if the layout assigns votes. The caller must still
// arrange and balance the result.
func (l Layout) WithRebuilt(node string) Layout {
	l = l.Clone()
	l.Rebuilt = append(slices.Clone(l.Rebuilt), node)
	if s := &l.Shards[0]; l.AssignsVotes() && !slices.Contains(s.Spare, node) {
		s.Spare = append(s.Spare, node)
	}
	return l
}
