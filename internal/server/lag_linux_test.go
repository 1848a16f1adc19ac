package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// requireLag waits until the API, both metrics and the classic protocol all show a lag for group G.
func requireLag(t *testing.T, all []*member, shards []string, want int64) {
	t.Helper()
	until(t, func() error {
		var api struct{ Lag int64 }
		if err := json.Unmarshal([]byte(all[0].page(t, "/api/v1/groups/G")), &api); err != nil {
			return err
		}
		shown := map[string]int64{"api": api.Lag, "classic": 0, "metaq_group_lag_messages": 0, "rocketmq_consumer_lag_messages": 0}
		for _, shard := range shards {
			var stats protocol.ConsumeStats
			require.NoError(t, protocol.ParseJSON(all[0].at(shard).does(t, protocol.ReqGetConsumeStats, "", "consumerGroup", "G").Body, &stats))
			for _, o := range stats.OffsetTable {
				shown["classic"] += o.BrokerOffset - o.ConsumerOffset
			}
		}
		for _, m := range all {
			for line := range strings.Lines(m.page(t, "/metrics")) {
				name, labels, _ := strings.Cut(line, "{")
				if _, ok := shown[name]; ok && strings.Contains(labels, `group="G"`) {
					n, err := strconv.ParseInt(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 10, 64)
					require.NoError(t, err)
					shown[name] += n
				}
			}
		}
		for _, lag := range shown {
			if lag != want {
				return unless(false, shown, "want", want)
			}
		}
		return nil
	})
}

func commitFields(group, offset string) []string {
	return []string{"consumerGroup", group, "topic", "T", "queueId", "0", "commitOffset", offset}
}

func TestLagIsOneNumberAndAddedShardsAreReadFromTheBeginning(t *testing.T) {
	all := startThree(t)
	first := all[0]
	first.does(t, protocol.ReqUpdateAndCreateTopic, "", append(topicFields("T", "1", ""), "metaqShard", "*")...)
	first.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G"}`)
	everywhere(t, all, func(b *broker.Broker) bool { _, ok := b.Group("G"); return ok })
	for _, shard := range threeShards {
		first.at(shard).sends(t, "T")
		first.at(shard).sends(t, "T")
	}
	first.at("broker-b").does(t, protocol.ReqUpdateConsumerOffset, "", commitFields("G", "1")...)
	requireLag(t, all, threeShards, 5) // also in the shards where the group has no offset

	join := func(subscriptions string) {
		for _, shard := range threeShards {
			c, err := remoting.Dial(t.Context(), first.at(shard).addr, remoting.ClientOptions{Timeout: time.Minute})
			require.NoError(t, err)
			t.Cleanup(func() { c.Close() })
			body := fmt.Sprintf(`{"clientID":"a%d","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_ACTIVELY","messageModel":"CLUSTERING",`+
				`"subscriptionDataSet":[%s]}]}`, len(subscriptions), subscriptions)
			until(t, func() error {
				a, err := c.Call(t.Context(), &protocol.Command{Code: protocol.ReqHeartBeat, Body: []byte(body)})
				return unless(err == nil && a.Code == 0, err)
			})
		}
	}
	join(`{"topic":"Other","subString":"*","expressionType":"TAG","subVersion":1}`)
	requireLag(t, all, threeShards, 0)
	join("") // a member that assigns its queues
	requireLag(t, all, threeShards, 5)

	first.at("broker-c").does(t, protocol.ReqPopMessage, "", "consumerGroup", "G", "topic", "T", "queueId", "-1", "maxMsgNums", "32", "invisibleTime", "3600000",
		"pollTime", "0", "bornTime", strconv.FormatInt(time.Now().UnixMilli(), 10), "initMode", "0")
	requireLag(t, all, threeShards, 5) // popped is not acknowledged

	operate(t, func(ctx context.Context) (string, error) { return first.cluster.Operator().Rebalance(ctx, 4, false) })
	awaitPlaces(t, all)
	added := first.at("broker-d")
	until(t, func() error { return unless(first.route(t, "T")["broker-d"] != "") })
	added.sends(t, "T")
	at, _ := added.does(t, protocol.ReqQueryConsumerOffset, "", "consumerGroup", "G", "topic", "T", "queueId", "0", "setZeroIfNotFound", "false").Ext.Get("offset")
	require.Equal(t, "0", string(at), "the group has no offset in the control shard, and is not new all the same")
}

func TestAReplicaNamesTheGroupsOfAShardWithoutALeader(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	first := all[0]
	first.does(t, protocol.ReqUpdateAndCreateTopic, "", append(topicFields("T", "1", ""), "metaqShard", "*")...)
	first.at("broker-c").sends(t, "T")
	first.at("broker-c").does(t, protocol.ReqUpdateConsumerOffset, "", commitFields("G", "1")...)
	until(t, func() error {
		b, release := first.Borrow("broker-c")
		defer release()
		return unless(slices.Contains(b.OffsetTopics("G"), "T"))
	})
	stopAll(all[1:])
	awaitNoLeader(t, first, "broker-c")
	names, silent := first.broker.Config().Others.ConsumersOf(t.Context(), "broker-a", []string{"T"}, true)
	require.Equal(t, map[string][]string{"T": {"G"}}, names)
	require.Contains(t, silent, "broker-c")
}
