package minheap

import (
	"iter"
	"slices"
	"sort"
)

// Order defines the ordering of a [Heap]. Implementations are empty structs, so that the zero Heap is ready.
type Order[T any] interface {
	Less(a, b T) bool
	// SetIndex tells an element its index for [Heap.Fix] and [Heap.Remove]; -1 when it has left the heap.
	SetIndex(x T, i int)
}

// Heap has its least element at index 0, and the children of i at 2i+1 and 2i+2. Callers may read it as a slice.
type Heap[T any, O Order[T]] []T

// Init orders a heap that was filled as a slice.
func (h Heap[T, O]) Init() {
	var order O
	for i, x := range h {
		order.SetIndex(x, i)
	}
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// Push adds an element.
func (h *Heap[T, O]) Push(x T) {
	var order O
	order.SetIndex(x, len(*h))
	*h = append(*h, x)
	h.up(len(*h) - 1)
}

// Pop removes the least element.
func (h *Heap[T, O]) Pop() T { return h.Remove(0) }

// Remove removes the element at an index. It does not compare that element, whose key may be gone already.
func (h *Heap[T, O]) Remove(i int) T {
	var order O
	x, last := (*h)[i], len(*h)-1
	h.swap(i, last)
	clear((*h)[last:])
	*h = (*h)[:last]
	if i != last {
		h.Fix(i)
	}
	order.SetIndex(x, -1)
	return x
}

// Fix restores the order after the key of the element at an index has changed.
func (h Heap[T, O]) Fix(i int) {
	if !h.down(i) {
		h.up(i)
	}
}

// Ascending yields the elements from the least on, and leaves the heap as it is. Its cost depends only on how many it yields.
func (h Heap[T, O]) Ascending() iter.Seq[T] {
	return func(yield func(T) bool) {
		var order O
		var candidates []int // the indexes whose parents were yielded, the least element last
		add := func(i int) {
			if i < len(h) {
				at := sort.Search(len(candidates), func(k int) bool { return order.Less(h[candidates[k]], h[i]) })
				candidates = slices.Insert(candidates, at, i)
			}
		}
		for add(0); len(candidates) > 0; {
			i := candidates[len(candidates)-1]
			if !yield(h[i]) {
				return
			}
			candidates = candidates[:len(candidates)-1]
			add(2*i + 1)
			add(2*i + 2)
		}
	}
}

func (h Heap[T, O]) up(i int) {
	var order O
	for parent := (i - 1) / 2; i > 0 && order.Less(h[i], h[parent]); i, parent = parent, (parent-1)/2 {
		h.swap(i, parent)
	}
}

func (h Heap[T, O]) down(i int) (moved bool) {
	var order O
	for child := 2*i + 1; 0 < child && child < len(h); child = 2*i + 1 {
		if right := child + 1; right < len(h) && order.Less(h[right], h[child]) {
			child = right
		}
		if !order.Less(h[child], h[i]) {
			break
		}
		h.swap(i, child)
		i, moved = child, true
	}
	return moved
}

func (h Heap[T, O]) swap(i, j int) {
	var order O
	h[i], h[j] = h[j], h[i]
	order.SetIndex(h[i], i)
	order.SetIndex(h[j], j)
}
