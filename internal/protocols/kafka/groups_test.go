package kafka_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// rejoin completes a rebalance of a group's only member, which assigns partitions to itself. It returns those that the member gets.
func (c conn) rejoin(m *member, topic string, partitions ...int32) (got []int32) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	wanted := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: partitions}}}
	var synced *kmsg.SyncGroupResponse
	untilEqual(c.t, code.None, func() code.Code { // a new coordinator may not be ready
		joined, err := c.Join(&kmsg.JoinGroupRequest{
			Group: m.group, MemberID: m.id, SessionTimeoutMillis: 300_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
		})
		require.NoError(c.t, err)
		if joined.ErrorCode != 0 {
			return code.Code(joined.ErrorCode)
		}
		m.id, m.generation = joined.MemberID, joined.Generation
		synced = do[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{
			Group: m.group, MemberID: m.id, Generation: m.generation,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: wanted.AppendTo(nil)}},
		})
		return code.Code(synced.ErrorCode)
	})
	var assigned kmsg.ConsumerMemberAssignment
	require.NoError(c.t, assigned.ReadFrom(synced.MemberAssignment))
	for _, t := range assigned.Topics {
		got = append(got, t.Partitions...)
	}
	return got
}

func (c conn) heartbeat(m member) code.Code {
	return code.Code(do[*kmsg.HeartbeatResponse](c, &kmsg.HeartbeatRequest{Group: m.group, MemberID: m.id, Generation: m.generation}).ErrorCode)
}

// membersOfPartitions asks a node for the member of each partition.
func (r *rig) membersOfPartitions(group string) map[int32]string {
	var g manage.Group
	testcluster.Until(r.t, func() error { return r.api(http.MethodGet, "/groups/"+group, nil, &g) })
	require.True(r.t, g.Kafka)
	members := map[int32]string{}
	for _, q := range g.Queues {
		members[*q.Partition] = q.Client
	}
	return members
}

func TestAHoldOutlastsTheCoordinator(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	c, old := r.leader("shop.orders", -1)
	c.create("shop.orders", 2)
	m := &member{group: "g"}
	require.Equal(t, []int32{1}, c.rejoin(m, "shop.orders", 1))
	require.Equal(t, map[int32]string{0: "", 1: m.id}, r.membersOfPartitions("g"))

	require.NoError(t, r.api(http.MethodPost, "/groups/g/breaker/open", nil, nil))
	require.Equal(t, code.RebalanceInProgress, c.heartbeat(*m))
	require.Empty(t, c.rejoin(m, "shop.orders", 0, 1))
	require.Equal(t, map[int32]string{0: "", 1: ""}, r.membersOfPartitions("g"))

	r.nodes[old].Kill(func() {})
	r.servers[old] = nil
	c, _ = r.leader("shop.orders", -1)
	untilEqual(t, code.UnknownMemberID, func() code.Code { return c.heartbeat(*m) })
	m.id = ""
	require.Empty(t, c.rejoin(m, "shop.orders", 0, 1))

	testcluster.Until(t, func() error { return r.api(http.MethodPost, "/groups/g/breaker/close", nil, nil) })
	require.Equal(t, code.RebalanceInProgress, c.heartbeat(*m))
	require.Equal(t, []int32{0, 1}, c.rejoin(m, "shop.orders", 0, 1))
	require.Equal(t, map[int32]string{0: m.id, 1: m.id}, r.membersOfPartitions("g"))
}

func TestAGroupIsKnownAsKafkasByItsCommitsUntilItIsUsedOtherwise(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	require.Zero(t, c.commit(outside("g"), "t", 0, 0))
	require.Equal(t, map[int32]string{0: ""}, r.membersOfPartitions("g"))

	var g manage.Group
	require.NoError(t, r.api(http.MethodPost, "/topics/t/receive?group=g", nil, nil))
	require.NoError(t, r.api(http.MethodGet, "/groups/g", nil, &g))
	require.False(t, g.Kafka)

	require.Zero(t, c.commit(outside("g"), "t", 0, 0))
	require.NoError(t, r.api(http.MethodDelete, "/groups/g", nil, nil))
	require.NoError(t, r.api(http.MethodPost, "/groups", manage.NewGroup{Name: "g"}, nil))
	require.NoError(t, r.api(http.MethodGet, "/groups/g", nil, &g))
	require.False(t, g.Kafka)
	require.Zero(t, g.Caveats)
}

func TestAMemberThatGoesOnListingItsOldPartitionsReturns(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	join := func(group string, version int16) code.Code {
		owner := kmsg.ConsumerMemberMetadata{
			Version: version, Generation: 7, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: []int32{0}}},
		}
		return code.Code(do[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
			Version: 3, Group: group, SessionTimeoutMillis: 300_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "cooperative-sticky", Metadata: owner.AppendTo(nil)}},
		}).ErrorCode)
	}
	require.Zero(t, join("without-generation", 1))
	for _, group := range []string{"first", "second"} {
		require.Equal(t, []code.Code{code.IllegalGeneration, code.None}, []code.Code{join(group, 3), join(group, 3)})
	}
}

func TestKafkaPythonGetsTimeForItsMetadataBeforeItJoins(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	do[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kafka-python", ClientSoftwareVersion: "3.0.13"})
	start := time.Now()
	require.Equal(t, []int32{0}, c.rejoin(&member{group: "g"}, "t", 0))
	require.GreaterOrEqual(t, time.Since(start), time.Second)
}

// The caveats of a Kafka group name this limit as the one that acts.
func TestTheLimitOfAUserSlowsItsFetches(t *testing.T) {
	t.Parallel()
	const secret = "the secret of the reader"
	r := newRig(t, 1, map[string]string{"require-authentication": "true", "initial-user": `{"username":"root","password":"` + secret + `"}`})
	root := &apiclient.Client{Address: r.nodes[0].Addr(), AccessKey: "root", SecretKey: secret}
	rules := []map[string]any{{"resource": "Topic:t", "actions": []string{"Sub"}}}
	testcluster.Until(t, func() error {
		return root.Do(t.Context(), http.MethodPost, "/services", map[string]any{"name": "reader", "secret": secret, "rules": rules}, nil)
	})
	require.NoError(t, root.Do(t.Context(), http.MethodPatch, "/limits/user/reader", map[string]string{"messages": "1/h"}, nil))
	c := r.dial()
	require.NoError(t, c.SignIn("root", secret))
	c.create("t", 1).send("t", 0, kafkatest.Values(make([]string, 100)...))
	c = r.dial()
	require.NoError(t, c.SignIn("reader", secret))
	first := c.fetch("t", 0, 0)
	require.Zero(t, first.ErrorCode)
	require.Less(t, len(first.records), 5)
	require.Empty(t, c.fetch("t", 0, first.next).records)
}
