package kafka_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// firstUse sends the Metadata request of a producer.
func (c conn) firstUse(topic string) kmsg.MetadataResponseTopic {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true}
	return do[*kmsg.MetadataResponse](c, request).Topics[0]
}

func (c conn) createEach(topics ...kmsg.CreateTopicsRequestTopic) (codes []code.Code) {
	for _, answer := range do[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Topics: topics}).Topics {
		codes = append(codes, code.Code(answer.ErrorCode))
	}
	return codes
}

func (c conn) deleteEach(topics ...kmsg.DeleteTopicsRequestTopic) (codes []code.Code) {
	for _, answer := range do[*kmsg.DeleteTopicsResponse](c, &kmsg.DeleteTopicsRequest{Topics: topics}).Topics {
		codes = append(codes, code.Code(answer.ErrorCode))
	}
	return codes
}

func TestTopicsAreCreatedAsInKafka(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("a.b", 1)
	plain := func(name string) kmsg.CreateTopicsRequestTopic {
		return kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	}
	require.Equal(t, []code.Code{code.InvalidRequest, 0, 0}, c.createEach(plain("d"), plain("e"), plain("d"), plain("a_b")))
	require.EqualValues(t, code.TopicAlreadyExists, c.tryCreate("e", 0, "nonsense", "1").ErrorCode)
	require.EqualValues(t, code.InvalidConfig, c.tryCreate("f", 0, "nonsense", "1").ErrorCode)

	type replicas = []kmsg.CreateTopicsRequestTopicReplicaAssignment
	assigned := func(list replicas) code.Code {
		topic := plain("assigned")
		topic.ReplicaAssignment = list
		return c.createEach(topic)[0]
	}
	one := []int32{1}
	for _, list := range []replicas{{{Partition: 1, Replicas: one}}, {{Replicas: one}, {Replicas: one}}, {{}}, {{Replicas: []int32{1, 2}}}} {
		require.Equal(t, code.InvalidReplicaAssignment, assigned(list))
	}
	require.Zero(t, assigned(replicas{{Partition: 1, Replicas: one}, {Replicas: one}}))
	grow := func(topics ...kmsg.CreatePartitionsRequestTopic) code.Code {
		answers := do[*kmsg.CreatePartitionsResponse](c, &kmsg.CreatePartitionsRequest{Topics: topics}).Topics
		require.Len(t, answers, 1)
		return code.Code(answers[0].ErrorCode)
	}
	more := kmsg.CreatePartitionsRequestTopic{Topic: "assigned", Count: 4}
	more.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: one}}
	require.Equal(t, code.InvalidReplicaAssignment, grow(more))
	more.Count = 3
	require.Equal(t, code.InvalidRequest, grow(more, more))
	require.Zero(t, grow(more))
	require.Len(t, c.metadata("assigned").Topics[0].Partitions, 3)
	require.Equal(t, code.UnknownTopicOrPartition, c.grow("a b", 2))
}

func TestATopicIsDeletedByItsNameOrItsID(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial()
	type reference = kmsg.DeleteTopicsRequestTopic
	byID, byName := reference{TopicID: c.tryCreate("t", 1).TopicID}, reference{Topic: new("t")}
	const invalid = code.InvalidRequest
	require.Equal(t, []code.Code{invalid}, c.deleteEach(byName, byName))
	require.Equal(t, []code.Code{invalid, invalid}, c.deleteEach(byName, byID))
	require.Equal(t, []code.Code{invalid, invalid}, c.deleteEach(reference{}, reference{Topic: byName.Topic, TopicID: byID.TopicID}))
	require.Equal(t, []code.Code{0, code.UnknownTopicOrPartition}, c.deleteEach(byID, reference{Topic: new("a b")}))
	c.create("t", 1)
	require.Equal(t, []code.Code{code.UnknownTopicID}, c.deleteEach(byID), "the new topic has another ID")
	require.Zero(t, do[*kmsg.DeleteTopicsResponse](c, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}).Topics[0].ErrorCode)
}

func TestClientsCreateNoInternalTopic(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial()
	for _, name := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state"} {
		require.EqualValues(t, code.InvalidRequest, c.tryCreate(name, 1).ErrorCode)
		require.EqualValues(t, code.UnknownTopicOrPartition, c.firstUse(name).ErrorCode)
		require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": name}, nil))
		require.Zero(t, c.firstUse(name).ErrorCode)
		require.Equal(t, []code.Code{0}, c.deleteEach(kmsg.DeleteTopicsRequestTopic{Topic: &name}))
	}
}

func TestTheClusterIsDescribedWithTheCallersOperations(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	const allOfATopic, allOfTheCluster = 3576, 8096 // what Kafka answers without an authorizer
	described := do[*kmsg.DescribeClusterResponse](c, &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true})
	require.Len(t, described.Brokers, 1)
	require.EqualValues(t, allOfTheCluster, described.ClusterAuthorizedOperations)
	described = do[*kmsg.DescribeClusterResponse](c, &kmsg.DescribeClusterRequest{EndpointType: 2})
	require.EqualValues(t, code.MismatchedEndpointType, described.ErrorCode)
	listed := do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true})
	require.EqualValues(t, allOfATopic, listed.Topics[0].AuthorizedOperations)
}

func TestNoNodeCreatesARefusedTopicOnFirstUse(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "3"})
	_, leader := r.leader("t", -1)
	c := r.dialAt(r.nodes[(leader+1)%3].KafkaAddr())
	require.EqualValues(t, code.InvalidConfig, c.tryCreate("t", 3, "cleanup.policy", "compact", "min.insync.replicas", "3").ErrorCode)
	for _, n := range r.nodes {
		other := r.dialAt(n.KafkaAddr())
		untilEqual(t, code.UnknownTopicOrPartition, func() code.Code { return code.Code(other.firstUse("t").ErrorCode) })
	}
	producer, err := r.rocket().Producer()
	require.NoError(t, err)
	_, err = producer.Send(t.Context(), &client.Message{Topic: "t", Body: []byte("v")})
	require.ErrorContains(t, err, "its creation was refused")
	untilEqual(t, 8, func() int { return len(c.firstUse("other").Partitions) })

	c.create("t", 3, "cleanup.policy", "compact", "min.insync.replicas", "2", "segment.ms", "7")
	require.Zero(t, c.editTopic("t", deleteConfig("segment.ms"), deleteConfig("flush.ms")))
	require.Equal(t, map[string]string{"cleanup.policy": "compact", "min.insync.replicas": "2"}, c.ownSettings("t"))
	require.Equal(t, []code.Code{0}, c.deleteEach(kmsg.DeleteTopicsRequestTopic{Topic: new("t")}))
	untilEqual(t, 8, func() int { return len(c.firstUse("t").Partitions) })
}
