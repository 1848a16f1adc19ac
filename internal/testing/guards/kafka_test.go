package guards

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func kafkaEntry(key kmsg.Key) string { return "Kafka " + key.Name() }

// kafkaRequests asks a server which requests it has.
func kafkaRequests(t *testing.T) map[kmsg.Key]int16 {
	folder := t.TempDir() // first, so that it outlasts the node
	n := testcluster.NewNode(t)
	n.Start(context.Background(), testcluster.Config{Kafka: true, Settings: map[string]string{"data": folder, "segment-bytes": "64MiB", "ring-bytes": "16MiB"}})
	n.WaitOpen()
	conn, err := kafkatest.Dial(n.KafkaAddr())
	require.NoError(t, err)
	defer conn.Close()
	return conn.Versions
}

// kafkaNoMessages are the requests that neither store, read, acknowledge nor move a message. Those of members only go on from a JoinGroup.
func kafkaNoMessages() (list []string) {
	for _, key := range []kmsg.Key{
		kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata, kmsg.DescribeCluster, kmsg.InitProducerID, kmsg.ListOffsets,
		kmsg.FindCoordinator, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.OffsetFetch, kmsg.ListGroups, kmsg.DescribeGroups, kmsg.DeleteGroups,
		kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics, kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
		kmsg.ConsumerGroupDescribe, kmsg.ShareGroupHeartbeat, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.WriteTxnMarkers,

		kmsg.DescribeLogDirs, kmsg.AlterReplicaLogDirs, kmsg.ListPartitionReassignments, kmsg.AlterPartitionAssignments, kmsg.ElectLeaders,
		kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials,
		kmsg.DescribeClientQuotas, kmsg.AlterClientQuotas, kmsg.ListConfigResources, kmsg.ListTransactions, kmsg.DescribeTransactions,
		kmsg.DescribeProducers, kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
		kmsg.UpdateFeatures, kmsg.DescribeQuorum, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterBroker, kmsg.UnregisterController,
	} {
		list = append(list, kafkaEntry(key))
	}
	return list
}

// codeError is a refusal in a response that has no field for a text.
type codeError struct{ code.Code }

func kafkaError(result int16, text *string) error {
	switch {
	case result == 0:
		return nil
	case text == nil:
		return codeError{code.Code(result)}
	}
	return fmt.Errorf("%w: %s", code.Code(result), *text)
}

// kafkaConn is a Kafka connection of a cell.
type kafkaConn struct {
	*kafkatest.Conn
	*cell
	partition int32 // of the cell's queue
}

func dialKafka(address string, as credential) (*kafkatest.Conn, error) {
	raw, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return nil, err
	}
	if as.encryption != nil {
		config := as.encryption.Clone()
		host, _, _ := net.SplitHostPort(address) // it was dialled
		config.ServerName = cmp.Or(config.ServerName, host)
		raw = tls.Client(raw, config)
	}
	conn, err := kafkatest.Open(raw)
	if err == nil && as.keyID != "" {
		if err = conn.SignIn(as.user, secret); err != nil {
			conn.Close()
		}
	}
	return conn, err
}

// partition has root give the queues their numbers, and returns that of the shard's queue.
func (c *cell) partition() (int32, error) {
	conn, err := dialKafka(c.coordinator, root)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if _, err := kafkatest.Do[*kmsg.MetadataResponse](conn, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &c.name}}}); err != nil {
		return 0, err
	}
	var number *int32
	c.eventually("the number of the partition", func() bool {
		var topic manage.Topic
		c.set("GET", "/topics/{topic}", nil, &topic)
		for _, q := range topic.Queues {
			if q.Shard == shard {
				number = q.Partition
			}
		}
		return number != nil
	})
	if number == nil {
		return 0, c.broken
	}
	return *number, nil
}

// overKafka calls f with a new connection.
func (c *cell) overKafka(address string, as credential, f func(kafkaConn) (string, error)) (string, error) {
	partition, err := c.partition()
	c.must("", err)
	if err != nil {
		return "", err
	}
	conn, err := dialKafka(address, as)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return f(kafkaConn{conn, c, partition})
}

