package server_test

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// startWith starts three nodes with some settings.
func startWith(t *testing.T, change func(*daemon.Settings)) []*member {
	all := []*member{newMember(t), newMember(t), newMember(t)}
	for _, m := range all {
		m.change = func(o *server.Options) { change(&o.Settings) }
	}
	startMembers(t, all...)
	awaitPlaces(t, all)
	return all
}

// shardsOf waits until the route of a topic has so many shards.
func (m *member) shardsOf(t *testing.T, topic string, count int) (names []string) {
	t.Helper()
	until(t, func() error {
		names = slices.Sorted(maps.Keys(m.route(t, topic)))
		return unless(len(names) == count, topic, names)
	})
	return names
}

func (m *member) call(t *testing.T, method, path string, in, out any) error {
	return (&apiclient.Client{Address: m.addr, Timeout: time.Minute}).Do(t.Context(), method, path, in, out)
}

func TestTopicsOfALargeClusterLieOnFewShards(t *testing.T) {
	t.Parallel()
	all := startWith(t, func(s *daemon.Settings) { s.Shards, s.ShardDrainTime = 10, 0 })
	defer stopAll(all)
	via := followerOf(t, all)
	for _, name := range []string{"First", "Second"} {
		via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields(name, "2", "")...)
	}
	first, second := via.shardsOf(t, "First", 4), via.shardsOf(t, "Second", 4)
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(slices.Concat(first, second)))), 8, "topics that are created together get different shards")

	stale := via.at(second[0]).answers(t, protocol.ReqSendMessage, "body", sendFields("First")...)
	require.EqualValues(t, protocol.RespTopicNotExist, stale.Code, stale.Remark)
	stripe := slices.Sorted(maps.Keys(via.route(t, "TBW102")))
	require.Contains(t, []int{4, 6}, len(stripe), stripe)
	for _, shard := range stripe {
		via.at(shard).sends(t, "Sent")
	}
	require.Equal(t, stripe, via.shardsOf(t, "Sent", len(stripe)))
	require.Equal(t, first, via.shardsOf(t, "First", 4))

	via.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","consumeEnable":true,"retryQueueNums":1}`)
	home := via.shardsOf(t, "%RETRY%G", 1)[0]
	for _, shard := range slices.Concat(second, first) {
		via.at(shard).does(t, protocol.ReqHeartBeat, `{"clientID":"c","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",`+
			`"subscriptionDataSet":[{"topic":"First","subString":"*"}]}]}`)
	}
	used := slices.Compact(slices.Sorted(slices.Values(slices.Concat(first, []string{home}))))
	require.Equal(t, used, via.shardsOf(t, "%RETRY%G", len(used)))

	require.NoError(t, via.call(t, http.MethodPost, "/topics/First/resize", manage.ResizeRequest{Shards: 6}, nil))
	require.Subset(t, via.shardsOf(t, "First", 6), first)
	require.ErrorContains(t, via.call(t, http.MethodPost, "/topics/First/resize", manage.ResizeRequest{Shards: 11}, nil), "10 shards at most")
}

func TestOrderedTopicsAreResizedWhenAnyShardIsRemovedOrAdded(t *testing.T) {
	t.Parallel()
	all := startWith(t, func(s *daemon.Settings) { s.ShardDrainTime = 0 })
	defer stopAll(all)
	via := followerOf(t, all)
	o, port := via.cluster.Operator(), via.at("broker-c").addr
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "2", "+message.type=FIFO")...)
	for name, text := range map[string]string{"broker-a": "is the control shard", "broker-x": "there is no shard"} {
		_, err := o.RemoveShard(t.Context(), name, false)
		require.ErrorContains(t, err, text)
	}

	require.NoError(t, via.call(t, http.MethodPatch, "/settings", map[string]string{"shard-drain-time": "1h"}, nil))
	waiting, leave := context.WithCancel(t.Context())
	go func() { _, _ = o.RemoveShard(waiting, "broker-b", false) }() // the removal goes on without the command
	via.awaitQueues(t, "T", map[string]string{"broker-a": "2/6", "broker-b": "0/6", "broker-c": "0/6"})
	leave()
	require.ErrorContains(t, via.call(t, http.MethodPost, "/topics/T/resize", manage.ResizeRequest{Queues: 3}, nil), "is being resized")
	for _, shard := range []string{"", "broker-c"} {
		require.ErrorContains(t, via.call(t, http.MethodPatch, "/topics/T", manage.TopicChange{Shard: shard, Queues: new(int32(1))}, nil), "is being resized")
	}
	require.NoError(t, via.call(t, http.MethodPatch, "/topics/T", manage.TopicChange{Attributes: map[string]string{"retention.time": "1h"}}, nil))
	via.says(t, "/console/topics/T", "step 1 of 2")
	require.NoError(t, via.call(t, http.MethodPatch, "/topics/T", manage.TopicChange{Queues: new(int32(3))}, nil), "the resize ends there")
	require.NoError(t, via.call(t, http.MethodPatch, "/settings", map[string]string{"shard-drain-time": "0"}, nil))
	for _, m := range all {
		m.awaitDropped(t, "broker-b")
	}
	via.awaitQueues(t, "T", map[string]string{"broker-a": "3/6", "broker-c": "3/6"})
	require.Equal(t, port, via.at("broker-c").addr)

	operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 3, false) })
	via.awaitQueues(t, "T", map[string]string{"broker-a": "3/6", "broker-b": "3/6", "broker-c": "3/6"})
}

func TestAClusterScalesOutOnlyWhenThatIsSwitchedOn(t *testing.T) {
	t.Parallel()
	all := startWith(t, func(s *daemon.Settings) { s.Shards, s.ScaleOut = 9, daemon.SwitchOff })
	defer stopAll(all)
	via := followerOf(t, all)
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Old", "1", "")...)
	_, err := via.cluster.Operator().Rebalance(t.Context(), 17, true)
	require.ErrorContains(t, err, "need the setting scale-out=on")

	require.NoError(t, via.call(t, http.MethodPatch, "/settings", map[string]string{"scale-out": "on"}, nil))
	until(t, func() error { return unless(shards.Layout(via.broker).ScaleOut) })
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("New", "1", "")...)
	via.shardsOf(t, "New", 4)
	via.shardsOf(t, "Old", 9)
}
