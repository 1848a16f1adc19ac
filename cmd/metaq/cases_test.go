package main

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Tests named after the reports of internal/testing/archtest/testdata/cases.md that concern the whole program.

// C071: a client asks for the route of its group's retry topic as soon as its first heartbeat is answered.
func TestC071TheRouteOfTheRetryTopicIsThereAtOnce(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	m := l.member("brand-new", "orders", "*")
	h := &protocol.GetRouteinfoRequest{Topic: []byte("%RETRY%brand-new")}
	cmd := &protocol.Command{Code: protocol.ReqGetRouteinfoByTopic, Version: protocol.ServerVersion}
	h.Encode(&cmd.Ext)
	a, err := m.c.Call(context.Background(), cmd)
	require.NoError(t, err)
	require.Equal(t, int32(protocol.RespSuccess), a.Code, a.Remark)
	require.Contains(t, string(a.Body), "broker-a")
}

// C168: more queues to write than to read need a second word, and messages in queues that are not read any more are told.
func TestC168QueuesThatNobodyReads(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 4")
	l.ok("message send --topic orders --body x --queue 3 --count 5")
	run := func(line string) (int, string) {
		code, _, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
		return code, stderr
	}
	code, stderr := run("topic update orders --write-queues 8")
	require.Equal(t, exitUsage, code)
	require.Contains(t, stderr, "--force")
	code, _ = run("topic create other --queues 4 --write-queues 8")
	require.Equal(t, exitUsage, code)
	code, stderr = run("topic update orders --queues 2")
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "unread messages on broker-a: 5")
	code, stderr = run("topic update orders --queues 2 --discard")
	require.Equal(t, exitDone, code)
	require.Contains(t, stderr, "5 messages lie in queues of orders on broker-a that are not read any more; --read-queues 4 brings them back")
	l.ok("topic update orders --read-queues 4")
	require.Equal(t, 5, strings.Count(l.ok("message get --topic orders --queue 3"), " x\n"))
	l.ok("topic update orders --write-queues 8 --force")
	l.ok("offset skip --group billing --topic orders --create-group --yes")
	l.ok("message send --topic orders --body x --queue 7")
	var group manage.Group
	require.NoError(t, l.request("GET /groups/billing", &group))
	require.EqualValues(t, 1, group.Lag, "a queue that is written and not read counts")
}

// C169: after a restart routes are there with the first connection.
func TestC169RoutesAreThereBeforeThePortOpens(t *testing.T) {
	dir := t.TempDir()
	same := func(s *daemon.Settings) { s.Data = dir + "/data" }
	l := startLive(t, same)
	l.ok("topic create orders --queues 2")
	l.stop()
	for range 3 {
		l = startLive(t, same)
		require.Contains(t, l.ok("topic show orders"), "broker-a", "the first request of all")
		l.stop()
	}
}

// C179: what only takes effect with a start is refused, and changes nothing.
func TestC179SettingsThatNeedAStartAreRefused(t *testing.T) {
	l := startLive(t)
	before := l.ok("cluster config")
	for _, changes := range []string{"namesrvAddr=127.0.0.1:1", "maxMessageSize=1000000 namesrvAddr=127.0.0.1:1"} {
		require.Contains(t, l.fails("cluster config "+changes), "nameservers cannot change while the server runs")
		require.Equal(t, before, l.ok("cluster config"))
	}
	l.ok("cluster config maxMessageSize=1000000")
	require.Regexp(t, `max-message-bytes +1000000 +set over the network by 127.0.0.1:\d+ on \S+; overrides default`, l.ok("cluster config"))
	l.ok("cluster config namesrvAddr=") // it is so already
}
