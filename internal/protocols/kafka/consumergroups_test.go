package kafka_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// beater is the next heartbeat of a member of the consumer protocol.
type beater kmsg.ConsumerGroupHeartbeatRequest

func newBeater(group, id string, topics ...string) *beater {
	return &beater{
		Group: group, MemberID: id, RebalanceTimeoutMillis: 300_000, SubscribedTopicNames: topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

// beat sends a heartbeat, and follows its answer.
func (c conn) beat(b *beater) code.Code {
	answer := do[*kmsg.ConsumerGroupHeartbeatResponse](c, (*kmsg.ConsumerGroupHeartbeatRequest)(b))
	if answer.ErrorCode != 0 {
		return code.Code(answer.ErrorCode)
	}
	b.MemberEpoch = answer.MemberEpoch
	if answer.Assignment != nil {
		b.Topics = b.Topics[:0]
		for _, t := range answer.Assignment.Topics {
			b.Topics = append(b.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return code.None
}

// awaitPartitions sends heartbeats until a member has so many partitions.
func (c conn) awaitPartitions(b *beater, want int) {
	c.t.Helper()
	testcluster.Until(c.t, func() error {
		result, count := c.beat(b), 0
		for _, t := range b.Topics {
			count += len(t.Partitions)
		}
		if result != code.None || count != want {
			return fmt.Errorf("the member has %d partitions, and the code %d", count, int16(result))
		}
		return nil
	})
}

func (b *beater) member() member { return member{b.Group, b.MemberID, b.MemberEpoch} }

func (c conn) describeConsumers(group string) kmsg.ConsumerGroupDescribeResponseGroup {
	return do[*kmsg.ConsumerGroupDescribeResponse](c, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}}).Groups[0]
}

func (c conn) listed(types ...string) (groups []string) {
	for _, g := range do[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{TypesFilter: types}).Groups {
		groups = append(groups, g.Group+" "+g.GroupType+" "+g.GroupState)
	}
	return groups
}

func TestToolsSeeAGroupOfTheConsumerProtocol(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("shop.orders", 2)
	require.Empty(t, c.listed(), "RocketMQ's own groups")
	c.join("old", "shop.orders")
	a, b := newBeater("g", "a", "shop.orders"), newBeater("g", "b/1", "shop.orders")
	c.awaitPartitions(a, 2)
	require.Equal(t, c.metadata("shop.orders").Topics[0].TopicID, a.Topics[0].TopicID)
	c.awaitPartitions(b, 0)
	require.Equal(t, []string{"g consumer Reconciling"}, c.listed("Consumer"))
	require.Equal(t, []string{"old classic Stable"}, c.listed("classic"))
	d := c.describeConsumers("g")
	require.Equal(t, "uniform", d.AssignorName)
	require.Equal(t, []kmsg.AssignmentTopicPartition{{TopicID: a.Topics[0].TopicID, Topic: "shop.orders", Partitions: []int32{0, 1}}},
		d.Members[0].Assignment.TopicPartitions)
	require.Equal(t, []int32{1}, d.Members[1].TargetAssignment.TopicPartitions[0].Partitions)

	c.awaitPartitions(a, 1)
	require.Zero(t, c.beat(a))
	c.awaitPartitions(b, 1)
	require.Equal(t, map[int32]string{0: "a", 1: "b/1"}, r.membersOfPartitions("g"))
	require.EqualValues(t, code.GroupIDNotFound, c.describeConsumers("old").ErrorCode)
	require.EqualValues(t, code.GroupIDNotFound, do[*kmsg.DescribeGroupsResponse](c, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).Groups[0].ErrorCode)
	remove := func() code.Code {
		return code.Code(do[*kmsg.DeleteGroupsResponse](c, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).Groups[0].ErrorCode)
	}
	require.Equal(t, code.NonEmptyGroup, remove())

	a.MemberEpoch, b.MemberEpoch = -1, -1
	require.Equal(t, []code.Code{0, 0}, []code.Code{c.beat(a), c.beat(b)})
	require.Equal(t, []string{"g consumer Empty"}, c.listed("consumer"))
	untilEqual(t, code.None, remove)
	require.Zero(t, c.commit(outside("g"), "shop.orders", 0, 0))
	require.Empty(t, c.listed("consumer"), "the name has a new group")
}

func TestAConsumerOutlastsTheCoordinatorAndFollowsTheOperator(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	c, old := r.leader("t", -1)
	c.create("t", 2).send("t", 0, kafkatest.Values("a", "b"))
	a := newBeater("g", "a", "t")
	c.awaitPartitions(a, 2)
	before := a.member()

	r.nodes[old].Kill(func() {})
	r.servers[old] = nil
	c, _ = r.leader("t", -1)
	c.awaitPartitions(a, 2)
	require.Equal(t, before, a.member())
	untilEqual(t, code.None, func() code.Code { return c.commit(before, "t", 0, 2) })

	testcluster.Until(t, func() error { return r.api(http.MethodPost, "/groups/g/breaker/open", nil, nil) })
	c.awaitPartitions(a, 0)
	require.NoError(t, r.api(http.MethodPost, "/groups/g/breaker/close", nil, nil))
	c.awaitPartitions(a, 2)

	before = a.member()
	require.NoError(t, r.api(http.MethodPost, "/groups/g/reset", manage.Reset{Topic: "t", To: "earliest"}, nil))
	require.Equal(t, code.UnknownMemberID, c.commit(before, "t", 0, 2))
	require.Equal(t, code.UnknownMemberID, c.beat(a))
	a = newBeater("g", "a", "t")
	c.awaitPartitions(a, 2)
	require.Equal(t, code.StaleMemberEpoch, c.commit(before, "t", 0, 2))
	fetch := func(m member) code.Code {
		request := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: m.group, MemberID: &m.id, MemberEpoch: m.generation}}}
		return code.Code(do[*kmsg.OffsetFetchResponse](c, request).Groups[0].ErrorCode)
	}
	require.Equal(t, []code.Code{code.StaleMemberEpoch, code.None}, []code.Code{fetch(before), fetch(a.member())})
	require.Zero(t, c.committed("g")["t 0"])
	require.Zero(t, c.commit(a.member(), "t", 0, 1))
}

