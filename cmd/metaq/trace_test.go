package main

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// member is a consumer of a group, connected to a server.
type member struct {
	t *testing.T
	c *remoting.Client
}

func (l *live) member(group, topic, expression string) *member {
	l.t.Helper()
	c, err := remoting.Dial(context.Background(), l.server, remoting.ClientOptions{})
	require.NoError(l.t, err)
	l.t.Cleanup(func() {
		_ = c.Close()
		<-c.Done()
	})
	m := &member{l.t, c}
	s := protocol.SubscriptionData{Topic: topic, SubString: expression, ExpressionType: "TAG", TagsSet: []string{}, CodeSet: []int32{}}
	m.call(protocol.ReqHeartBeat, nil, protocol.AppendJSON(nil, &protocol.HeartbeatData{
		ClientID: group + "@1", ProducerDataSet: []protocol.ProducerData{}, ConsumerDataSet: []protocol.ConsumerData{{
			GroupName: group, ConsumeType: protocol.ConsumePassively, MessageModel: protocol.Clustering, ConsumeFromWhere: protocol.FromFirstOffset,
			SubscriptionDataSet: []protocol.SubscriptionData{s},
		}},
	}))
	return m
}

func (m *member) call(code int32, h interface{ Encode(*protocol.Ext) }, body []byte) {
	m.t.Helper()
	cmd := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	if h != nil {
		h.Encode(&cmd.Ext)
	}
	_, err := m.c.Call(context.Background(), cmd)
	require.NoError(m.t, err)
}

func (m *member) pull(group, topic string, at int64) {
	m.t.Helper()
	m.call(protocol.ReqPullMessage, &protocol.PullMessageRequest{
		ConsumerGroup: []byte(group), Topic: []byte(topic), QueueOffset: at, MaxMsgNums: 32, ExpressionType: []byte("TAG"),
	}, nil)
}

func TestMessageTrackCommand(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	var sent []admin.Sent
	l.json("message send --topic orders --body hello --tag new", &sent)
	_, _, stderr := metaq("message", "track", sent[0].OffsetID, "--server", l.server)
	require.Contains(t, stderr, "no group consumes topic orders")

	for group, expression := range map[string]string{"done": "*", "picky": "paid", "busy": "new", "late": "*"} {
		m := l.member(group, "orders", expression)
		if group != "late" {
			m.pull(group, "orders", 0)
			m.pull(group, "orders", 1)
		}
	}
	for _, group := range []string{"done", "picky"} {
		l.ok("offset reset --group " + group + " --topic orders --to latest --yes")
	}
	l.ok("group create gone")
	l.ok("offset reset --group gone --topic orders --to earliest --yes")

	var tracks []admin.Track
	l.json("message track "+sent[0].OffsetID, &tracks)
	got := map[string]admin.Track{}
	for _, track := range tracks {
		got[track.Group] = track
	}
	require.Equal(t, map[string]admin.Track{
		"done":  {Group: "done", State: admin.TrackConsumed, Members: 1, Committed: 1, Pulled: 1, Expression: "*"},
		"picky": {Group: "picky", State: admin.TrackFiltered, Members: 1, Committed: 1, Pulled: 1, Expression: "paid"},
		"busy":  {Group: "busy", State: admin.TrackPulled, Members: 1, Pulled: 1, Expression: "new"},
		"late":  {Group: "late", State: admin.TrackNotYet, Members: 1, Expression: "*"},
		"gone":  {Group: "gone", State: admin.TrackOffline},
	}, got)
	table := l.ok("message track --topic orders " + sent[0].ID)
	require.Contains(t, table, "GROUP  STATE")
	require.Contains(t, table, "busy   pulled ")
	code, _, stderr := metaq("message", "track", sent[0].ID, "--server", l.server)
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "the topic is needed")
}

// C016: both topics for traces are there, and what clients of several languages write is understood.
func TestC016MessageTraceCommand(t *testing.T) {
	l := startLive(t)
	const id = "C00002022A884E0E2F2A93FE53FB0000"
	record := func(fields string) string { return strings.ReplaceAll(fields, "|", "\x01") + "\x02" }
	l.ok("message send --topic RMQ_SYS_TRACE_TOPIC --key " + id + " --body " + record("Pub|1000|R|PG|orders|"+id+"|a|k|h:1|5|3|0|OFF|true"))
	l.ok("message send --topic rmq_sys_TRACE_DATA_DefaultRegion --key " + id + " --body " +
		record("SubBefore|2000|R|CG|REQ|"+id+"|1|dKey") + record("SubAfter|REQ|"+id+"|7|true|dKey") + record("SubBefore|9|R|CG|REQ|other|0|dKey"))
	l.ok("topic create own --queues 1")
	l.ok("message send --topic own --key " + id + " --body " + record("SubAfter|REQ2|"+id+"|7|false|k|1|3000|other"))

	var events []admin.TraceEvent
	l.json("message trace "+id, &events)
	require.Len(t, events, 3)
	require.Equal(t, []string{admin.TraceSent, admin.TraceGiven, admin.TraceConsumed}, []string{events[0].Kind, events[1].Kind, events[2].Kind})
	require.Equal(t, "CG", events[2].Group)
	require.Equal(t, int64(2007), events[2].Time)
	require.Equal(t, "127.0.0.1", events[2].Client)
	table := l.ok("message trace " + id + " --trace-topic own,RMQ_SYS_TRACE_TOPIC")
	require.Contains(t, table, "1970-01-01 00:00:01.000  sent")
	require.Contains(t, table, "failed: timeout")
	_, _, stderr := metaq("message", "trace", "none", "--server", l.server)
	require.Contains(t, stderr, "no client has told of message none")
	code, _, stderr := metaq("message", "trace", id, "--trace-topic", "missing", "--server", l.server)
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "missing")
}

func TestATraceHasTheServersRecordWithoutALogin(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	var sent []admin.Sent
	l.json("message send -t T --body x", &sent)
	stdout, stderr := l.both("message trace " + sent[0].ID)
	require.NotContains(t, stderr, "left out")
	require.Contains(t, stdout, "stored")
}
