package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// fails runs a command that must fail, and gives what it says.
func (l *live) fails(line string) string {
	l.t.Helper()
	code, _, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
	require.Equal(l.t, exitFailed, code, "%s: %s", line, stderr)
	return stderr
}

// until repeats a command until it prints some words, on stdout or stderr.
func (l *live) until(line, words string) {
	l.t.Helper()
	require.Eventually(l.t, func() bool {
		_, stdout, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
		return strings.Contains(stdout+stderr, words)
	}, time.Minute, 10*time.Millisecond, "%s: %s", line, words)
}

func (l *live) client() *client.Client {
	c, err := client.New(l.server)
	require.NoError(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	return c
}

// join connects a member of billing that consumes orders, and gives the function that makes it leave.
func (l *live) join() (leave func()) {
	c := l.client()
	_, err := c.Consumer("billing", func(context.Context, *client.Delivery) error { return nil }, client.Subscribe("orders", ""))
	require.NoError(l.t, err)
	l.until("group members billing", "orders")
	return func() {
		c.Close()
		l.until("group members billing", "nobody is connected")
	}
}

func TestDeletingAGroupWithMembersSaysWhatHappensNext(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("group create billing --retry-max 3")
	leave := l.join()
	_, said := l.both("group delete billing --yes")
	require.Regexp(t, `has 1 connected member, .*create the group again, with the settings that it has now`, said)
	require.Contains(t, said, "deleted with its offsets")
	l.ok("message send --topic orders --body x")
	l.until("group show billing -o json", `"retry_max_times": 3`)
	leave()

	_, said = l.both("group delete billing --keep-offsets --yes")
	require.NotContains(t, said, "warning")
	require.Contains(t, said, "keeping its offsets")
	l.join()
	l.until("group show billing -o json", `"retry_max_times": 16`) // a new group of that name

	l.ok("cluster config autoCreateSubscriptionGroup=false")
	_, said = l.both("group delete billing --yes")
	require.Contains(t, said, "get no messages until the group is created again")
	_, said = l.both("topic delete orders --yes")
	require.Contains(t, said, "a producer that still sends to it creates it again")
}

func TestC160TopicsGoWithTheirGroupWhenAsked(t *testing.T) {
	l := startLive(t)
	for _, topic := range []string{"%DLQ%billing", "%RETRY%billing", "%RETRY%billing_eu"} {
		l.ok("topic create --queues 1 " + topic)
	}
	l.ok("group create billing")
	_, said := l.both("group delete billing --yes")
	require.Contains(t, said, "topic %DLQ%billing stays")
	l.ok("group create billing")
	l.ok("group delete billing --topics --yes")
	left := l.ok("topic list --all")
	require.NotContains(t, left, "%billing ")
	require.Contains(t, left, "%RETRY%billing_eu", "it is another group's")
}

func TestTheOffsetsOfOneTopicAreForgotten(t *testing.T) {
	l := startLive(t)
	l.ok("group create billing")
	l.ok("group create caches --attribute broadcast.progress=server")
	for _, topic := range []string{"orders", "prices"} {
		l.ok("topic create --queues 1 " + topic)
		l.ok("message send --body x --topic " + topic)
		l.ok("offset skip --group billing --yes --topic " + topic)
	}
	l.ok("offset skip --group caches --member c1 --topic prices --yes")
	l.ok("offset clone --from billing --group caches --member c2 --topic prices --yes")
	committed := func(whose string) int64 {
		var list []admin.GroupOffset
		l.json("offset show --group "+whose, &list)
		return list[0].Committed
	}
	leave := l.join()
	require.Contains(t, l.fails("offset delete --group billing --topic orders --yes"), "would commit its offsets again")
	l.ok("offset delete --group billing --topic prices --yes")
	require.Contains(t, l.fails("offset delete --group billing --topic prices --yes"), "has no offsets in topic prices")
	leave()
	require.NotContains(t, l.ok("group progress billing"), "prices")
	require.Equal(t, []int64{1, admin.NoOffset}, []int64{committed("billing -t orders"), committed("billing -t prices")})

	l.ok("offset delete --group caches --member c1 --topic prices --yes")
	require.Equal(t, []int64{admin.NoOffset, 1}, []int64{committed("caches --member c1 -t prices"), committed("caches --member c2 -t prices")})
	l.ok("offset delete --group caches --topic prices --yes")
	require.NotContains(t, l.ok("offset show --group caches --topic prices --members"), "c2")
}

func TestNamesrvAddrNamesTheServerUnlessSomethingElseDoes(t *testing.T) {
	s, other := startScript(t), startScript(t)
	t.Setenv("NAMESRV_ADDR", s.addr+";"+other.addr)
	for ours, want := range map[string]string{"": s.addr, other.addr: other.addr} {
		t.Setenv(cli.ServerVariable, ours)
		_, stdout, stderr := metaq("cluster", "show")
		require.Contains(t, stdout, want, stderr)
	}
}