// produce sends the cell's message for a producer, which is 0 if it is not idempotent.
func (k kafkaConn) produce(producer int64) (string, error) {
	batch := k.batch()
	batch.Producer = producer
	return k.store(kafkatest.Produce(k.name, k.partition, batch.Bytes()))
}

func (k kafkaConn) batch() kafkatest.Batch {
	record := kmsg.Record{Key: []byte(k.name), Value: []byte(k.body())}
	for name, value := range k.claims() {
		record.Headers = append(record.Headers, kmsg.Header{Key: name, Value: []byte(value)})
	}
	return kafkatest.Batch{Time: now(), Records: []kmsg.Record{record}}
}

func (k kafkaConn) store(request *kmsg.ProduceRequest) (string, error) {
	request.TimeoutMillis = 1000 // for which the server waits out a limit
	answer, err := kafkatest.Do[*kmsg.ProduceResponse](k.Conn, request)
	if err != nil {
		return "", err
	}
	p := answer.Topics[0].Partitions[0]
	return "", kafkaError(p.ErrorCode, p.ErrorMessage)
}

func (k kafkaConn) fetch() (string, error) {
	request := kafkatest.Fetch(k.name, k.partition, 0)
	request.MaxWaitMillis = int32(k.wait.Milliseconds())
	answer, err := kafkatest.Do[*kmsg.FetchResponse](k.Conn, request)
	if err != nil {
		return "", err
	}
	p := answer.Topics[0].Partitions[0]
	return string(p.RecordBatches), kafkaError(p.ErrorCode, nil)
}

// firstGeneration is that of a new group.
const firstGeneration = 1

// join makes the only member of the cell's group, and keeps its ID.
func (k kafkaConn) join() (string, error) {
	const longSession = 30 * 60 * 1000 // the member sends no heartbeats
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{k.name}}
	answer, err := k.Join(&kmsg.JoinGroupRequest{
		Group: k.name, SessionTimeoutMillis: longSession, RebalanceTimeoutMillis: longSession, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	if err != nil {
		return "", err
	}
	k.handle = answer.MemberID
	return "", kafkaError(answer.ErrorCode, nil)
}

// joinAsConsumer is join for the consumer protocol.
func (k kafkaConn) joinAsConsumer() (string, error) {
	answer, err := kafkatest.Do[*kmsg.ConsumerGroupHeartbeatResponse](k.Conn, &kmsg.ConsumerGroupHeartbeatRequest{
		Group: k.name, MemberID: k.name, SubscribedTopicNames: []string{k.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	if err != nil {
		return "", err
	}
	return "", kafkaError(answer.ErrorCode, answer.ErrorMessage)
}

// joined gives the group a member with its assignment.
func joined(c *cell) {
	plain(c)
	c.must(c.overKafka(c.coordinator, root, func(k kafkaConn) (string, error) {
		if _, err := k.join(); err != nil {
			return "", err
		}
		answer, err := kafkatest.Do[*kmsg.SyncGroupResponse](k.Conn, &kmsg.SyncGroupRequest{Group: k.name, Generation: firstGeneration, MemberID: k.handle})
		if err != nil {
			return "", err
		}
		return "", kafkaError(answer.ErrorCode, nil)
	}))
}

func (k kafkaConn) commitAs(member string, generation int32) (string, error) {
	answer, err := kafkatest.Do[*kmsg.OffsetCommitResponse](k.Conn, &kmsg.OffsetCommitRequest{
		Group: k.name, MemberID: member, Generation: generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: k.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: k.partition, Offset: 1}}}},
	})
	if err != nil {
		return "", err
	}
	return "", kafkaError(answer.Topics[0].Partitions[0].ErrorCode, nil)
}