func TestMembersGetOnlyTheTopicsThatTheyMayRead(t *testing.T) {
	t.Parallel()
	const secret = "the secret of the reader"
	r := newRig(t, 1, map[string]string{"require-authentication": "true", "initial-user": `{"username":"root","password":"` + secret + `"}`})
	root := &apiclient.Client{Address: r.nodes[0].Addr(), AccessKey: "root", SecretKey: secret}
	rules := []map[string]any{{"resource": "Topic:log-a*", "actions": []string{"Sub"}}, {"resource": "Group:g*", "actions": []string{"Sub", "Get"}}}
	testcluster.Until(t, func() error {
		return root.Do(t.Context(), http.MethodPost, "/services", map[string]any{"name": "reader", "secret": secret, "rules": rules}, nil)
	})
	admin, c := r.dial(), r.dial()
	require.NoError(t, admin.SignIn("root", secret))
	require.NoError(t, c.SignIn("reader", secret))
	admin.create("log-a", 1).create("log-b", 8)

	a := newBeater("g", "a")
	a.SubscribedTopicRegex = new(".*")
	c.awaitPartitions(a, 1)
	admin.create("log-a.2", 2)
	c.awaitPartitions(a, 3)
	require.Zero(t, admin.grow("log-a", 2))
	c.awaitPartitions(a, 4)
	require.Zero(t, do[*kmsg.DeleteTopicsResponse](admin, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"log-a"}}).Topics[0].ErrorCode)
	c.awaitPartitions(a, 2)

	require.Equal(t, code.TopicAuthorizationFailed, c.beat(newBeater("g", "b", "log-b")))
	require.Equal(t, code.GroupAuthorizationFailed, c.beat(newBeater("other", "b", "log-a.2")))
	_, result := c.tryJoin("g-classic", "log-b")
	require.Equal(t, code.TopicAuthorizationFailed, result)
	admin.awaitPartitions(newBeater("g-foreign", "b", "log-b"), 8)
	require.EqualValues(t, code.TopicAuthorizationFailed, c.describeConsumers("g-foreign").ErrorCode)
}

func TestWrongHeartbeatsAreRefused(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial()
	for name, wrong := range map[string]struct {
		change func(*beater)
		want   code.Code
	}{
		"no group":       {func(b *beater) { b.Group = " " }, code.InvalidRequest},
		"no ID":          {func(b *beater) { b.MemberID = "" }, code.InvalidRequest},
		"long ID":        {func(b *beater) { b.MemberID = strings.Repeat("a", 1025) }, code.InvalidRequest},
		"binary ID":      {func(b *beater) { b.InstanceID = new("\xff") }, code.InvalidRequest},
		"empty rack":     {func(b *beater) { b.RackID = new("") }, code.InvalidRequest},
		"no timeout":     {func(b *beater) { b.RebalanceTimeoutMillis = -1 }, code.InvalidRequest},
		"no partitions":  {func(b *beater) { b.Topics = nil }, code.InvalidRequest},
		"no topics":      {func(b *beater) { b.SubscribedTopicNames = nil }, code.InvalidRequest},
		"negative epoch": {func(b *beater) { b.MemberEpoch = -3 }, code.InvalidRequest},
		"later epoch":    {func(b *beater) { b.MemberEpoch = 3 }, code.GroupIDNotFound},
		"assignor":       {func(b *beater) { b.ServerAssignor = new("sticky") }, code.UnsupportedAssignor},
		"pattern":        {func(b *beater) { b.SubscribedTopicRegex = new("(") }, code.InvalidRegularExpression},
	} {
		b := newBeater("g", "a", "t")
		wrong.change(b)
		require.Equal(t, wrong.want, c.beat(b), name)
	}
	require.Empty(t, c.listed())

	c.Versions[kmsg.ConsumerGroupHeartbeat] = 0
	answer := do[*kmsg.ConsumerGroupHeartbeatResponse](c, (*kmsg.ConsumerGroupHeartbeatRequest)(newBeater("g", "", "t")))
	require.NotEmpty(t, kafkatest.Text(answer.MemberID), "version 0 gets its ID from the server")
}
