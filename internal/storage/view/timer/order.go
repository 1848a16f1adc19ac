package timer

import "cmp"

// item is a message on the agenda.
type item struct {
	Parked
	at int64 // ms, when it is to be delivered
}

func (it *item) compare(o *item) int {
	return cmp.Or(cmp.Compare(it.at, o.at), it.SortKey.compare(o.SortKey))
}

// order is a heap of items.
type order []item

func (o order) less(i, j int) bool { return o[i].compare(&o[j]) < 0 }

func (o *order) push(it item) {
	h := append(*o, it)
	*o = h
	for i := len(h) - 1; i > 0; {
		up := (i - 1) / 2
		if !h.less(i, up) {
			return
		}
		h[i], h[up] = h[up], h[i]
		i = up
	}
}

func (o *order) pop() item {
	h := *o
	first, last := h[0], len(h)-1
	h[0] = h[last]
	h = h[:last]
	*o = h
	for i := 0; ; {
		down := 2*i + 1
		if down >= last {
			return first
		}
		if down+1 < last && h.less(down+1, down) {
			down++
		}
		if !h.less(down, i) {
			return first
		}
		h[i], h[down] = h[down], h[i]
		i = down
	}
}
