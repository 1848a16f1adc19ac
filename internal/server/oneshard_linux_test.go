package server_test

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/message"
)

// queues describes the route of a topic: each shard with its write queues and permission.
func (m *member) queues(t *testing.T, topic string) map[string]string {
	t.Helper()
	var r protocol.TopicRouteData
	require.NoError(t, protocol.ParseJSON(m.does(t, protocol.ReqGetRouteinfoByTopic, "", "topic", topic).Body, &r))
	found := map[string]string{}
	for _, q := range r.QueueDatas {
		found[q.BrokerName] = fmt.Sprint(q.WriteQueueNums, "/", q.Perm)
	}
	return found
}

// requireChangesForOneShard checks that a request to one broker changes the routes, settings and messages of that shard only.
func requireChangesForOneShard(t *testing.T, all []*member) {
	a, b, c := all[0], all[1].at("broker-b"), all[2].at("broker-c")
	api := &apiclient.Client{Address: a.addr, Timeout: time.Minute}
	for queues, m := range map[string]*member{"2": b, "5": c} {
		m.does(t, protocol.ReqUpdateAndCreateTopic, "", append(topicFields("Part", queues, ""), protocol.FieldShard, "")...)
	}
	require.Equal(t, map[string]string{"broker-b": "2/6", "broker-c": "5/6"}, a.queues(t, "Part"))
	require.EqualValues(t, protocol.RespTopicNotExist, a.answers(t, protocol.ReqGetTopicConfig, "", "topic", "Part").Code)
	for _, m := range all {
		until(t, func() error {
			node, err := daemon.ReadNode(m.data)
			return unless(node.Format == entry.FormatShardTopics, node, err)
		})
	}

	require.Empty(t, b.does(t, protocol.ReqUpdateBrokerConfig, "brokerPermission=4\nfileReservedTime=1\ndisk-max-use=88").Remark)
	require.Equal(t, map[string]string{"broker-b": "2/4", "broker-c": "5/6"}, a.queues(t, "Part"))
	require.Equal(t, map[string]string{"broker-a": "1/6", "broker-b": "1/4", "broker-c": "1/6"}, a.queues(t, "%RETRY%unknown"))
	everywhere(t, all, func(b *broker.Broker) bool {
		c := b.Config()
		named := c.Name == "broker-b"
		return named == (c.Permission == 4) && named == (c.RetentionTime == time.Hour) && named == (c.DiskMaxUse == 0.88)
	})
	require.Contains(t, string(b.does(t, protocol.ReqGetBrokerConfig, "").Body), "brokerPermission=4")
	require.Contains(t, string(a.does(t, protocol.ReqGetBrokerConfig, "").Body), "brokerPermission=6")
	require.Contains(t, b.does(t, protocol.ReqUpdateBrokerConfig, "maxMessageSize=31000").Remark, "applies to all shards")
	require.Contains(t, b.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"H"}`).Remark, "applies to all shards")
	for _, key := range []string{"", "1", "2", "3"} {
		var sent messaging.Sent
		until(t, func() error {
			return api.Do(t.Context(), "POST", "/topics/Part/messages", messaging.Outgoing{Body: new("x"), OrderKey: key}, &sent)
		})
		require.Equal(t, "broker-c", sent.Shard)
	}
	var topic manage.Topic
	until(t, func() error {
		err := api.Do(t.Context(), "GET", "/topics/Part", nil, &topic)
		return unless(err == nil && len(topic.Shards) == 2, topic, err)
	})
	require.EqualValues(t, 5, topic.ShardConfigs["broker-c"].WriteQueues)
	b.does(t, protocol.ReqUpdateBrokerConfig, "brokerPermission=unset\nfileReservedTime=unset\ndisk-max-use=unset")

	b.sends(t, "Part")
	c.does(t, protocol.ReqDeleteTopicInBroker, "", "topic", "Part")
	require.Equal(t, map[string]string{"broker-b": "2/6"}, a.queues(t, "Part"))
	require.NotEqual(t, "0", b.stored(t, "Part"))
	until(t, func() error {
		return api.Do(t.Context(), "PATCH", "/settings", map[string]string{"shard-drain-time": "0"}, nil)
	})
	until(t, func() error {
		return api.Do(t.Context(), "PATCH", "/topics/Part", manage.TopicChange{Queues: new(int32(3))}, nil)
	})
	all[0].awaitQueues(t, "Part", map[string]string{"broker-b": "3/6"})
}

// requireToolsSeeTheLeader checks that Java's tools find the broker's address in a message that an earlier leader has stored.
func requireToolsSeeTheLeader(t *testing.T, all []*member) {
	const shard = "broker-b"
	id := all[0].at(shard).sends(t, "T")
	host, position, err := message.ParseOffsetID(id)
	require.NoError(t, err)
	next := all[0]
	if next.at(shard).addr == host.String() {
		next = all[1]
	}
	o := next.cluster.Operator()
	o.Shard = shard
	until(t, func() error {
		operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, next.addr, false) })
		var r message.Record
		_, err := r.Parse(next.at(shard).does(t, protocol.ReqViewMessageById, "", "offset", strconv.FormatInt(int64(position), 10)).Body)
		return unless(err == nil && r.Position == position && r.StoreHost.String() == next.at(shard).addr, r.StoreHost, err)
	})
	derived := message.AppendOffsetID(nil, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.9"), host.Port()), position)
	until(t, func() error {
		var page manage.Page[browse.Message]
		err := (&apiclient.Client{Address: next.addr, Timeout: time.Minute}).Do(t.Context(), "GET", "/topics/T/messages?id="+string(derived), nil, &page)
		return unless(err == nil && len(page.Items) == 1 && page.Items[0].OffsetID == id, page, err)
	})
}
