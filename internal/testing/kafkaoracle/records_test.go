package kafkaoracle

import (
	"bytes"
	"compress/gzip"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// The timestamps of records lie in a span of some milliseconds, in any order.
const firstTimestamp, timestamps = 1_700_000_000_000, 40

// producer is the sequence's idempotent producer.
type producer struct {
	id   int64 // 0: it has none yet
	next map[string]int32
	last *kmsg.ProduceRequest
}

func initProducerID(*player) kmsg.Request {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.TransactionTimeoutMillis = 60_000
	return r
}

func (s *player) record() kmsg.Record {
	r := kmsg.Record{
		TimestampDelta64: s.Int64N(timestamps / 2),
		Key:              pick(s, []byte("k"), []byte("a key"), []byte("l"), []byte{0, 255}, []byte{}, nil),
		Value:            pick(s, fmt.Append(nil, s.IntN(1000)), fmt.Append(nil, s.IntN(1000)), []byte{}, nil),
	}
	for range pick(s, 0, 0, 1, 3) {
		r.Headers = append(r.Headers, kmsg.Header{Key: pick(s, "h", "trace", "TAGS", "DELAY", ""), Value: pick(s, []byte("v"), []byte{1, 2}, []byte{}, nil)})
	}
	return r
}

func gzipped(plain []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write(plain)
	w.Close()
	return packed.Bytes()
}

func (s *player) batch(partition string) []byte {
	b := kafkatest.Batch{Time: firstTimestamp + s.Int64N(timestamps/2)}
	for range mostly(s, pick(s, 1, 2, 5), 0) {
		b.Records = append(b.Records, s.record())
	}
	if s.oneIn(4) {
		b.Attributes, b.Pack = 1, gzipped
	}
	if p := &s.producer; p.id != 0 && !s.oneIn(4) {
		b.Producer, b.Sequence = p.id, p.next[partition]+mostly[int32](s, 0, 9)
		p.next[partition] += int32(len(b.Records))
	}
	raw := b.Bytes()
	switch s.IntN(40) {
	case 0:
		raw[17]++ // the checksum
	case 1:
		return raw[:len(raw)-1]
	case 2:
		return []byte{} // Kafka never answers null
	case 3:
		return append(raw, raw...)
	}
	return raw
}

func produce(s *player) kmsg.Request {
	if last := s.producer.last; last != nil && s.oneIn(8) {
		return last
	}
	r := kmsg.NewPtrProduceRequest()
	r.Acks, r.TimeoutMillis = mostly(s, pick[int16](s, -1, 1), 2), timeout
	t := add(&r.Topics)
	t.Topic = s.topic()
	t.TopicID = s.topicID(t.Topic)
	p := add(&t.Partitions)
	p.Partition = s.partition()
	p.Records = s.batch(fmt.Sprint(t.Topic, p.Partition))
	s.producer.last = r
	return r
}

func fetch(s *player) kmsg.Request {
	r := kmsg.NewPtrFetchRequest()
	r.MaxBytes, r.IsolationLevel = 1<<20, pick[int8](s, 0, 1)
	s.fetched = mostly(s, pick[int64](s, 0, 0, 0, 1, 2, 4), 100, -1)
	t := add(&r.Topics)
	t.Topic = s.topic()
	t.TopicID = s.topicID(t.Topic)
	p := add(&t.Partitions)
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.partition(), s.fetched, 1<<20
	return r
}

func listOffsets(s *player) kmsg.Request {
	r := kmsg.NewPtrListOffsetsRequest()
	r.ReplicaID, r.IsolationLevel, r.TimeoutMillis = -1, pick[int8](s, 0, 1), timeout
	t := add(&r.Topics)
	t.Topic = s.topic()
	for range mostly(s, 1, 2) {
		p := add(&t.Partitions)
		p.Partition, p.Timestamp = s.partition(), firstTimestamp+s.Int64N(timestamps)
		if s.oneIn(2) {
			p.Timestamp = mostly(s, pick[int64](s, -1, -2, -3, 0), -4, -5, -6, -7)
		}
	}
	return r
}

func deleteRecords(s *player) kmsg.Request {
	r := kmsg.NewPtrDeleteRecordsRequest()
	r.TimeoutMillis = timeout
	t := add(&r.Topics)
	t.Topic = s.topic()
	p := add(&t.Partitions)
	p.Partition, p.Offset = s.partition(), mostly(s, pick[int64](s, 0, 1, 2, 3), -1, -2, 100)
	return r
}
