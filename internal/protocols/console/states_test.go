package console

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestDamageAndRepairsAreShown(t *testing.T) {
	node := health.NodeStatus{Member: noderecord.Member{Address: "a:1"}, Up: true}
	replica := node
	replica.DamagedBytes = 10
	status := &health.Status{Shards: []health.ShardStatus{{Nodes: []health.NodeStatus{replica}}}}
	v := viewOf(nil)
	require.Nil(t, v.repairs(status))
	require.Equal(t, "Repair waits", v.nodeState(status, node).Text)
	require.Equal(t, "Repair waits", v.replicaState(&sample.Replica{RepairingBytes: 10}).Text)
	status.Shards[0].Nodes[0].LostBytes = 10
	require.Equal(t, "Damaged data", v.nodeState(status, node).Text)

	status.Repairs = []noderecord.Repair{{Part: "views", Count: 1}, {Node: "a:1", Shard: "broker-a", Part: "log", Count: 2, Bytes: 2048, Time: time.Now()}}
	var newest []string
	for _, cell := range v.repairTable(status).Rows[0][:5] {
		newest = append(newest, cell.Text)
	}
	require.Equal(t, []string{"a:1", "broker-a", "A part of the log", "2", kit.Size(2048)}, newest)
}

func TestWhatIsDownIsListedAndNotGreen(t *testing.T) {
	nodes := []health.NodeStatus{{Member: noderecord.Member{Address: "up:1"}, Up: true}, {Member: noderecord.Member{Address: "down:1"}}}
	status := &health.Status{Nodes: nodes, Shards: []health.ShardStatus{{Name: "broker-a", Nodes: nodes}}}
	v := viewOf(nil)
	v.Options = &Options{History: new(history.History)}
	v.sample = &sample.Sample{Replicas: []sample.Replica{{Node: "up:1", Shard: "broker-a"}, {Node: "down:1", Shard: "broker-a"}}}
	var replicas []string
	for _, row := range v.replicas(status).Rows {
		replicas = append(replicas, row[0].Text+" "+row[2].Text)
	}
	require.Equal(t, []string{"down:1 Down", "up:1 Healthy"}, replicas)

	for want, z := range map[string]health.ZoneStatus{
		"bad Down":              {Nodes: []string{"down:1"}, Down: true, MayFail: true},
		"warn Partly down":      {Nodes: []string{"up:1", "down:1"}, MayFail: true},
		"warn Must not fail":    {Nodes: []string{"up:1"}, Stops: []string{"broker-a"}},
		"good Loss is survived": {Nodes: []string{"up:1"}, MayFail: true},
	} {
		state := v.zoneState(status, z)
		require.Equal(t, want, string(state.Tone)+" "+state.Text)
	}
	require.Equal(t, "If one more node fails, the cluster stops serving.", v.tolerance(status).(ui.Notice).Title)
	status.Shards[0].Survives = 1
	require.Equal(t, "If one more node fails, a shard may stop.", v.tolerance(status).(ui.Notice).Title)
}

func TestAFormReadsTimesAsPagesShowThem(t *testing.T) {
	noon := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	for _, text := range []string{kit.Stamp(noon), "2026-07-01 12:00:00 UTC", "2026-07-01 20:00:00 +08:00", noon.Local().Format(time.DateTime)} {
		read, err := time.Parse(time.RFC3339, viewOf(url.Values{"to": {text}}).QueuePosition("to"))
		require.NoError(t, err, text)
		require.True(t, noon.Equal(read), text)
	}
}

func TestInnerProducersAreNotListed(t *testing.T) {
	v := viewOf(nil)
	table := v.clientTable()
	v.addClients(table, []manage.Client{{Kind: "producer", Group: clients.InnerProducer}, {Kind: "producer", Group: "shop"}})
	require.Len(t, table.Rows, 1)
}
