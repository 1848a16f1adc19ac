package proxy

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnAnswerFindsTheOldestRequestWithItsOpaque(t *testing.T) {
	var u unanswered
	var model []*pending
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		opaque := random.Int32N(6)
		switch i := slices.IndexFunc(model, func(r *pending) bool { return r.opaque == opaque }); {
		case random.IntN(3) == 0:
			model = append(model, &pending{opaque: opaque})
			u.add(model[len(model)-1])
		case i < 0:
			require.Nil(t, u.take(opaque))
		default:
			require.Same(t, model[i], u.take(opaque))
			model = slices.Delete(model, i, i+1)
		}
		require.Len(t, slices.Collect(u.all), len(model))
		require.Equal(t, len(model) == 0, u.empty())
	}
}
