package sample

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMergeCountsEachShardOnce(t *testing.T) {
	a := &Reading{
		Replica: Replica{Shard: "a", Leads: true, Applied: 900, Timers: 1},
		Topics:  []Topic{{Name: "T", Stored: 3}, {Name: "V", Stored: 1}},
		Groups: []Group{
			{Name: "G", Members: 2, Lag: 3, LagAge: time.Minute, LastDead: &DeadLetter{Stored: 1, Burst: 2}, Topics: []Subscription{{Topic: "T", Lag: 3}}},
			{Name: "Gone", Deleted: true, Lag: 9},
		},
	}
	b := &Reading{
		Replica: Replica{Shard: "b", Leads: true, Timers: 2},
		Topics:  []Topic{{Name: "T", Stored: 4}, {Name: "U"}},
		Groups:  []Group{{Name: "G", Members: 2, Lag: 4, LastDead: &DeadLetter{Stored: 2, Burst: 1}, Topics: []Subscription{{Topic: "T", Lag: 4}}}},
	}
	follower := &Reading{Replica: Replica{Shard: "a", Applied: 100, Timers: 1, DiskUse: 0.5}}
	nodes := []Node{{Name: "1", Readings: []*Reading{a, b}}, {Name: "2", Readings: []*Reading{follower, b}}, {Name: "3", Error: "refused"}}
	s := Merge(time.Now(), []string{"a", "b", "c"}, nodes, &Sample{Replicas: []Replica{{Shard: "a", Applied: 500}}})

	require.Equal(t, []Topic{{Name: "T", Stored: 7}, {Name: "U"}, {Name: "V", Stored: 1}}, s.Topics)
	require.Equal(t, []Group{{
		Name: "G", Members: 2, Lag: 7, LagAge: time.Minute, LastDead: &DeadLetter{Stored: 2, Burst: 3}, Topics: []Subscription{{Topic: "T", Lag: 7}},
	}}, s.Groups)
	require.Equal(t, Totals{Lag: 7, Timers: 3, DiskUse: 0.5}, s.Totals)
	require.Equal(t, []string{"c"}, s.Missing)
	require.Equal(t, map[string]string{"3": "refused"}, s.Down)
	require.Equal(t, []int64{0, 400}, []int64{s.Replicas[0].Behind, s.Replicas[1].Behind})
	require.EqualValues(t, 3, a.Groups[0].Topics[0].Lag, "readings are shared")
	require.Nil(t, s.Topic("W"))
}

func TestRates(t *testing.T) {
	before := &Reading{Topics: []Topic{{Name: "Anew", In: 50}, {Name: "Gone", In: 5}, {Name: "T", In: 10}}}
	before.Groups = []Group{{Name: "G", Topics: []Subscription{{Topic: "T", Committed: true}}}}
	r := &Reading{
		At:     before.At.Add(10 * time.Second),
		Topics: []Topic{{Name: "Anew", In: 1}, {Name: "New", In: 10}, {Name: "T", In: 30, Fetched: 10}},
		Groups: []Group{{Name: "G", Retries: 10, Topics: []Subscription{{Topic: "T", Out: 40, Done: 30}}}},
	}
	r.SetRates(before)
	require.Equal(t, []Topic{{Name: "Anew", In: 1}, {Name: "New", In: 10, InRate: 1}, {Name: "T", In: 30, Fetched: 10, InRate: 2, OutRate: 5}}, r.Topics)
	require.Equal(t, []float64{4, 3, 1}, []float64{r.Groups[0].OutRate, r.Groups[0].DoneRate, r.Groups[0].RetryRate})
}
