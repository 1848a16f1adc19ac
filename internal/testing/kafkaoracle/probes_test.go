package kafkaoracle

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// The manual must not keep a difference that MetaQ has lost.
func TestDifferencesOutsideTheSequencesOccur(t *testing.T) {
	address := startMetaQ(t, true)
	for _, d := range differences {
		require.NotEqual(t, d.cases == nil, d.probe == nil, "this difference needs either cases or a probe: %s", d.text)
		if d.probe != nil {
			t.Run(d.text, func(t *testing.T) { d.probe(connect(t, address)) })
		}
	}
}

func (p *peer) requireCode(want code.Code, got int16) {
	p.t.Helper()
	require.Equal(p.t, int16(want), got)
}

// describeOrCreate sends the Metadata request of a producer.
func (p *peer) describeOrCreate(topic string) kmsg.MetadataResponseTopic {
	request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	return ask[*kmsg.MetadataResponse](p, request, 9).Topics[0]
}

// produceBatch sends a batch to partition 0, and returns the error code.
func (p *peer) produceBatch(topic string, b kafkatest.Batch) int16 {
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: timeout, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}},
	}}}
	return ask[*kmsg.ProduceResponse](p, request, 9).Topics[0].Partitions[0].ErrorCode
}

func acceptsShortSession(p *peer) {
	request := &kmsg.JoinGroupRequest{
		Group: "short-session", SessionTimeoutMillis: 1000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
	p.requireCode(code.MemberIDRequired, ask[*kmsg.JoinGroupResponse](p, request, 5).ErrorCode)
}

func describesCreatedTopic(p *peer) {
	require.NotEmpty(p.t, p.describeOrCreate("first-use").Partitions)
	deleted := ask[*kmsg.DeleteTopicsResponse](p, &kmsg.DeleteTopicsRequest{TimeoutMillis: timeout, TopicNames: []string{"first-use"}}, 5)
	require.Zero(p.t, deleted.Topics[0].ErrorCode)
	require.NotEmpty(p.t, p.describeOrCreate("first-use").Partitions)
}

func lacksOffsetsTopic(p *peer) {
	require.Zero(p.t, ask[*kmsg.FindCoordinatorResponse](p, &kmsg.FindCoordinatorRequest{CoordinatorKey: "any"}, 2).ErrorCode) // Kafka creates the topic now
	p.requireCode(code.UnknownTopicOrPartition, p.describeOrCreate("__consumer_offsets").ErrorCode)
}

func fetchesUncompressed(p *peer) {
	const topic, gzipCodec, codecBits = "compressed", 1, 7
	require.Zero(p.t, p.describeOrCreate(topic).ErrorCode)
	sent := kafkatest.Batch{Time: firstTimestamp, Attributes: gzipCodec, Pack: gzipped, Records: []kmsg.Record{{Value: make([]byte, 1000)}}}
	require.Zero(p.t, p.produceBatch(topic, sent))
	request := kmsg.NewPtrFetchRequest()
	t := add(&request.Topics)
	t.Topic = topic
	add(&t.Partitions).PartitionMaxBytes = 1 << 20
	var fetched kmsg.RecordBatch
	require.NoError(p.t, fetched.ReadFrom(ask[*kmsg.FetchResponse](p, request, 12).Topics[0].Partitions[0].RecordBatches))
	require.Zero(p.t, fetched.Attributes&codecBits)
}

func keepsServerLimit(p *peer) {
	request := &kmsg.CreateTopicsRequest{TimeoutMillis: timeout, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "large", NumPartitions: 1, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "max.message.bytes", Value: new("10485760")}},
	}}}
	require.Zero(p.t, ask[*kmsg.CreateTopicsResponse](p, request, 5).Topics[0].ErrorCode)
	p.requireCode(code.MessageTooLarge, p.produceBatch("large", kafkatest.Batch{Time: firstTimestamp, Records: []kmsg.Record{{Value: make([]byte, 5<<20)}}}))
}

func refusesChangesOfAccess(p *peer) {
	acls := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "orders", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:shop", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	p.requireCode(code.SecurityDisabled, ask[*kmsg.CreateACLsResponse](p, acls, 3).Results[0].ErrorCode)

	credentials := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "shop", Mechanism: 1}}}
	p.requireCode(code.UnsupportedVersion, ask[*kmsg.AlterUserSCRAMCredentialsResponse](p, credentials, 0).Results[0].ErrorCode)

	quotas := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("shop")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
	}}}
	p.requireCode(code.UnsupportedVersion, ask[*kmsg.AlterClientQuotasResponse](p, quotas, 1).Entries[0].ErrorCode)
}

func refusesOAuth(p *peer) {
	p.requireCode(code.UnsupportedSASLMechanism, ask[*kmsg.SASLHandshakeResponse](p, &kmsg.SASLHandshakeRequest{Mechanism: "OAUTHBEARER"}, 1).ErrorCode)
}

func lacksShareGroups(p *peer) { require.NotContains(p.t, p.offers, kmsg.ShareFetch) }
