package server_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

var threeShards = []string{"broker-a", "broker-b", "broker-c"}

var until = testcluster.Until

func unless(ok bool, found ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf("found %+v", found)
}

func startThree(t *testing.T) []*member {
	all := []*member{newMember(t), newMember(t), newMember(t)}
	startMembers(t, all...)
	awaitPlaces(t, all)
	return all
}

// awaitPlaces waits until exactly these nodes are ready, and all shards are where they should be.
func awaitPlaces(t *testing.T, all []*member) (s health.Status) {
	t.Helper()
	until(t, func() error {
		if l := shards.Layout(all[0].broker); len(l.Shards) > 0 && len(l.Shards[0].Nodes) != len(all) {
			return unless(false, l)
		}
		s = all[0].cluster.Status(t.Context())
		return unless(len(s.Nodes) == len(all) && s.Survives > 0 &&
			!slices.ContainsFunc(all, func(m *member) bool { return m.Parts().Host.Ready() != nil || len(m.Shards()) != len(s.Shards) }) &&
			!slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool {
				return s.Waiting != "" || s.Preferred != "" && s.Leader != s.Preferred
			}), s)
	})
	return s
}

// stopAll takes the time of one stop.
func stopAll(all []*member) {
	var stopping sync.WaitGroup
	for _, m := range all {
		stopping.Go(m.stop)
	}
	stopping.Wait()
}

// at is the port of a shard on this node.
func (m *member) at(shard string) *member {
	if shard == threeShards[0] {
		return m
	}
	return &member{addr: m.Addresses()["shard-"+shard]}
}

func (m *member) does(t *testing.T, code int32, body string, fields ...string) (a *protocol.Command) {
	t.Helper()
	until(t, func() error {
		a = m.answers(t, code, body, fields...)
		return unless(a.Code == 0, a.Code, a.Remark)
	})
	return a
}

func topicFields(name, queues, attributes string) []string {
	return []string{
		"topic", name, "defaultTopic", "TBW102", "readQueueNums", queues, "writeQueueNums", queues, "perm", "6", "topicFilterType", "SINGLE_TAG",
		"order", "false", "attributes", attributes, protocol.FieldShard, protocol.AllShards,
	}
}

func sendFields(topic string) []string {
	return []string{
		"producerGroup", "P", "topic", topic, "defaultTopic", "TBW102", "defaultTopicQueueNums", "2", "queueId", "0", "sysFlag", "0", "bornTimestamp", "1", "flag", "0",
	}
}

func (m *member) sends(t *testing.T, topic string) (offsetID string) {
	t.Helper()
	id, _ := m.does(t, protocol.ReqSendMessage, "body", sendFields(topic)...).Ext.Get("msgId")
	return string(id)
}

func (m *member) stored(t *testing.T, topic string) string {
	t.Helper()
	end, _ := m.does(t, protocol.ReqGetMaxOffset, "", "topic", topic, "queueId", "0").Ext.Get("offset")
	return string(end)
}

func (m *member) page(t *testing.T, path string) string {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	a, err := client.Get("http://" + m.addr + path)
	require.NoError(t, err)
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	require.NoError(t, err)
	return string(body)
}

// route is the addresses of a topic's shards.
func (m *member) route(t *testing.T, topic string) map[string]string {
	t.Helper()
	var r protocol.TopicRouteData
	require.NoError(t, protocol.ParseJSON(m.does(t, protocol.ReqGetRouteinfoByTopic, "", "topic", topic).Body, &r))
	found := map[string]string{}
	for _, b := range r.BrokerDatas {
		found[b.BrokerName] = b.BrokerAddrs[0]
	}
	return found
}

// everywhere waits until something is true of all replicas.
func everywhere(t *testing.T, all []*member, holds func(*broker.Broker) bool) {
	t.Helper()
	for _, m := range all {
		for _, b := range m.Brokers() {
			until(t, func() error { return unless(holds(b), m.addr, b.Config().Name) })
		}
	}
}

func memberAt(all []*member, address string) *member {
	return all[slices.IndexFunc(all, func(m *member) bool { return m.addr == address })]
}

// operate repeats a command until it succeeds.
func operate(t *testing.T, f func(context.Context) (string, error)) (outcome string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	until(t, func() (err error) { outcome, err = f(ctx); return err })
	return outcome
}

