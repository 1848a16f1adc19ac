package orderkey

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryKeyKeepsItsQueue(t *testing.T) {
	counts := [...]int{1, 3, 8, 1000}
	for key, want := range map[string][len(counts)]int{
		"":                   {0, 0, 0, 0},   // hash 0
		"a":                  {0, 1, 1, 97},  // hash 97
		"order-1":            {0, 2, 6, 310}, // hash -1207111310
		"customer-42":        {0, 1, 3, 155}, // hash -1772111155
		"order-20260101":     {0, 1, 3, 763}, // hash 1264977763
		"polygenelubricants": {0, 0, 0, 0},   // hash -2147483648: the smallest int32
		"订单一":                {0, 1, 5, 197}, // hash 35033197
		"😀":                  {0, 1, 3, 899}, // hash 1772899: two UTF-16 units
		"a\xff":              {0, 2, 4, 540}, // hash 68540: invalid UTF-8
	} {
		for i, queues := range counts {
			require.Equal(t, want[i], Queue([]byte(key), queues), "key %q among %d queues", key, queues)
		}
	}
}
