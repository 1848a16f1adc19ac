package kafkatest

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Batch is a record batch that kmsg encodes, independently of the server's code.
type Batch struct {
	Records []kmsg.Record // their lengths and offsets are filled in
	Time    int64         // ms; each record adds its TimestampDelta64

	Producer   int64 // 0: none
	Epoch      int16
	Sequence   int32
	Attributes int16
	Pack       func([]byte) []byte // compresses the records as Attributes say; may be nil
}

// Values makes a batch of records without keys.
func Values(values ...string) Batch {
	var b Batch
	for _, v := range values {
		b.Records = append(b.Records, kmsg.Record{Value: []byte(v)})
	}
	return b
}

// Bytes encodes the batch.
func (b Batch) Bytes() []byte {
	head := kmsg.RecordBatch{
		Magic: 2, Attributes: b.Attributes, FirstTimestamp: b.Time, MaxTimestamp: b.Time, NumRecords: int32(len(b.Records)), LastOffsetDelta: int32(len(b.Records) - 1),
		ProducerID: b.Producer, ProducerEpoch: b.Epoch, FirstSequence: b.Sequence,
	}
	if b.Producer == 0 {
		head.ProducerID, head.ProducerEpoch, head.FirstSequence = -1, -1, -1
	}
	for i, r := range b.Records {
		r.OffsetDelta, r.Length = int32(i), 0
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		head.Records = r.AppendTo(head.Records)
	}
	if b.Pack != nil {
		head.Records = b.Pack(head.Records)
	}
	return Seal(head.AppendTo(nil))
}

// Seal sets the length and the checksum of an encoded batch.
func Seal(raw []byte) []byte {
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], checksum(raw))
	return raw
}

func checksum(raw []byte) uint32 { return crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)) }

// Record is a fetched Kafka record.
type Record struct {
	Offset, Time int64
	Key, Value   []byte
	Headers      []kmsg.Header
}

// ControlFlag is the attribute of a batch that is a marker.
const ControlFlag = 0x20

// Parse decodes uncompressed batches, and leaves out markers. next is the offset at which a consumer goes on; -1 without a batch.
func Parse(raw []byte) (records []Record, next int64, _ error) {
	for next = -1; len(raw) > 0; {
		var head kmsg.RecordBatch
		if err := head.ReadFrom(raw); err != nil {
			return nil, 0, err
		}
		if checksum(raw[:12+head.Length]) != uint32(head.CRC) {
			return nil, 0, errors.New("the checksum of a batch is wrong")
		}
		raw, next = raw[12+head.Length:], head.FirstOffset+int64(head.LastOffsetDelta)+1
		if head.Attributes&ControlFlag != 0 {
			continue
		}
		for range head.NumRecords {
			var r kmsg.Record
			if err := r.ReadFrom(head.Records); err != nil {
				return nil, 0, err
			}
			head.Records = head.Records[len(binary.AppendVarint(nil, int64(r.Length)))+int(r.Length):]
			records = append(records, Record{head.FirstOffset + int64(r.OffsetDelta), head.FirstTimestamp + r.TimestampDelta64, r.Key, r.Value, r.Headers})
		}
	}
	return records, next, nil
}

// Produce makes a request for one partition, with acks=all.
func Produce(topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

// Fetch makes a request for one partition that does not wait.
func Fetch(topic string, partition int32, offset int64) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	r := kmsg.NewPtrFetchRequest()
	r.MinBytes, r.Topics = 1, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return r
}
