package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestAChangeOfOffsetsCreatesNoGroupUnasked(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("group create billing")
	l.ok("offset skip -g billing -t orders --yes")
	scripted := &live{t: t, server: startScript(t).addr} // a server without use cases
	for _, change := range []string{"reset --to earliest", "skip"} {
		for _, server := range []*live{l, scripted} {
			require.Contains(t, server.fails("offset "+change+" -g biling -t orders --yes"), "add --create-group to create group biling")
		}
	}
	require.NotContains(t, l.ok("group list"), "biling")
	l.ok("offset skip -g biling -t orders --create-group --yes")
	require.Contains(t, l.ok("group list"), "biling")
}

func TestOffsetCommandsSelectQueues(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 2")
	l.ok("message send --topic orders --body x --count 4 --quiet")
	l.ok("offset skip -g billing -t orders --create-group --broker broker-a -q 1 --yes")
	l.ok("offset reset -g billing -t orders --to earliest -q 0 --yes")
	l.ok("offset clone --from billing -g copy -t orders -q 1 --yes")
	for line, want := range map[string][]int64{
		"offset show -g billing -t orders": {0, 2}, "offset show -g copy -t orders": {-1, 2}, "offset show -g billing -t orders -q 1": {2}, "group progress billing -q 0": {0},
	} {
		var queues []struct{ Committed int64 }
		l.json(line, &queues)
		var got []int64
		for _, q := range queues {
			got = append(got, q.Committed)
		}
		require.Equal(t, want, got, line)
	}
	require.Contains(t, l.fails("group progress billing --broker other"), "select none")
}

func TestTablesShowLagAndItsAge(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("message send --topic orders --body x --count 3 --quiet")
	l.ok("offset reset -g billing -t orders --to earliest --create-group --yes")
	require.Regexp(t, `MEMBERS +LAG +AGE\nbilling .* 0 +3 +\w+s\n`, l.ok("group list"))
	require.Regexp(t, `AGE\norders .* \w+s\ntotal +3 .* \w+s\n`, l.ok("group progress billing"))
	var groups []struct {
		Group     string
		Lag       int64
		LagMillis *int64 `json:"lag_ms"`
		Brokers   []any
	}
	l.json("group list", &groups)
	require.Equal(t, []any{"billing", int64(3), true, 1}, []any{groups[0].Group, groups[0].Lag, groups[0].LagMillis != nil, len(groups[0].Brokers)})
}

func TestCommandsShowAndResetBroadcastMembers(t *testing.T) {
	l := startLive(t)
	l.ok("topic create prices --queues 1")
	l.ok("message send --topic prices --body x --count 3 --quiet")
	for range 2 {
		_, err := l.client().Consumer("caches", func(context.Context, *client.Delivery) error { return nil },
			client.Subscribe("prices", ""), client.Broadcast(), client.FromFirst())
		require.NoError(t, err)
	}
	l.until("offset reset -g caches -t prices --to 1h --dry-run", "would replay 6 messages, summed over 2 broadcast members")
	var members []manage.Broadcaster
	l.json("group progress caches --members", &members)
	require.Len(t, members, 2)
	id := members[0].Member
	require.Regexp(t, id+` +prices +true +0 `, l.ok("group progress caches"))
	require.Regexp(t, id+` +broker-a +0 +0 +3 +3 +0`, l.ok("offset show -g caches -t prices --members"))
	require.Regexp(t, id+` +true +3 +0`, l.ok("offset reset -g caches -t prices --to 1h --yes --member "+id))
	require.Contains(t, l.fails("offset reset -g caches -t prices --to 1h --dry-run --member absent"), "broadcast.progress=server")
}
