package entry

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// FormatProducers is the data format that numbered batches need.
const FormatProducers = 14

// FormatProducerParts is the data format that a numbered batch needs if it takes several entries.
const FormatProducerParts = 19

// OffsetBytes is the size of [ProducerBatch.Offset], with which the command ends. The log's tail writes it in place.
const OffsetBytes = 8

// ProducerBatch records the sequence numbers of the entry's messages from an idempotent producer. In the further entries of a batch, First
// stays the same and Count includes the earlier entries.
type ProducerBatch struct {
	Topic        string
	TopicID      uint64
	Queue        int32
	Producer     int64
	Epoch        int32
	First, Count int32               // the sequence number of the first message, and the number of messages
	Offset       message.QueueOffset // of the first message; -1 if the topic has taken it for a duplicate
}

// Kind implements Command.
func (*ProducerBatch) Kind() Kind { return KindProducerBatch }

// AppendBody implements Command.
func (c *ProducerBatch) AppendBody(dst []byte) []byte {
	dst = appendString(dst, 1, c.Topic)
	for i, v := range [...]int64{int64(c.TopicID), int64(c.Queue), c.Producer, int64(c.Epoch), int64(c.First), int64(c.Count)} {
		dst = appendInt(dst, protowire.Number(2+i), v)
	}
	return appendOffsetSlot(dst, 8, c.Offset)
}

// ParseBody implements Command.
func (c *ProducerBatch) ParseBody(b []byte) error {
	*c = ProducerBatch{}
	return parse(b, func(n protowire.Number, f field) (err error) {
		switch n {
		case 1:
			c.Topic = f.str()
		case 2:
			c.TopicID = f.num
		case 3:
			c.Queue = f.int32()
		case 4:
			c.Producer = f.int()
		case 5:
			c.Epoch = f.int32()
		case 6:
			c.First = f.int32()
		case 7:
			c.Count = f.int32()
		case 8:
			c.Offset, err = f.offsetSlot()
		}
		return err
	})
}
