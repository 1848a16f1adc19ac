package resizing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/orderkey"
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
		require.Equal(t, slices.Concat([]Route{eight}, c.hubs, []Route{c.to}), Plan(eight, c.to, nil), name)
	}
	require.Equal(t, []Route{eight}, Plan(eight, eight, nil))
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
		r := Resize{Routes: Plan(route(), route(), nil)}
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

// The partitions of a topic that has grown are not in the order of a route, and their number changes with the first step.
func TestNoQueueGainsAndLosesKeysThatFollowPartitions(t *testing.T) {
	grown := orderkey.Queues{{Shard: "a", Count: 1}, {Shard: "b", Count: 2}, {Shard: "a", First: 1, Count: 1}}
	for name, c := range map[string]struct {
		from, to   Route
		old, added orderkey.Queues
		steps      int
	}{
		"twice on one shard":  {Route{"a": 4}, Route{"a": 8}, Route{"a": 4}.Queues(), orderkey.Queues{{Shard: "a", First: 4, Count: 4}}, 1},
		"more on one shard":   {Route{"a": 4}, Route{"a": 6}, Route{"a": 4}.Queues(), orderkey.Queues{{Shard: "a", First: 4, Count: 2}}, 2},
		"fewer on one shard":  {Route{"a": 6}, Route{"a": 4}, Route{"a": 6}.Queues(), nil, 2},
		"twice on two shards": {Route{"a": 2, "b": 2}, Route{"a": 4, "b": 4}, grown, orderkey.Queues{{Shard: "a", First: 2, Count: 2}, {Shard: "b", First: 2, Count: 2}}, 2},
		"one shard of two":    {Route{"a": 2, "b": 2}, Route{"a": 2}, grown, nil, 2},
	} {
		r := Resize{Routes: Plan(c.from, c.to, c.old)}
		require.Len(t, r.Routes, c.steps+1, name)
		place := func(step int, key []byte) (string, int32) {
			layout := orderkey.Layout{Partitioner: orderkey.Murmur2, Partitions: c.old}
			if step > 0 {
				layout.Partitions = slices.Concat(c.old, c.added)
			}
			return r.Routes[step].Queues().At(layout.Index(key, r.Routes[step].Queues()))
		}
		for step := 1; step <= c.steps; step++ {
			gaining, losing := r.Moves(step)
			for key := range 500 {
				fromShard, from := place(step-1, fmt.Append(nil, key))
				if toShard, to := place(step, fmt.Append(nil, key)); fromShard != toShard || from != to {
					require.Contains(t, losing[fromShard], from, name)
					require.Contains(t, gaining[toShard], to, name)
				}
			}
		}
	}
}