func (k kafkaConn) deleteOffsets() (string, error) {
	answer, err := kafkatest.Do[*kmsg.OffsetDeleteResponse](k.Conn, &kmsg.OffsetDeleteRequest{
		Group: k.name, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: k.name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: k.partition}}}},
	})
	if err != nil {
		return "", err
	}
	if answer.ErrorCode != 0 {
		return "", kafkaError(answer.ErrorCode, nil)
	}
	return "", kafkaError(answer.Topics[0].Partitions[0].ErrorCode, nil)
}

func (k kafkaConn) deleteRecords() (string, error) {
	answer, err := kafkatest.Do[*kmsg.DeleteRecordsResponse](k.Conn, &kmsg.DeleteRecordsRequest{
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: k.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: k.partition, Offset: 1}}}},
	})
	if err != nil {
		return "", err
	}
	return "", kafkaError(answer.Topics[0].Partitions[0].ErrorCode, nil)
}

func hasOffset(c *cell) bool {
	var group manage.Group
	c.set("GET", "/groups/{group}", nil, &group)
	return slices.ContainsFunc(group.Queues, func(q manage.Progress) bool { return q.Shard == shard && q.Offset == 1 })
}

// kafkaWay goes to the node that serves the request: the coordinator if it names the group, otherwise the leader of the partition.
func kafkaWay(key kmsg.Key, traits trait, needs right, prepare func(*cell), act func(kafkaConn) (string, error)) *way {
	return &way{entry: kafkaEntry(key), traits: traits | overKafka, needs: needs, prepare: prepare, act: func(c *cell) (string, error) {
		if traits&namesGroup != 0 {
			return c.overKafka(c.coordinator, c.as, act)
		}
		return c.overKafka(c.kafkaLeader, c.as, act)
	}}
}

func kafkaWays() []*way {
	const consumer, outside = settles | namesGroup | byKafkaConsumer, -1
	return []*way{
		kafkaWay(kmsg.Produce, stores, publish, nothing, func(k kafkaConn) (string, error) { return k.produce(0) }),
		kafkaWay(kmsg.Produce, stores, publish, nothing, func(k kafkaConn) (string, error) { return k.produce(1) }).with("of an idempotent producer", nil),
		{entry: kafkaEntry(kmsg.Produce), variant: "in a transaction", traits: stores | overKafka, needs: publish, prepare: nothing, act: produceAndCommit},
		{entry: kafkaEntry(kmsg.EndTxn), traits: settles | overKafka, needs: publish, prepare: openedByUser, act: (*cell).commitTransaction, effect: isStored},
		kafkaWay(kmsg.TxnOffsetCommit, consumer, subscribe, plain, kafkaConn.commitInTransaction).with("", hasOffset),
		kafkaWay(kmsg.Fetch, delivers|waits|byKafkaConsumer, subscribe, plain, kafkaConn.fetch),
		kafkaWay(kmsg.JoinGroup, delivers|namesGroup|byKafkaConsumer, subscribe, plain, kafkaConn.join).with("", succeeded),
		kafkaWay(kmsg.ConsumerGroupHeartbeat, delivers|namesGroup|byKafkaConsumer, subscribe, plain, kafkaConn.joinAsConsumer).with("", succeeded),
		kafkaWay(kmsg.OffsetCommit, consumer, subscribe, joined, func(k kafkaConn) (string, error) { return k.commitAs(k.handle, firstGeneration) }).
			with("by a member", hasOffset),
		kafkaWay(kmsg.OffsetCommit, consumer, subscribe, plain, func(k kafkaConn) (string, error) { return k.commitAs("", outside) }).
			with("from outside the group", hasOffset),
		kafkaWay(kmsg.OffsetDelete, moves|namesGroup, inspectAndUpdate, consumed, kafkaConn.deleteOffsets).with("", func(c *cell) bool { return !hasOffset(c) }),
		kafkaWay(kmsg.DeleteRecords, moves, remove, plain, kafkaConn.deleteRecords).with("", func(c *cell) bool { return !isStored(c) }),
	}
}
