package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

func TestShowTellsANewTopicOrGroupFromTheFormerOne(t *testing.T) {
	l := startLive(t)
	for kind, change := range map[string]string{"topic": "--queues 9", "group": "--retry-max 3"} {
		shown := func() string {
			var found struct{ ID string }
			l.json(kind+" show billing", &found)
			require.NotEmpty(t, found.ID, kind)
			require.Contains(t, l.ok(kind+" show billing"), found.ID)
			return found.ID
		}
		l.ok(kind + " create billing")
		first := shown()
		l.ok(kind + " update billing " + change)
		require.Equal(t, first, shown(), kind)
		l.ok(kind + " delete billing --yes")
		l.ok(kind + " create billing")
		require.NotEqual(t, first, shown(), kind)
	}
}

func TestProgressCountsWhatRetentionHasDeleted(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("message send --topic orders --body x --count 10")
	l.ok("offset reset --group billing --topic orders --to 2 --create-group --yes")
	l.ok("topic update orders --attribute retention.time=1s --discard")
	l.until("group progress billing -o json", `"lost": 8`)
	var progress []admin.QueueProgress
	l.json("group progress billing", &progress)
	require.Equal(t, []int64{2, 0, 8}, []int64{progress[0].Committed, progress[0].Lag, progress[0].Lost})
}
