package kafkatest

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Producer makes the requests of a transactional producer, and repeats none. A refusal is returned as an error of package kerr.
type Producer struct {
	TransactionalID string
	Timeout         time.Duration // default: an hour
	KeepsEpoch      bool          // it uses the versions from before KIP-890

	ID    int64
	Epoch int16

	sequences map[partition]int32
}

type partition struct {
	topic string
	index int32
}

const transactionalFlag = 0x10

// Init gets a new epoch, which fences all other producers of the transactional ID.
func (p *Producer) Init(c *Conn) error { return p.init(c, -1, -1) }

// Resume is Init for the producer that has had the ID last.
func (p *Producer) Resume(c *Conn) error { return p.init(c, p.ID, p.Epoch) }

func (p *Producer) init(c *Conn, id int64, epoch int16) error {
	answer, err := Do[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{
		TransactionalID: &p.TransactionalID, TransactionTimeoutMillis: int32(cmp.Or(p.Timeout, time.Hour).Milliseconds()), ProducerID: id, ProducerEpoch: epoch,
	})
	if err == nil && answer.ErrorCode == 0 {
		p.ID, p.Epoch, p.sequences = answer.ProducerID, answer.ProducerEpoch, nil
	}
	return errorOf(err, func() int16 { return answer.ErrorCode })
}

func errorOf(err error, code func() int16) error {
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(code())
}

// AddPartition adds a partition to the transaction, as a producer that keeps its epoch has to.
func (p *Producer) AddPartition(c *Conn, topic string, index int32) error {
	answer, err := Do[*kmsg.AddPartitionsToTxnResponse](c, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: p.TransactionalID, ProducerID: p.ID, ProducerEpoch: p.Epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{index}}},
	})
	return errorOf(err, func() int16 { return answer.Topics[0].Partitions[0].ErrorCode })
}

// AddGroup is AddPartition for the offsets of a group.
func (p *Producer) AddGroup(c *Conn, group string) error {
	answer, err := Do[*kmsg.AddOffsetsToTxnResponse](c, &kmsg.AddOffsetsToTxnRequest{
		TransactionalID: p.TransactionalID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: group,
	})
	return errorOf(err, func() int16 { return answer.ErrorCode })
}

// ProduceRequest numbers a batch as the producer's next one in a partition.
func (p *Producer) ProduceRequest(topic string, index int32, b Batch) *kmsg.ProduceRequest {
	if p.sequences == nil {
		p.sequences = map[partition]int32{}
	}
	at := partition{topic, index}
	b.Producer, b.Epoch, b.Sequence, b.Attributes = p.ID, p.Epoch, p.sequences[at], b.Attributes|transactionalFlag
	p.sequences[at] += int32(len(b.Records))
	r := Produce(topic, index, b.Bytes())
	r.TransactionID = &p.TransactionalID
	if p.KeepsEpoch {
		r.Version = 11
	}
	return r
}

// Store sends a request for one partition, and returns the offset of its batch.
func Store(c *Conn, r *kmsg.ProduceRequest) (offset int64, _ error) {
	answer, err := Do[*kmsg.ProduceResponse](c, r)
	if err != nil {
		return 0, err
	}
	stored := answer.Topics[0].Partitions[0]
	if stored.ErrorCode != 0 {
		return 0, fmt.Errorf("%w %s", kerr.ErrorForCode(stored.ErrorCode), Text(stored.ErrorMessage))
	}
	return stored.BaseOffset, nil
}

// Send stores records with some values in the transaction.
func (p *Producer) Send(c *Conn, topic string, index int32, values ...string) error {
	b := Values(values...)
	b.Time = time.Now().UnixMilli()
	_, err := Store(c, p.ProduceRequest(topic, index, b))
	if err != nil {
		p.sequences[partition{topic, index}] -= int32(len(values))
	}
	return err
}

// OffsetRequest commits an offset in the transaction, from outside the group.
func (p *Producer) OffsetRequest(group, topic string, index int32, offset int64) *kmsg.TxnOffsetCommitRequest {
	r := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: p.TransactionalID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: index, Offset: offset, LeaderEpoch: -1}}}},
	}
	if p.KeepsEpoch {
		r.Version = 4
	}
	return r
}

// CommitOffset sends a request for one partition.
func CommitOffset(c *Conn, r *kmsg.TxnOffsetCommitRequest) error {
	answer, err := Do[*kmsg.TxnOffsetCommitResponse](c, r)
	return errorOf(err, func() int16 { return answer.Topics[0].Partitions[0].ErrorCode })
}

// EndRequest commits or aborts the transaction.
func (p *Producer) EndRequest(commit bool) *kmsg.EndTxnRequest {
	r := &kmsg.EndTxnRequest{TransactionalID: p.TransactionalID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: commit}
	if p.KeepsEpoch {
		r.Version = 4
	}
	return r
}

// End commits or aborts the transaction, and goes on with the epoch of the response.
func (p *Producer) End(c *Conn, commit bool) error {
	answer, err := Do[*kmsg.EndTxnResponse](c, p.EndRequest(commit))
	if err == nil && answer.ErrorCode == 0 && !p.KeepsEpoch {
		p.ID, p.Epoch, p.sequences = answer.ProducerID, answer.ProducerEpoch, nil
	}
	return errorOf(err, func() int16 { return answer.ErrorCode })
}
