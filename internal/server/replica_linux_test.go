package server_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// member is a node with its data on the machine's disk. With only addr it is a port that a client asks.
type member struct {
	*server.Server
	broker  *broker.Broker
	cluster *cluster.Node

	node   *testcluster.Node
	addr   string
	data   string
	disk   vfs.FS                // nil: the machine's
	join   []*member             // besides those that it is started with
	change func(*server.Options) // may be nil
	// reopens lets the server close its ports and open them again, which a node with a dedicated port can.
	reopens bool
}

func newMember(t *testing.T) *member {
	data := t.TempDir() // first, so that it is removed after the node has closed
	node := testcluster.NewNode(t)
	return &member{node: node, addr: node.Addr(), data: data}
}

// startMembers runs one node alone, or several as a cluster.
func startMembers(t *testing.T, all ...*member) {
	var join testcluster.Cluster
	for _, m := range slices.Concat(all, all[0].join) {
		join = append(join, m.node)
	}
	if len(join) > 1 && testing.Short() {
		t.Skip("elections take real time: make test-slow runs this test")
	}
	for _, m := range all {
		values := map[string]string{"data": m.data, "segment-bytes": "4MiB", "ring-bytes": "8MiB", "max-message-bytes": "64KiB"}
		m.node.Start(t.Context(), testcluster.Config{Settings: values, Join: join, STOMP: m.reopens, Configure: func(o *server.Options) {
			o.Disk = m.disk
			if m.change != nil {
				m.change(o)
			}
		}})
	}
	for _, m := range all {
		m.Server = m.node.WaitOpen()
		m.broker, m.cluster = m.Broker(), m.Parts().Cluster
	}
}

func (m *member) stop() { m.node.Stop() }

// answers asks until a leader answers: on a slow machine there may be an election at any time.
func (m *member) answers(t *testing.T, code int32, body string, fields ...string) (a *protocol.Command) {
	cmd := &protocol.Command{Code: code, Body: []byte(body)}
	for pair := range slices.Chunk(fields, 2) {
		cmd.Ext.Set(pair[0], pair[1])
	}
	require.Eventually(t, func() bool {
		c, err := remoting.Dial(t.Context(), m.addr, remoting.ClientOptions{Timeout: 8 * time.Second})
		if err != nil {
			return false
		}
		defer c.Close()
		a, err = c.Call(t.Context(), cmd)
		return err == nil && a.Code != protocol.RespServiceNotAvailable
	}, 3*time.Minute, 20*time.Millisecond)
	return a
}

func TestWhatAdministratorsSetIsTheSameOnAllNodes(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	do := func(m *member, code int32, body string, fields ...string) string {
		a := m.answers(t, code, body, fields...)
		require.Zero(t, a.Code, a.Remark)
		return string(a.Body)
	}
	startMembers(t, all[0])
	do(all[0], protocol.ReqPutKvConfig, "", "namespace", "N", "key", "old", "value", "1")
	do(all[0], protocol.ReqPutKvConfig, "", "namespace", "N", "key", "gone", "value", "2")
	all[0].stop()

	startMembers(t, all...)
	do(all[1], protocol.ReqPutKvConfig, "", "namespace", "N", "key", "new", "value", "3")
	do(all[2], protocol.ReqDeleteKvConfig, "", "namespace", "N", "key", "gone")
	do(all[1], protocol.ReqUpdateNamesrvConfig, "orderMessageEnable=true")
	do(all[1], protocol.ReqUpdateBrokerConfig, "max-message-bytes=50000")
	do(all[2], protocol.ReqUpdateBrokerConfig, "maxMessageSize=30000")
	require.NotZero(t, all[1].answers(t, protocol.ReqUpdateBrokerConfig, "maxMessageSize=40000\nring-bytes=16MiB").Code)
	do(all[2], protocol.ReqUpdateAndCreateTopic, "", "topic", "T", "defaultTopic", "TBW102", "readQueueNums", "1", "writeQueueNums", "1", "perm", "6",
		"topicFilterType", "SINGLE_TAG", "order", "false")

	check := func(running ...*member) {
		for _, m := range running {
			require.JSONEq(t, `{"table":{"new":"3","old":"1"}}`, do(m, protocol.ReqGetKvlistByNamespace, "", "namespace", "N"))
			require.Contains(t, do(m, protocol.ReqGetNamesrvConfig, ""), "orderMessageEnable=true")
			route := do(m, protocol.ReqGetRouteinfoByTopic, "", "topic", "T")
			require.True(t, slices.ContainsFunc(running, func(m *member) bool { return strings.Contains(route, m.addr) }), route)
			require.Eventually(t, func() bool { return m.broker.Config().MaxMessageBytes == 30000 }, 3*time.Minute, 10*time.Millisecond)
		}
	}
	check(all...)
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc(all, func(m *member) bool {
			s := m.broker.Shard().Status()
			return len(s.Voters) < 3 || len(s.Outgoing) > 0 || s.InDoubt
		})
	}, 3*time.Minute, 10*time.Millisecond)
	all[0].stop()
	check(all[1:]...)
	all[1].stop()
	all[2].stop()
	startMembers(t, all...)
	check(all...)
}

func TestAWipedShardStaysSoOnAllNodesUntilItIsAddedAgain(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	requirePerms := func(m *member, topic string, want ...int32) {
		t.Helper()
		var r protocol.TopicRouteData
		require.NoError(t, protocol.ParseJSON(m.does(t, protocol.ReqGetRouteinfoByTopic, "", "topic", topic).Body, &r))
		var perms []int32
		for _, q := range r.QueueDatas {
			perms = append(perms, q.Perm)
		}
		require.Equal(t, want, perms, topic)
	}
	all[0].does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	requirePerms(all[0], "T", 6, 6, 6)
	leader := awaitPlaces(t, all).Leader
	follower := all[slices.IndexFunc(all, func(m *member) bool { return m.addr != leader })]
	count, _ := follower.does(t, protocol.ReqWipeWritePermOfBroker, "", "brokerName", "broker-b").Ext.Get("wipeTopicCount")
	require.NotEqual(t, "0", string(count))
	requirePerms(follower, "T", 6, 4, 6)
	follower.does(t, protocol.ReqPutKvConfig, "", "namespace", "N", "key", "k", "value", "v")
	follower.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("New", "1", "")...)

	stopAll(all)
	startMembers(t, all...)
	awaitPlaces(t, all)
	for _, m := range all {
		operate(t, func(ctx context.Context) (string, error) { return m.cluster.Operator().MoveLeader(ctx, m.addr, false) })
		for _, topic := range []string{"T", "New", "%RETRY%unknown"} {
			requirePerms(m, topic, 6, 4, 6)
		}
	}
	all[0].does(t, protocol.ReqAddWritePermOfBroker, "", "brokerName", "broker-b")
	requirePerms(all[0], "TBW102", 7, 7, 7)
	all[2].stop()
	requirePerms(all[1], "T", 6, 6, 6)
}
