package minheap

import (
	"container/heap"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type item struct{ key, index int }

type byKey struct{}

func (byKey) Less(a, b *item) bool    { return a.key < b.key }
func (byKey) SetIndex(x *item, i int) { x.index = i }

// reference is the same heap for container/heap. It leaves the indexes alone.
type reference []*item

func (r *reference) Len() int           { return len(*r) }
func (r *reference) Less(i, j int) bool { return (*r)[i].key < (*r)[j].key }
func (r *reference) Swap(i, j int)      { (*r)[i], (*r)[j] = (*r)[j], (*r)[i] }
func (r *reference) Push(x any)         { *r = append(*r, x.(*item)) }

func (r *reference) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last
}

func TestElementsMoveAsInTheStandardHeap(t *testing.T) {
	const keys = 5 // few, so that many elements are equal
	random := rand.New(rand.NewPCG(1, 2))
	for size := range 100 {
		var h Heap[*item, byKey]
		for range size {
			h = append(h, &item{key: random.IntN(keys)})
		}
		want := reference(slices.Clone(h))
		h.Init()
		heap.Init(&want)
		for range 200 {
			switch step, i := random.IntN(5), random.IntN(max(len(h), 1)); {
			case step < 2 || len(h) == 0:
				x := &item{key: random.IntN(keys)}
				h.Push(x)
				heap.Push(&want, x)
			case step == 2:
				require.Same(t, heap.Pop(&want), h.Pop())
			case step == 3:
				x := h.Remove(i)
				require.Same(t, heap.Remove(&want, i), x)
				require.Equal(t, -1, x.index)
				require.Nil(t, h[:len(h)+1][len(h)], "the heap does not keep a removed element alive")
			default:
				h[i].key = random.IntN(keys)
				h.Fix(i)
				heap.Fix(&want, i)
			}
			require.True(t, slices.Equal(want, reference(h)))
			require.False(t, slices.ContainsFunc(h, func(x *item) bool { return h[x.index] != x }))
		}
	}
}

func TestOnlyGrowingAllocates(t *testing.T) {
	var h Heap[*item, byKey]
	for key := range 100 {
		h.Push(&item{key: key})
	}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		x := h.Pop()
		x.key += 100
		h.Push(x)
		h.Fix(x.index)
		h.Push(h.Remove(50))
	}))
}

func TestAscendingYieldsAllElementsInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for size := range 100 {
		var h Heap[*item, byKey]
		for range size {
			h.Push(&item{key: random.IntN(20)})
		}
		before := slices.Clone(h)
		got := slices.Collect(h.Ascending())
		require.ElementsMatch(t, before, got)
		require.True(t, slices.IsSortedFunc(got, func(a, b *item) int { return a.key - b.key }))
		require.Equal(t, before, h)
	}
}
