package metrics

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/storetest"
)

func TestTalliesGoWithTheirTopicOrGroup(t *testing.T) {
	m := New(storetest.Open(t))
	m.Tick()
	require.NoError(t, m.store.Do(t.Context(), storetest.Topic("T"), storetest.Topic("U"), storetest.Group("G"), storetest.Group("H")))
	counter := counterOf(m)
	for _, k := range [][2]string{{"T", "G"}, {"U", "G"}, {"U", "H"}} {
		counter.Count(k[0], k[1], 4, 400)
	}
	m.Tick()
	require.Len(t, m.tallies, 3)
	gets, err := m.Rates(StatGroupGets, "T@G")
	require.NoError(t, err)
	require.Equal(t, int64(4), gets.Minute.Sum)
	r, err := m.Rates(StatGroupBytes, "U@H")
	require.NoError(t, err)
	require.Equal(t, int64(400), r.Day.Sum)
	require.InDelta(t, 100, r.Day.Average, 1e-9)
	require.NoError(t, m.store.Do(t.Context(), &entry.DeleteTopic{Name: "T"}, &entry.DeleteGroup{Name: "H", CleanOffsets: true}))
	m.Tick()
	require.Len(t, m.tallies, 1)
	_, err = m.Rates(StatGroupGets, "U@H")
	require.Error(t, err)
}

func TestPairsBeyondTheLimitAreNotMetered(t *testing.T) {
	m := New(storetest.Open(t))
	conf := *m.store.Config()
	conf.MaxSubscriptions = 1
	m.store.Configure(conf)
	counter := counterOf(m)
	for _, group := range []string{"A", "B", "C", "D", "A"} {
		counter.Count("T", group, 1, 10)
	}
	require.Len(t, m.tallies, 2)
	got, _ := m.reading(StatGroupGets, "T@A")
	require.Equal(t, int64(2), got.Count)
}

func counterOf(m *Meters) Gets {
	tx := m.store.Begin()
	defer tx.Unlock()
	return m.Gets(tx)
}

func TestATickReadsNoTopicsWhileTheLogStandsStill(t *testing.T) {
	st := storetest.Open(t)
	m := New(st)
	m.Tick()
	require.NoError(t, st.Do(t.Context(), storetest.Topic("Empty")))
	m.Tick()
	require.Contains(t, m.last, "Empty")
	require.NotContains(t, m.meters, meterKey{StatTopicPuts, "Empty"})

	delete(m.last, "Empty")
	m.Tick()
	require.NotContains(t, m.last, "Empty", "the topics were not read again")
}

func TestReadsWithoutAGroupCountAcrossTicks(t *testing.T) {
	m := New(storetest.Open(t))
	require.NoError(t, m.store.Do(t.Context(), storetest.Topic("T"), storetest.Group("G")))
	counter := counterOf(m)
	for range 3 {
		counter.Count("T", NoGroup, 4, 400)
		counter.CountCommitted("T", "G", 2)
		m.Tick()
	}
	require.Equal(t, map[store.Pair]Delivered{
		{Group: NoGroup, Topic: "T"}: {Count: 12, Bytes: 1200}, {Group: "G", Topic: "T"}: {Count: 6, ByCommits: 6},
	}, m.Delivered())
}

func TestNothingIsCountedIntoADroppedTally(t *testing.T) {
	m := New(storetest.Open(t))
	counter := counterOf(m)
	counter.Count("T", "G", 1, 100)
	m.Tick() // it knows neither the topic nor the group
	counter.Count("T", "G", 2, 200)
	require.Equal(t, map[store.Pair]Delivered{{Group: "G", Topic: "T"}: {Count: 2, Bytes: 200}}, m.Delivered())
}
