package blocks

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABlockExpandsOnlyToItsOwnSize(t *testing.T) {
	var c Codec
	plain := bytes.Repeat([]byte("order "), 1000)
	frame := c.Compress(nil, plain)
	back, err := c.Expand(frame, len(plain))
	require.NoError(t, err)
	require.Equal(t, plain, back)
	for _, size := range []int{0, len(plain) - 1, len(plain) + 1} {
		_, err := c.Expand(frame, size)
		require.Error(t, err)
	}
}

func TestTheCacheEvictsWhatWasUsedLongestAgo(t *testing.T) {
	var c Cache[string, int]
	has := func(key string) bool { _, ok := c.Get(key); return ok }
	c.Put("a", 1, 4, 10)
	c.Put("b", 2, 4, 10)
	found, _ := c.Find(func(_ string, value int) bool { return value == 1 })
	require.Equal(t, 1, found)
	c.Put("c", 3, 4, 10)
	require.Equal(t, []bool{true, false, true}, []bool{has("a"), has("b"), has("c")})
	c.Put("large", 4, 100, 10)
	require.Equal(t, []bool{false, false, true}, []bool{has("a"), has("c"), has("large")})
	c.Evict(func(string) bool { return true })
	require.Zero(t, c.Bytes())
}
