package kafka_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (c conn) settings(topic string) map[string]string {
	request := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}}
	values := map[string]string{}
	for _, config := range do[*kmsg.DescribeConfigsResponse](c, request).Resources[0].Configs {
		values[config.Name] = *config.Value
	}
	return values
}

func TestASettingIsHonouredRefusedOrReportedTruly(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 4, "retention.ms", "3600000", "retention.bytes", "1000", "segment.bytes", "1")
	require.Subset(t, c.settings("t"), map[string]string{"cleanup.policy": "delete", "retention.ms": "3600000", "retention.bytes": "1000"})
	require.Equal(t, "1", c.settings("t")["segment.bytes"])
	require.Subset(t, c.create("log", 1, "cleanup.policy", "compact,delete", "retention.ms", "5").settings("log"), map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "5"})
	require.Equal(t, "259200000", c.create("app-repartition", 1, "retention.ms", "-1", "retention.bytes", "-1").settings("app-repartition")["retention.ms"])
	for text, refused := range map[string]kmsg.CreateTopicsResponseTopic{
		"exists already":        c.tryCreate("t", 4),
		"the limit is 127":      c.tryCreate(strings.Repeat("t", 128), 1),
		"consists of letters":   c.tryCreate("a|b", 1),
		"at least one":          c.tryCreate("u", 0),
		"less than compaction":  c.tryCreate("u", 1, "min.compaction.lag.ms", "2000", "max.compaction.lag.ms", "1000"),
		"one of CreateTime":     c.tryCreate("u", 1, "message.timestamp.type", "BrokerTime"),
		"set durability":        c.tryCreate("u", 1, "flush.messages", "1"),
		"has no archive":        c.tryCreate("u", 1, "remote.storage.enable", "true"),
		"it is a number":        c.tryCreate("u", 1, "retention.ms", "1d"),
		"is a topic of the ser": c.tryCreate("TBW102", 1),
	} {
		require.NotZero(t, refused.ErrorCode)
		require.Contains(t, kafkatest.Text(refused.ErrorMessage), text)
	}

	alter := func(name string, op kmsg.IncrementalAlterConfigOp, value string) code.Code {
		return code.Code(do[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}}},
		}}).Resources[0].ErrorCode)
	}
	for _, ms := range []string{"0", "100"} {
		require.Zero(t, alter("retention.ms", kmsg.IncrementalAlterConfigOpSet, ms))
		require.Equal(t, ms, c.settings("t")["retention.ms"])
	}
	require.Zero(t, alter("retention.ms", kmsg.IncrementalAlterConfigOpDelete, ""))
	require.Zero(t, alter("max.message.bytes", kmsg.IncrementalAlterConfigOpSet, "1024"))
	require.Equal(t, code.InvalidConfig, alter("cleanup.policy", kmsg.IncrementalAlterConfigOpSet, "forget"))
	require.Subset(t, c.settings("t"), map[string]string{"retention.ms": "259200000", "retention.bytes": "1000", "max.message.bytes": "1024"})
	_, result := c.produce("t", 0, kafkatest.Values(strings.Repeat("x", 1025)))
	require.Equal(t, code.MessageTooLarge, result)

	var listed []string
	for _, topic := range do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{}).Topics {
		listed = append(listed, *topic.Topic)
	}
	require.Equal(t, []string{"app-repartition", "log", "t"}, listed)
}

func TestAGroupIsOneOfMetaQ(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	c.send("t", 0, kafkatest.Values("a", "b", "c"))
	const group, path = "my.app 1", "/groups/my%7Capp%25201"
	m := c.join(group, "t")
	require.Zero(t, c.commit(m, "t", 0, 2))
	require.Zero(t, c.commit(m, "t", 0, 1))
	require.Zero(t, c.commit(m, "t", 0, 4), "it is beyond the end, and leaves the lag as it is")
	var shown manage.Group
	require.NoError(t, r.api(http.MethodGet, path, nil, &shown))
	require.Equal(t, []any{int64(2), m.id}, []any{shown.Lag, shown.Clients[0].ID})
	require.Equal(t, group, do[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{StatesFilter: []string{"stable"}}).Groups[0].Group)
	remove := func() code.Code {
		return code.Code(do[*kmsg.DeleteGroupsResponse](c, &kmsg.DeleteGroupsRequest{Groups: []string{group}}).Groups[0].ErrorCode)
	}
	require.Equal(t, code.NonEmptyGroup, remove())

	reset := func(to string) {
		require.NoError(t, r.api(http.MethodPost, path+"/reset", manage.Reset{Topic: "t", To: to}, nil))
	}
	reset("earliest")
	require.Equal(t, code.UnknownMemberID, c.commit(m, "t", 0, 3), "the member has to drop its position")
	owner := kmsg.ConsumerMemberMetadata{Version: 3, Generation: m.generation, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: []int32{0}}}}
	require.EqualValues(t, code.IllegalGeneration, do[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
		Group: group, SessionTimeoutMillis: 300_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "sticky", Metadata: owner.AppendTo(nil)}},
	}).ErrorCode, "it cannot return with its partitions")
	m = c.join(group, "t")
	require.Equal(t, map[string]int64{"t 0": 0}, c.committed(group))
	require.Zero(t, c.commit(m, "t", 0, 3))
	reset("2")
	untilEqual(t, code.UnknownMemberID, func() code.Code { // an idle member may commit nothing
		return code.Code(do[*kmsg.HeartbeatResponse](c, &kmsg.HeartbeatRequest{Group: group, MemberID: m.id, Generation: m.generation}).ErrorCode)
	})
	reset("1")
	m = c.join(group, "t")
	require.Zero(t, c.commit(m, "t", 0, 2), "it has joined after the reset")

	r.restart(0)
	c = r.dial()
	untilEqual(t, code.None, func() code.Code { return c.commit(m, "t", 0, 3) })
	c.leave(m)
	require.Zero(t, remove())
	require.Empty(t, c.committed(group))
	require.Equal(t, code.GroupIDNotFound, remove())
}

func TestWithAnArchiveATopicIsKeptLongerThanTheLog(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, map[string]string{"archive": t.TempDir()}).dial()
	for topic, ms := range map[string]string{"always": "-1", "year": "31536000000"} {
		require.Equal(t, ms, c.create(topic, 1, "retention.ms", ms).settings(topic)["retention.ms"])
	}
	require.Contains(t, kafkatest.Text(c.tryCreate("both", 1, "retention.ms", "-1", "retention.bytes", "1000").ErrorMessage), "retention.bytes")
}
