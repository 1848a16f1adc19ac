package kafka_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestSequencesAndGroupsOutlastTheirLeader(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1", "durability": "sync"})
	c, old := r.leader("t", -1)
	c.create("t", 1).send("t", 0, numbered(0, 0, "a", "b"))
	m := c.join("g", "t")
	require.Zero(t, c.commit(m, "t", 0, 1))
	follower := r.dialAt(r.nodes[(old+1)%3].KafkaAddr())
	untilEqual(t, code.NotLeaderOrFollower, func() code.Code { _, result := follower.produce("t", 0, kafkatest.Values("x")); return result })
	require.Equal(t, code.NotCoordinator, follower.commit(m, "t", 0, 2))

	r.nodes[old].Kill(func() {})
	r.servers[old] = nil
	c, _ = r.leader("t", 0)
	untilEqual(t, code.None, func() code.Code { return c.commit(m, "t", 0, 2) })
	require.Equal(t, []int64{0, 2}, []int64{c.send("t", 0, numbered(0, 0, "a", "b")), c.send("t", 0, numbered(0, 2, "c"))})
	require.Equal(t, []string{"a", "b", "c"}, c.fetch("t", 0, 0).values())
}

func TestACommitLowersOffsetsInEveryShard(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "3"})
	c, _ := r.leader("t", -1)
	c.create("t", 3)
	m := c.join("g", "t")
	for partition := range int32(3) {
		untilEqual(t, code.None, func() code.Code {
			leader, _ := r.leader("t", int(partition))
			_, result := leader.produce("t", partition, kafkatest.Values("a", "b"))
			return result
		})
		for _, offset := range []int64{2, 1} {
			untilEqual(t, code.None, func() code.Code {
				coordinator, _ := r.leader("t", -1) // the leads of a new cluster still move
				return coordinator.commit(m, "t", partition, offset)
			})
		}
	}
	var shown manage.Group
	require.NoError(t, r.api(http.MethodGet, "/groups/g", nil, &shown))
	require.Len(t, shown.Queues, 3)
	for _, q := range shown.Queues {
		require.EqualValues(t, 1, q.Offset)
	}
}

func TestANodeThatIsBehindDeniesNoKeyOrTopic(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	for _, n := range r.nodes {
		n.Stop()
	}
	r.start(0)
	r.nodes[0].WaitOpen()
	require.ErrorIs(t, r.dial().SignIn("shop", "a secret that is not known yet"), io.EOF)
	described := do[*kmsg.MetadataResponse](r.dial(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}}})
	require.Equal(t, code.LeaderNotAvailable, code.Code(described.Topics[0].ErrorCode))
}

func TestANodeThatHasJustStartedDescribesNoTopicFromItsCheckpoint(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	c, _ := r.leader("t", -1)
	c.create("t", 1)
	describe := func() code.Code { return code.Code(r.dialAt(r.nodes[0].KafkaAddr()).metadata("t").Topics[0].ErrorCode) }
	untilEqual(t, code.None, describe)
	for _, n := range r.nodes {
		n.Stop()
	}
	r.start(0)
	r.nodes[0].WaitOpen()
	require.Equal(t, code.LeaderNotAvailable, describe())
	r.start(1)
	untilEqual(t, code.None, describe)
}

func TestAFollowerDeniesOnlyATopicThatTheLeaderLacks(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	c, leader := r.leader("t", -1)
	follower := r.dialAt(r.nodes[(leader+1)%3].KafkaAddr())
	describe := func(topic string) code.Code { return code.Code(follower.metadata(topic).Topics[0].ErrorCode) }
	for i := range 30 {
		topic := fmt.Sprint("t", i)
		require.Zero(t, c.tryCreate(topic, 1).ErrorCode)
		require.Zero(t, describe(topic))
	}
	untilEqual(t, code.UnknownTopicOrPartition, func() code.Code { return describe("missing") })
}

// queues returns "shard/queue" by partition.
func (r *rig) queues(topic string) map[int32]string {
	var shown manage.Topic
	require.NoError(r.t, r.api(http.MethodGet, "/topics/"+topic, nil, &shown))
	all := map[int32]string{}
	for _, q := range shown.Queues {
		if q.Partition != nil {
			all[*q.Partition] = fmt.Sprint(q.Shard, "/", q.Queue)
		}
	}
	return all
}

func (r *rig) rebalance(shards int, dryRun bool) (said struct{ Outcome string }) {
	testcluster.Until(r.t, func() error {
		return r.api(http.MethodPost, "/cluster/rebalance", map[string]any{"shards": shards, "dry_run": dryRun}, &said)
	})
	return said
}

