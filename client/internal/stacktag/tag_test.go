package stacktag

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func atDepth(depth int) Tag {
	if depth == 0 {
		return Current()
	}
	return atDepth(depth - 1)
}

func TestTagIsFoundAtAnyDepth(t *testing.T) {
	for _, tag := range []Tag{0, 1, 2, 5, 6, 1 << 40, math.MaxUint64} {
		for _, depth := range []int{0, 1000} {
			tag.Run(func() { require.Equal(t, tag, atDepth(depth)) })
		}
	}
	require.Zero(t, Current())
}

func TestOtherGoroutinesHaveNoTag(t *testing.T) {
	tag, found := New(), make(chan Tag)
	require.NotEqual(t, tag, New())
	tag.Go(func() {
		found <- Current()
		go func() { found <- Current() }()
	})
	require.Equal(t, tag, <-found)
	require.Zero(t, <-found)
}
