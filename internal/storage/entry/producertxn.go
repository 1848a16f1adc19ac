package entry

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// FormatProducerTransactions is the data format that Kafka's transactions need.
const FormatProducerTransactions = 19

// ProducerTransaction describes one of Kafka's transactions to a shard.
type ProducerTransaction struct {
	Producer int64
	// Serial grows with each transaction of the producer. The epoch cannot serve for that, because older clients keep theirs.
	Serial  int64
	Epoch   int32
	ID      string // the transactional ID
	User    string
	Timeout int64 // ms
}

// TransactionBatch adds consecutive messages of its entry to a transaction. The first one opens the transaction in the shard.
type TransactionBatch struct {
	ProducerTransaction
	Topic  string
	Queue  int32
	Count  int32
	Offset message.QueueOffset // of the first message
}

// Kind implements Command.
func (*TransactionBatch) Kind() Kind { return KindTransactionBatch }

// AppendBody implements Command.
func (c *TransactionBatch) AppendBody(dst []byte) []byte {
	for i, v := range [...]int64{c.Producer, c.Serial, int64(c.Epoch), c.Timeout, int64(c.Queue), int64(c.Count)} {
		dst = appendInt(dst, protowire.Number(1+i), v)
	}
	dst = appendString(appendString(appendString(dst, 7, c.ID), 8, c.User), 9, c.Topic)
	return appendOffsetSlot(dst, 10, c.Offset)
}

// ParseBody implements Command.
func (c *TransactionBatch) ParseBody(b []byte) error {
	*c = TransactionBatch{}
	return parse(b, func(n protowire.Number, f field) (err error) {
		switch n {
		case 1:
			c.Producer = f.int()
		case 2:
			c.Serial = f.int()
		case 3:
			c.Epoch = f.int32()
		case 4:
			c.Timeout = f.int()
		case 5:
			c.Queue = f.int32()
		case 6:
			c.Count = f.int32()
		case 7:
			c.ID = f.str()
		case 8:
			c.User = f.str()
		case 9:
			c.Topic = f.str()
		case 10:
			c.Offset, err = f.offsetSlot()
		}
		return err
	})
}

// appendOffsetSlot appends an offset with [OffsetBytes], so that the log's tail can write it in place.
func appendOffsetSlot(dst []byte, n protowire.Number, offset message.QueueOffset) []byte {
	dst = protowire.AppendVarint(protowire.AppendTag(dst, n, protowire.BytesType), OffsetBytes)
	return binary.BigEndian.AppendUint64(dst, uint64(offset))
}

func (f field) offsetSlot() (message.QueueOffset, error) {
	if len(f.bytes) != OffsetBytes {
		return 0, fmt.Errorf("%w: an offset of %d bytes", ErrMalformed, len(f.bytes))
	}
	return message.QueueOffset(binary.BigEndian.Uint64(f.bytes)), nil
}

// EndProducerTransaction commits or aborts a transaction in a shard. Batches that follow it with that serial or an earlier one are aborted.
type EndProducerTransaction struct {
	Producer, Serial int64
	Commit           bool
}

// Kind implements Command.
func (*EndProducerTransaction) Kind() Kind { return KindEndProducerTransaction }

// AppendBody implements Command.
func (c *EndProducerTransaction) AppendBody(dst []byte) []byte {
	return appendBool(appendInt(appendInt(dst, 1, c.Producer), 2, c.Serial), 3, c.Commit)
}

// ParseBody implements Command.
func (c *EndProducerTransaction) ParseBody(b []byte) error {
	*c = EndProducerTransaction{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Producer = f.int()
		case 2:
			c.Serial = f.int()
		case 3:
			c.Commit = f.bool()
		}
	})
}
