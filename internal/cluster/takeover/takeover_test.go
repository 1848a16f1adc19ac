package takeover

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPlanKeepsTheBestLogAndTheReplicasThatLeadToIt(t *testing.T) {
	end := func(term, index, changed uint64, recovery int) End {
		return End{Entry: Entry{term, index}, Changed: changed, Recovery: recovery}
	}
	over := Takeover{Nodes: []Node{{1, "d"}, {2, "e"}, {3, "f"}}}
	over.Forks = over.Plan([]map[string]End{
		{"behind": end(2, 7, 3, 0), "term": end(2, 90, 3, 0), "members": end(2, 7, 3, 0), "recovered": end(9, 99, 3, 0)},
		{"behind": end(2, 9, 3, 0), "term": end(3, 8, 3, 0), "members": end(2, 9, 8, 0), "recovered": end(4, 5, 3, 2)},
		{"behind": end(2, 9, 3, 0), "members": end(2, 8, 8, 0)},
	})
	for shard, voters := range map[string][]uint64{"behind": {1, 2, 3}, "term": {2}, "members": {2, 3}, "recovered": {2}} {
		require.Equal(t, "e", over.Fork(shard).Source, shard)
		require.Equal(t, voters, over.Fork(shard).Voters, shard)
	}
	statement := over.Statement([]string{"term", "nowhere"})
	require.Contains(t, statement, "term has a single copy until another survivor has copied it")
	require.Contains(t, statement, "nowhere: no survivor has an entry of it, so ALL its messages are missing")
}

func TestAForkNamesTheTimeOfItsLastCommittedEntry(t *testing.T) {
	f := Fork{Shard: "a", Source: "d", End: End{Entry: Entry{2, 9}, Written: time.UnixMilli(2000).UTC()}}
	require.True(t, strings.HasSuffix(f.String(), "after 1970-01-01T00:00:02.000Z is missing"), f)
	f.Committed = time.UnixMilli(1000).UTC()
	require.Contains(t, f.String(), "the loss may begin at 1970-01-01T00:00:01.000Z")
}

func TestTheSameSurvivorsGetTheSameCluster(t *testing.T) {
	both, one := Takeover{Nodes: []Node{{1, "d"}, {2, "e"}}, By: "one operator"}, Takeover{Nodes: []Node{{1, "d"}}}
	again := Takeover{Nodes: both.Nodes, By: "another"}
	require.Equal(t, both.ClusterID("old"), again.ClusterID("old"))
	require.NotEqual(t, both.ClusterID("old"), one.ClusterID("old"))
	require.NotEqual(t, both.ClusterID("old"), both.ClusterID("older"))
}
