package txn

import "github.com/metaqio/metaq/internal/base/minheap"

// group is the open transactions of a group of producers, by the time when to ask:
// those for which the broker's immunity counts, and all others.
type group struct{ young, timed order }

func (g *group) of(it *item) *order {
	if it.young() {
		return &g.young
	}
	return &g.timed
}

func (g *group) add(it *item)    { g.of(it).Push(it) }
func (g *group) remove(it *item) { g.of(it).Remove(it.at) }
func (g *group) empty() bool     { return len(g.young)+len(g.timed) == 0 }

// Groups calls f with each group of producers that has open transactions, and with the time when the first of them is to
// be asked about, in ms, where the broker's immunity is immunity (ms). f must not change the view.
func (v *View) Groups(immunity int64, f func(name string, next int64)) {
	for name, g := range v.groups {
		switch {
		case len(g.timed) == 0:
			f(name, g.young[0].due()+immunity)
		case len(g.young) == 0:
			f(name, g.timed[0].due())
		default:
			f(name, min(g.young[0].due()+immunity, g.timed[0].due()))
		}
	}
}

// Due appends up to limit transactions of a group whose producers are due for a check at now, given the broker's immunity time (both in
// ms). Transactions that were checked before or have their own immunity come first. Half of the limit is reserved for the others.
func (v *View) Due(dst []Open, name string, now, immunity int64, limit int) []Open {
	g := v.groups[name]
	if g == nil {
		return dst
	}
	end := len(dst) + limit
	young := until(g.young, nil, now-immunity, limit)
	dst = until(g.timed, dst, now, end-min(len(young), limit/2))
	return append(dst, young[:min(len(young), end-len(dst))]...)
}

// order is a heap of transactions.
type order = minheap.Heap[*item, byDue]

// until appends what is due at now, the earliest first, until dst has end of them. The heap is walked, not popped: they
// leave it by folding only.
func until(o order, dst []Open, now int64, end int) []Open {
	if len(o) == 0 {
		return dst
	}
	walk := []int{0}
	for len(walk) > 0 && len(dst) < end {
		best := 0
		for i := range walk {
			if (byDue{}).Less(o[walk[i]], o[walk[best]]) {
				best = i
			}
		}
		at := walk[best]
		if o[at].due() > now {
			break
		}
		dst = append(dst, o[at].Open)
		walk[best] = walk[len(walk)-1]
		walk = walk[:len(walk)-1]
		for _, child := range []int{2*at + 1, 2*at + 2} {
			if child < len(o) {
				walk = append(walk, child)
			}
		}
	}
	return dst
}

// byDue orders transactions by time, then position.
type byDue struct{}

func (byDue) Less(a, b *item) bool {
	if x, y := a.due(), b.due(); x != y {
		return x < y
	}
	return a.Position < b.Position
}

func (byDue) SetIndex(it *item, i int) { it.at = i }
