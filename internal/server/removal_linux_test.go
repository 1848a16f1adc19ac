package server_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestAShardIsRemovedWhenNothingIsLeftAndCanBeAddedAgain(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	for _, m := range all {
		m.change = func(o *server.Options) { o.Settings.ShardDrainTime = 0 }
	}
	startMembers(t, all...)
	defer stopAll(all)
	via := followerOf(t, all)
	last, o := via.at("broker-c"), via.cluster.Operator()
	refuses := func(shards int, texts ...string) {
		t.Helper()
		until(t, func() error {
			_, err := o.Rebalance(t.Context(), shards, false)
			for _, text := range texts {
				if !strings.Contains(fmt.Sprint(err), text) {
					return unless(false, text, err)
				}
			}
			return nil
		})
	}
	commit := func(offset string) {
		last.does(t, protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "commitOffset", offset)
	}
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "1", "")...)
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Pinned", "1", "+shard=broker-c")...)
	via.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","consumeEnable":true}`)
	last.sends(t, "T")
	last.sends(t, "T")

	refuses(257, "1 to 256 shards")
	refuses(2, "broker-c cannot be removed", "topic Pinned is on no shard that stays")
	via.does(t, protocol.ReqDeleteTopicInBroker, "", "topic", "Pinned", protocol.FieldShard, protocol.AllShards)
	via.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Drained", "1", "")...)
	for _, shard := range []string{"broker-a", "broker-b"} {
		via.does(t, protocol.ReqUpdateAndCreateTopic, "", append(topicFields("Drained", "1", ""), "writeQueueNums", "0", protocol.FieldShard, shard)...)
	}
	refuses(2, "broker-c cannot be removed", "topic Drained is written on no shard that stays")
	via.does(t, protocol.ReqDeleteTopicInBroker, "", "topic", "Drained", protocol.FieldShard, protocol.AllShards)
	require.Contains(t, operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 2, true) }), "2 messages of topic T have no consumer group")
	writable := map[string]string{"broker-a": "1/6", "broker-b": "1/6", "broker-c": "1/6"}
	via.awaitQueues(t, "T", writable)

	commit("1")
	refuses(2, "1 messages of topic T are not consumed by group G", "--shards 3` calls the removal off")
	via.awaitQueues(t, "T", map[string]string{"broker-a": "1/6", "broker-b": "1/6", "broker-c": "0/4"})
	refused, err := importRig{t: t, via: via, shard: "broker-c"}.send("T")
	require.NoError(t, err)
	require.EqualValues(t, protocol.RespServiceNotAvailable, refused.Code)
	require.Contains(t, refused.Remark, "it is being removed")
	via.says(t, "/metrics", "metaq_shard_removal_seconds")
	operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 3, false) })
	via.awaitQueues(t, "T", writable)
	last.sends(t, "T")

	commit("3")
	refuses(2, "retention still keeps 3 consumed messages")
	commit("2")
	o.Discard = true
	refuses(2, "1 messages of topic T are not consumed by group G")
	operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, via.addr, false) })
	commit("3")
	for _, m := range all { // the next leader drops the shard without a command
		m.awaitDropped(t, "broker-c")
		m.awaitQueues(t, "T", map[string]string{"broker-a": "1/6", "broker-b": "1/6"})
	}

	operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 3, false) })
	awaitPlaces(t, all)
	via.awaitQueues(t, "T", writable)
	require.Equal(t, "0", via.at("broker-c").stored(t, "T"))
	require.Contains(t, operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 1, false) }), "there is one shard")
	via.awaitDropped(t, "broker-b")
	via.sends(t, "T")
}

func TestALateRequestDoesNotUndoTheDropOfAShard(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	o := all[0].cluster.Operator()
	until(t, func() error { return o.AddShard(t.Context(), "legacy", 0) })
	until(t, func() error { return o.DropShard(t.Context(), "legacy", 0) })
	refused := func(err error) error { return unless(strings.Contains(fmt.Sprint(err), "was dropped after"), err) }
	until(t, func() error { return refused(o.AddShard(t.Context(), "legacy", 0)) })
	all[0].awaitDropped(t, "legacy")
	until(t, func() error { return o.AddShard(t.Context(), "legacy", shards.Layout(all[0].broker).Dropped["legacy"]) })
	until(t, func() error { return refused(o.DropShard(t.Context(), "legacy", 0)) })
}