func TestEachNodeLeadsAShardAndAnswersForAll(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	status := awaitPlaces(t, all)
	require.Equal(t, threeShards, all[0].Shards())
	leaders := map[*member]bool{}
	for _, s := range status.Shards {
		leader := memberAt(all, s.Preferred)
		leaders[leader] = true
		want := leader.at(s.Name).addr
		for _, m := range all {
			until(t, func() error {
				id, route := m.at(s.Name).sends(t, "T"), m.route(t, "T")
				return unless(route[s.Name] == want && strings.HasPrefix(id, fmt.Sprintf("7F000001%08X", netip.MustParseAddrPort(want).Port())), id, route)
			})
		}
		until(t, func() error {
			body := string(leader.at(s.Name).does(t, protocol.ReqGetBrokerHaStatus, "").Body)
			return unless(strings.Contains(body, `"inSyncSlaveNums":2`), body)
		})
		require.Contains(t, string(all[0].at(s.Name).does(t, protocol.ReqGetBrokerConfig, "").Body), "brokerName="+s.Name)
		require.Len(t, all[0].route(t, s.Name), 1)
		for _, page := range []string{"/timers", "/transactions"} {
			require.Contains(t, leader.at(s.Name).page(t, page), s.Name)
		}
		ask := `{"topic":"T","consumerGroup":"G","clientId":"c","strategyName":"AVG","messageModel":"BROADCASTING"}`
		require.Equal(t, 6, strings.Count(string(all[0].at(s.Name).does(t, protocol.ReqQueryAssignment, ask).Body), "queueId"))
	}
	require.Len(t, leaders, 3)
	require.Len(t, all[1].route(t, "%RETRY%new"), 3)

	away := memberAt(all, status.Shards[1].Preferred)
	other := memberAt(all, status.Shards[2].Preferred)
	away.stop()
	other.at("broker-b").sends(t, "T")
	away.join = all
	startMembers(t, away)
	require.Equal(t, away.addr, awaitPlaces(t, all).Shards[1].Leader)

	o := other.cluster.Operator()
	o.Shard = "broker-b"
	operate(t, func(ctx context.Context) (string, error) { return o.MoveLeader(ctx, other.addr, false) })
	require.Contains(t, operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 0, true) }), "led by "+away.addr)

	away.stop()
	fresh := newMember(t)
	fresh.join = []*member{other}
	startMembers(t, fresh)
	until(t, func() error {
		_, err := o.Replace(t.Context(), away.addr, fresh.addr, false)
		return unless(err == nil || strings.Contains(err.Error(), "is no member"), err)
	})
	all[slices.Index(all, away)] = fresh
	awaitPlaces(t, all)
	require.Len(t, fresh.Brokers(), 3)
	require.NotEqual(t, "0", fresh.at("broker-b").stored(t, "T"))
}

