package resizing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheHubIsAsLargeAsBothRoutesAllow(t *testing.T) {
	eight := Route{"b": 4, "c": 4}
	for name, c := range map[string]struct {
		to   Route
		hubs []Route
	}{
		"a further shard":       {Route{"b": 4, "c": 4, "d": 4}, []Route{{"b": 4}}},
		"twice the shards":      {Route{"b": 4, "c": 4, "d": 4, "e": 4}, nil},
		"half the shards":       {Route{"b": 4}, nil},
		"more queues":           {Route{"b": 6, "c": 6}, []Route{{"b": 4}}},
		"a shard that is first": {Route{"a": 4, "b": 4, "c": 4}, []Route{{"a": 1}}},
	} {
		require.Equal(t, slices.Concat([]Route{eight}, c.hubs, []Route{c.to}), Plan(eight, c.to), name)
	}
	require.Equal(t, []Route{eight}, Plan(eight, eight))
}

func queueOf(r Route, hash int32) (shard string, id int32) {
	id = hash % r.Len()
	for _, shard = range r.Shards() {
		if id < r[shard] {
			break
		}
		id -= r[shard]
	}
	return shard, id
}

func TestInEachStepKeysMoveOnlyFromLosingToGainingQueues(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	route := func() Route {
		r := Route{}
		for range 1 + random.IntN(3) {
			r[fmt.Sprint(random.IntN(4))] = 1 + random.Int32N(6)
		}
		return r
	}
	for range 2000 {
		r := Resize{Routes: Plan(route(), route())}
		for step := 1; step < len(r.Routes); step++ {
			gaining, losing := r.Moves(step)
			require.NotEmpty(t, gaining, r.Routes)
			require.NotEmpty(t, losing, r.Routes)
			for shard, ids := range gaining {
				require.False(t, slices.ContainsFunc(ids, func(id int32) bool { return slices.Contains(losing[shard], id) }), r.Routes)
			}
			for hash := range r.Routes[step-1].Len() * r.Routes[step].Len() {
				from, old := queueOf(r.Routes[step-1], hash)
				to, id := queueOf(r.Routes[step], hash)
				if (from != to || old != id) && !(slices.Contains(losing[from], old) && slices.Contains(gaining[to], id)) {
					t.Fatalf("step %d of %v moves a key from %s/%d to %s/%d", step, r.Routes, from, old, to, id)
				}
			}
		}
	}
}