func TestPartitionsKeepTheirQueuesWhenShardsComeAndGo(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "2", "shard-drain-time": "1s"})
	c, _ := r.leader("t", -1)
	c.create("exact", 4).create("one", 1)
	require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": "spreading", "queues": 1}, nil))
	count := func(topic string) func() int {
		return func() int { return len(r.dial().metadata(topic).Topics[0].Partitions) }
	}
	untilEqual(t, 2, count("spreading"))
	untilEqual(t, 4, func() int { return len(r.queues("exact")) })
	before := r.queues("exact")
	require.Equal(t, map[int32]string{0: "broker-a/0", 1: "broker-a/1", 2: "broker-b/0", 3: "broker-b/1"}, before)

	r.rebalance(3, false)
	untilEqual(t, 3, count("spreading"))
	require.Equal(t, []int{4, 1}, []int{count("exact")(), count("one")()})
	require.Equal(t, code.InvalidPartitions, c.grow("exact", 4))
	require.Zero(t, c.grow("exact", 5))
	untilEqual(t, "broker-c/0", func() string { return r.queues("exact")[4] })
	require.Subset(t, r.queues("exact"), before)
	last, _ := r.leader("exact", 4)
	untilEqual(t, code.None, func() code.Code { return code.Code(last.fetch("exact", 4, 0).ErrorCode) })

	require.Contains(t, r.rebalance(2, true).Outcome, "begin at offset 0 on other shards:\n  exact: 4\n  spreading: 2")
	r.rebalance(2, false)
	for topic, partition := range map[string]int32{"exact": 4, "spreading": 2} {
		untilEqual(t, false, func() bool { return strings.HasPrefix(cmp.Or(r.queues(topic)[partition], "broker-c"), "broker-c") })
		untilEqual(t, code.None, func() code.Code {
			leader, _ := r.leader(topic, int(partition))
			defer leader.Close()
			_, result := leader.produce(topic, partition, kafkatest.Values("v"))
			return result
		})
	}
	require.Equal(t, []int{5, 3}, []int{count("exact")(), count("spreading")()})
	require.Subset(t, r.queues("exact"), before)
}

func TestAPositionInARemovedShardIsNotCommittedInItsSuccessor(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "2", "shard-drain-time": "1s"})
	c, _ := r.leader("t", -1)
	require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": "t", "queues": 2}, nil))
	atCoordinator := func(request func(conn) code.Code) (result code.Code) {
		untilEqual(t, false, func() bool {
			coordinator, _ := r.leader("t", -1) // leads move when shards come and go
			defer coordinator.Close()
			result = request(coordinator)
			return result == code.NotCoordinator || result == code.CoordinatorNotAvailable || result == code.CoordinatorLoadInProgress
		})
		return result
	}
	untilEqual(t, 4, func() int { return len(c.metadata("t").Topics[0].Partitions) })
	var old member
	require.Zero(t, atCoordinator(func(c conn) (result code.Code) { old, result = c.tryJoin("g", "t"); return result }))

	r.rebalance(1, false)
	for _, s := range r.servers {
		untilEqual(t, 1, func() int { return len(s.Shards()) })
	}
	r.rebalance(2, false)
	untilEqual(t, code.None, func() code.Code {
		leader, _ := r.leader("t", 2)
		defer leader.Close()
		_, result := leader.produce("t", 2, kafkatest.Values("a", "b"))
		return result
	})
	require.Equal(t, code.UnknownMemberID, atCoordinator(func(c conn) code.Code { return c.commit(old, "t", 2, 2) }))
}

func TestAShardThatIsBeingRemovedRefusesNoSendForGood(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "2"})
	c, _ := r.leader("t", -1)
	require.NoError(t, r.api(http.MethodPatch, "/settings", map[string]string{"shard-drain-time": "1h"}, nil))
	c.create("t", 2)
	untilEqual(t, "broker-b/0", func() string { return r.queues("t")[1] })
	send := func() code.Code {
		leader, _ := r.leader("t", 1)
		defer leader.Close()
		_, result := leader.produce("t", 1, kafkatest.Values("unread"))
		require.NotEqual(t, code.PolicyViolation, result)
		return result
	}
	untilEqual(t, code.None, send)
	var removing sync.WaitGroup
	t.Cleanup(removing.Wait)
	removing.Go(func() { // each request waits for the end of the removal, which the unread messages hold up
		for ctx := t.Context(); period.Sleep(ctx, 50*time.Millisecond); {
			_ = r.api(http.MethodPost, "/cluster/rebalance", map[string]any{"shards": 1}, nil)
		}
	})
	for _, s := range r.servers {
		untilEqual(t, true, func() bool { return s.Broker().Config().SettingsOf("broker-b").WriteBlock.Removes() })
	}
	untilEqual(t, code.None, send)
	require.NoError(t, r.api(http.MethodPatch, "/settings", map[string]string{"shard-drain-time": "1s"}, nil))
	untilEqual(t, code.NotEnoughReplicas, send)
}