func TestTopicsGroupsAndSettingsAreTheSameOnAllShards(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	for _, m := range all { // the folders then have only the format that the changes need
		m.change = func(o *server.Options) { o.Settings.PackedRecords, o.Settings.CompressAfter = daemon.SwitchOff, 0 }
	}
	startMembers(t, all...)
	awaitPlaces(t, all)
	defer stopAll(all)
	a, b, c := all[0], all[1].at("broker-b"), all[2].at("broker-c")
	for _, attributes := range []string{"+cleanup.policy=DELETE,+retention.time=2h", "-retention.time"} {
		for _, m := range []*member{c, a, b} { // as mqadmin updateTopic -c does
			m.does(t, protocol.ReqUpdateAndCreateTopic, "", append(topicFields("T", "3", attributes), protocol.FieldShard, "")...)
		}
	}
	b.does(t, protocol.ReqUpdateAndCreateSubscriptiongroup, `{"groupName":"G","retryMaxTimes":5}`)
	c.does(t, protocol.ReqGetSubscriptiongroupConfig, "", "group", "ByUse")
	c.does(t, protocol.ReqSetMessageRequestMode, `{"topic":"T","consumerGroup":"G","mode":"POP"}`)
	permits := records.Table[struct{}](records.Shared[0])
	until(t, func() error {
		return memberAt(all, awaitPlaces(t, all).Leader).broker.Records.Write(t.Context(), permits.Put("T", struct{}{}))
	})
	c.does(t, protocol.ReqUpdateBrokerConfig, "maxMessageSize=30000")
	everywhere(t, all, func(b *broker.Broker) bool {
		topic, _ := b.Topic("T")
		g, _ := b.Group("G")
		_, used := b.Topic("%RETRY%ByUse")
		return topic.ReadQueues == 3 && len(topic.Attributes) == 1 && g.RetryMaxTimes == 5 && used && b.Config().MaxMessageBytes == 30000 &&
			len(b.Admin(broker.ServerCaller()).PopModes()) == 1 && permits.Len(b.Records) == 1
	})

	c.sends(t, "T")
	b.does(t, protocol.ReqDeleteTopicInBroker, "", "topic", "T", protocol.FieldShard, protocol.AllShards)
	b.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "3", "")...)
	require.Equal(t, "0", c.stored(t, "T"))
	c.does(t, protocol.ReqDeleteSubscriptiongroup, "", "groupName", "G", "cleanOffset", "true")
	everywhere(t, all, func(b *broker.Broker) bool { _, there := b.Group("G"); return !there })

	a.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("One", "1", "+shard=broker-c")...)
	a.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Once", "4", "+dedup=unique-key")...)
	require.Len(t, a.route(t, "One"), 1)
	require.Len(t, a.route(t, "Once"), 1)
	c.sends(t, "One")
	require.Contains(t, a.answers(t, protocol.ReqSendMessage, "body", sendFields("One")...).Remark, "keeps it on broker-c")
	require.Contains(t, b.answers(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "3", "+shard=broker-c")...).Remark, "may have messages")
	require.Contains(t, b.answers(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("U", "3", "+shard=other")...).Remark, "there is no shard")

	requireChangesForOneShard(t, all)
	requireToolsSeeTheLeader(t, all)
}

func TestAServerGrowsToFiveNodesWithThreeShardsAndShrinks(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t), newMember(t), newMember(t)}
	first := all[0]
	const segmentBytes = 2 << 20
	first.change = func(o *server.Options) { o.Settings.SegmentBytes = segmentBytes }
	startMembers(t, first)
	first.does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("Ordered", "1", "")...)
	first.sends(t, "T")
	first.stop()
	first.change = nil
	startMembers(t, all[:3]...)
	require.Len(t, awaitPlaces(t, all[:3]).Shards, 1)
	o := first.cluster.Operator()
	operate(t, func(ctx context.Context) (string, error) { return o.Rebalance(ctx, 3, false) })
	awaitPlaces(t, all[:3])
	for _, m := range all[:3] {
		for _, b := range m.Brokers() {
			require.EqualValues(t, segmentBytes, b.Shard().Log().SegmentBytes(), "replicas with other sizes would pad their logs differently")
		}
	}
	require.Len(t, first.route(t, "T"), 3)
	require.Len(t, first.route(t, "Ordered"), 1)
	ends := map[string]string{}
	check := func(running []*member) {
		for i, s := range awaitPlaces(t, running).Shards {
			if want, ok := ends[s.Name]; ok {
				until(t, func() error { return unless(first.at(s.Name).stored(t, "T") == want, s.Name) })
			}
			for _, m := range running {
				m.at(s.Name).sends(t, "T")
				keeps := slices.Contains(shards.Layout(first.broker).Shards[i].Nodes, m.addr)
				until(t, func() error {
					logs, _ := filepath.Glob(filepath.Join(m.data, s.Name+"*", "log"))
					return unless(keeps == (len(logs) > 0), m.addr, s.Name, logs)
				})
			}
			ends[s.Name] = first.at(s.Name).stored(t, "T")
		}
	}
	check(all[:3])

	all[3].join = all[:1]
	startMembers(t, all[3:]...)
	defer stopAll(all)
	for _, m := range all[3:] {
		operate(t, func(ctx context.Context) (string, error) { return o.Add(ctx, m.addr, false) })
	}
	check(all)
	for _, m := range all {
		require.Greater(t, len(m.Brokers()), 1)
	}
	until(t, func() error {
		_, err := o.Remove(t.Context(), all[1].addr, false)
		return unless(err == nil || strings.Contains(err.Error(), "is no member"), err)
	})
	check(slices.Delete(slices.Clone(all), 1, 2))
}
