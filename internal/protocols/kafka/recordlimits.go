package kafka

import (
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// checkRecords applies the settings of a topic that limit the records of Kafka's producers. raw is the batch as it came.
func (c *call) checkRecords(t *topic, raw []byte, decoded *batch.Decoded) error {
	attributes := t.Any().Attributes
	err := c.checkTimestamps(attributes, decoded.BornTimes)
	if err == nil {
		err = checkDecompressed(attributes, raw, decoded.Members)
	}
	if err != nil {
		c.session.ReportRefusedSend(c.ctx, refusal.MessageIllegal, err.Error())
	}
	return err
}

// limitOf returns the value of an attribute, and whether the topic has that attribute.
func limitOf(attributes map[string]string, name string) (limit int64, set bool) {
	text, set := attributes[name]
	if !set {
		return 0, false
	}
	limit, err := strconv.ParseInt(text, 10, 64)
	return limit, err == nil
}

func (c *call) checkTimestamps(attributes map[string]string, times []int64) error {
	before, limitsPast := limitOf(attributes, kafkaconfig.AttributePrefix+kafkaconfig.TimestampBefore)
	after, limitsFuture := limitOf(attributes, kafkaconfig.AttributePrefix+kafkaconfig.TimestampAfter)
	if !limitsPast && !limitsFuture || attributes[entry.AttributeTimestampType] == entry.LogAppendTime {
		return nil
	}
	const noTimestamp, text = -1, "record %d has the timestamp %d, and the server's time is %d: %s is %d"
	now := c.server.catalog.Now()
	var refused *recordsError
	for i, at := range times {
		switch {
		case at == noTimestamp:
		case limitsPast && at < now-before:
			refused = refused.with(i, code.InvalidTimestamp, text, i, at, now, kafkaconfig.TimestampBefore, before)
		case limitsFuture && at > now && at-now > after:
			refused = refused.with(i, code.InvalidTimestamp, text, i, at, now, kafkaconfig.TimestampAfter, after)
		}
	}
	return refused.orNil()
}

func checkDecompressed(attributes map[string]string, raw, members []byte) error {
	const compressionAt, compressionMask = 22, 0x07 // the lower byte of the batch's attributes
	limit, set := limitOf(attributes, kafkaconfig.AttributePrefix+kafkaconfig.MaxDecompressed)
	if !set || raw[compressionAt]&compressionMask == 0 {
		return nil
	}
	var refused *recordsError
	reader := message.NewBatchReader(members)
	for _, value, _, ok := reader.Next(); ok; _, value, _, ok = reader.Next() {
		if int64(len(value)) > limit {
			refused = refused.with(reader.Len()-1, code.InvalidRecord, "a value has %d bytes, the limit is %d (%s)", len(value), limit, kafkaconfig.MaxDecompressed)
		}
	}
	return refused.orNil()
}

// recordsError is the refusal of a batch for some of its records. The error is that of the first.
type recordsError struct {
	error
	indexes []int32
}

func (r *recordsError) Unwrap() error { return r.error }

// with adds a record. r may be nil.
func (r *recordsError) with(index int, c code.Code, format string, args ...any) *recordsError {
	if r == nil {
		r = &recordsError{error: refuse(c, format, args...)}
	}
	r.indexes = append(r.indexes, int32(index))
	return r
}

func (r *recordsError) orNil() error {
	if r == nil {
		return nil
	}
	return r
}

// errorRecords names the records for which a batch is refused (KIP-467). Clients then tell the senders of the others that those were valid.
func errorRecords(err error) (records []kmsg.ProduceResponseTopicPartitionErrorRecord) {
	indexes := refusal.Of(err).Members
	if refused, ok := errors.AsType[*recordsError](err); ok {
		indexes = refused.indexes
	}
	for _, index := range indexes {
		extend(&records).RelativeOffset = index
	}
	return records
}
