package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/sizing"
)

func TestATopicIsResized(t *testing.T) {
	l := startLive(t)
	l.ok("cluster config shard-drain-time=0")
	l.ok("topic create orders --queues 8")
	run := func(flags string) (code int, said string) {
		code, _, said = metaq(append(strings.Fields("topic resize "+flags), "--server", l.server)...)
		return code, said
	}
	for _, c := range []struct {
		flags string
		code  int
		text  string
	}{
		{"orders --queues 12 --keep-order --dry-run", 0, "would be written to 12 queues on broker-a. Each key keeps its order, by way of 4 queues"},
		{"orders --queues 8", 0, "to 8 queues on broker-a already"},
		{"orders --queues 12 --keep-order", 0, "is written to 12 queues"},
		{"orders --queues 12", 0, "to 12 queues on broker-a already"},
		{"orders --queues 6", 0, "Keys move to other queues at once"},
		{"orders --shards 2", exitFailed, "can be on 1 shards at most"},
		{"other --queues 2", exitFailed, `there is no topic "other"`},
		{"orders", exitUsage, "give a positive number"},
	} {
		code, said := run(c.flags)
		require.Equal(t, c.code, code, said)
		require.Contains(t, said, c.text)
	}
}

func TestSizingGivesTheExampleOfTheManual(t *testing.T) {
	code, out, _ := metaq(strings.Fields("sizing --rate 11600000 --batch 32 --retention 6h --cores 32 --disk-size 16TiB --disk-speed 2GiB --network 25 --output json")...)
	require.Zero(t, code)
	var plan sizing.Plan
	require.NoError(t, json.Unmarshal([]byte(out), &plan))
	require.Equal(t, []any{54, 256, "disk space"}, []any{plan.Nodes, plan.Shards, plan.Limit})

	_, _, said := metaq(strings.Fields("sizing --rate 100000 --nodes 3")...)
	require.Contains(t, said, "does not fit on 3 nodes")
	for _, flags := range []string{"", "--rate NaN", "--rate 5 --batch 0", "--rate 5 --utilization 101", "--rate 5 --durability none", "--rate 5 --shards 257"} {
		code, _, said := metaq(strings.Fields("sizing " + flags)...)
		require.Equal(t, exitUsage, code, said)
	}
}
