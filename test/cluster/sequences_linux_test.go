package cluster_test

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// The topic has one queue on each shard, so its second partition lies on stateShard.
const numberedTopic, statePartition = "numbered", 1

func (n *node) withKafka() *node {
	n.server.Args = append(n.server.Args, "--kafka-port=0")
	return n
}

func numberedBatch(epoch int16, sequence int32) []byte {
	b := kafkatest.Values("numbered")
	b.Producer, b.Epoch, b.Sequence = 7, epoch, sequence
	return b.Bytes()
}

// sequenceKind plays the state of an idempotent Kafka producer.
func sequenceKind() stateKind {
	return stateKind{
		topic: numberedTopic,
		plant: func(n *node) {
			eventually(n.t, func() error { return n.produceNumbered(numberedBatch(1, 0), code.None) })
			n.commit(numberedTopic)
		},
		// Behind a refused batch, neither a known nor an unknown producer of an old epoch stores anything.
		has: func(n *node) (known bool) {
			damaged := numberedBatch(0, 0)
			damaged[len(damaged)-1]++
			eventually(n.t, func() error {
				if known = n.produceNumbered(damaged, code.InvalidProducerEpoch, numberedBatch(0, 1)) == nil; known {
					return nil
				}
				if n.produceNumbered(damaged, code.UnknownTopicOrPartition) == nil { // its shard is removed
					return nil
				}
				return n.produceNumbered(damaged, code.OutOfOrderSequenceNumber, numberedBatch(0, 1))
			})
			return known
		},
		finish: func(*node) {},
	}
}

// produceNumbered sends batches over one connection to the partition's leader, or to the node if there is none. The last one has to get a code.
func (n *node) produceNumbered(first []byte, want code.Code, more ...[]byte) error {
	c, err := n.dialLeader(numberedTopic, statePartition)
	if err != nil {
		return err
	}
	defer c.Close()
	var got code.Code
	for _, batch := range append([][]byte{first}, more...) {
		answer, err := kafkatest.Do[*kmsg.ProduceResponse](c, kafkatest.Produce(numberedTopic, statePartition, batch))
		if err != nil {
			return err
		}
		got = code.Code(answer.Topics[0].Partitions[0].ErrorCode)
	}
	return errorUnless(got == want, fmt.Sprint("the batch got ", got))
}

// dialLeader connects to the leader of a partition, or to the node if there is none.
func (n *node) dialLeader(topic string, partition int) (*kafkatest.Conn, error) {
	ready, err := localcluster.ReadReady(n.server.ReadyFile())
	if err != nil {
		return nil, err
	}
	address, err := leaderOfPartition(ready.Addresses["kafka"], topic, partition)
	if err != nil {
		return nil, err
	}
	return kafkatest.Dial(address)
}

func leaderOfPartition(address, topic string, partition int) (string, error) {
	c, err := kafkatest.Dial(address)
	if err != nil {
		return "", err
	}
	defer c.Close()
	m, err := kafkatest.Do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	if err != nil || len(m.Topics[0].Partitions) <= partition {
		return address, err
	}
	if i := slices.IndexFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool {
		return b.NodeID == m.Topics[0].Partitions[partition].Leader
	}); i >= 0 {
		address = net.JoinHostPort(m.Brokers[i].Host, strconv.Itoa(int(m.Brokers[i].Port)))
	}
	return address, nil
}
