package salvaging

import (
	"cmp"
	"encoding/binary"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Message is a record of the former cluster.
type Message struct {
	Entry     takeover.Entry
	Number    int  // in that entry
	Committed bool // it is a half message, and the former cluster has committed it
	Record    message.Record
}

// headerBytes precede each record in a request: term u64, index u64, number u32, committed u8.
const headerBytes = 21

// Append encodes the message for [Service.Store].
func (m *Message) Append(dst []byte) []byte {
	be := binary.BigEndian
	dst = append(be.AppendUint32(be.AppendUint64(be.AppendUint64(dst, m.Entry.Term), m.Entry.Index), uint32(m.Number)), 0)
	if m.Committed {
		dst[len(dst)-1] = 1
	}
	return message.AppendRecord(dst, &m.Record)
}

// parse reads the first message of a request, and returns the rest.
func (m *Message) parse(b []byte) (rest []byte, err error) {
	if len(b) < headerBytes {
		return nil, refusal.New(refusal.MessageIllegal, "the request ends within the header of a message")
	}
	be := binary.BigEndian
	m.Entry, m.Number, m.Committed = takeover.Entry{Term: be.Uint64(b), Index: be.Uint64(b[8:])}, int(be.Uint32(b[16:])), b[20] == 1
	n, err := m.Record.Parse(b[headerBytes:])
	if err == nil {
		err = m.Record.CheckBody()
	}
	if err != nil {
		return nil, refusal.New(refusal.MessageIllegal, "message %d of entry %d cannot be read: %v", m.Number, m.Entry.Index, err)
	}
	return b[headerBytes+n:], nil
}

// After says whether the message follows those that are salvaged.
func (m *Message) After(s takeover.Salvaged) bool {
	return cmp.Or(m.Entry.Compare(s.Entry), cmp.Compare(m.Number, s.Record)) > 0
}

// IsHalf says whether the record waited for its producer's decision.
func (m *Message) IsHalf() bool { return string(m.Record.Topic) == message.TopicHalf }

// IsDelayed says whether the record waited for its time.
func (m *Message) IsDelayed() bool {
	return string(m.Record.Topic) == message.TopicTimer || string(m.Record.Topic) == message.TopicSchedule
}

// Property is "" if the record has none of the name.
func (m *Message) Property(name string) string {
	value, _ := message.Property(m.Record.Properties, name)
	return string(value)
}

// Destination is where consumers get the message.
func (m *Message) Destination() (topic string, queue int32) {
	if !m.IsHalf() && !m.IsDelayed() {
		return string(m.Record.Topic), m.Record.QueueID
	}
	id, _ := strconv.ParseInt(m.Property(message.PropertyRealQueueID), 10, 32)
	return m.Property(message.PropertyRealTopic), int32(id)
}

// request is the send that stores the message anew. A delayed one keeps its due time.
func (m *Message) request() *sending.Request {
	topic, queue := m.Destination()
	r := sending.Copy(&m.Record, []byte(topic), queue)
	r.Properties = sending.Confine(m.Record.Properties, topic)
	switch {
	case m.IsHalf():
		r.Resumed = !m.Committed
		r.Properties = message.AppendWithout(nil, r.Properties, message.PropertyRealTopic, message.PropertyRealQueueID, txn.PropertySender)
	case m.IsDelayed():
		r.Properties = message.AppendWithout(nil, r.Properties, message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyTimerOutMs,
			message.PropertyDelayLevel, message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs)
		r.Properties = message.AppendPropertyAt(r.Properties, 0, message.PropertyTimerDeliverMs, m.Property(message.PropertyTimerOutMs))
	default:
		r.Arrived = message.IsRetryTopic(topic) || message.IsDLQTopic(topic) // these keep the delay that they once had
	}
	return r
}
