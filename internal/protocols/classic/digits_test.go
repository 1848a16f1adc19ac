package classic

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNumbersInAnswersAreThoseOfTheStandardLibrary(t *testing.T) {
	numbers := []int64{math.MinInt64, -1, math.MaxInt64}
	for power := int64(1); power < 1e18; power *= 10 {
		numbers = append(numbers, power-1, power, power+1)
	}
	for i := range int64(10_000) {
		numbers = append(numbers, i, i*10_001, rand.Int64()>>(i%64))
	}
	for _, n := range numbers {
		require.Equal(t, fmt.Sprintf("=%d%016X", n, uint64(n)), string(appendHex64(appendDecimal([]byte("="), n), uint64(n))))
	}
}
