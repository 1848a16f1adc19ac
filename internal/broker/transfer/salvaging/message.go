package salvaging

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Message is a record of the former cluster, or a command without one.
type Message struct {
	Entry     takeover.Entry
	Number    int  // in that entry
	Committed bool // it is a half message, and the former cluster has committed it
	Record    message.Record

	// Command is the entry's PrepareBranch, its EndBranch, or the PutRecord of its spool; else nil.
	Command   entry.Command
	Following int // with a Command: the messages behind this one in the entry
}

// A message in a request is: term u64, index u64, number u32, flags u8; with a command, following u32, its length u32 and the command; the record.
const headerBytes, commandHeaderBytes = 21, 8

// The flags.
const (
	isCommitted = 1 << iota
	hasCommand
	noRecord
)

// HasRecord is false for a command alone.
func (m *Message) HasRecord() bool { return len(m.Record.Topic) > 0 }

// Append encodes the message for [Service.Store].
func (m *Message) Append(dst []byte) []byte {
	be := binary.BigEndian
	dst = append(be.AppendUint32(be.AppendUint64(be.AppendUint64(dst, m.Entry.Term), m.Entry.Index), uint32(m.Number)), 0)
	flags := len(dst) - 1
	if m.Committed {
		dst[flags] |= isCommitted
	}
	if m.Command != nil {
		command := entry.Append(nil, m.Command)
		dst[flags] |= hasCommand
		dst = append(be.AppendUint32(be.AppendUint32(dst, uint32(m.Following)), uint32(len(command))), command...)
	}
	if !m.HasRecord() {
		dst[flags] |= noRecord
		return dst
	}
	return message.AppendRecord(dst, &m.Record)
}

// parse reads the first message of a request, and returns the rest.
func (m *Message) parse(b []byte) (rest []byte, err error) {
	if len(b) < headerBytes {
		return nil, refusal.New(refusal.MessageIllegal, "the request ends within the header of a message")
	}
	be, flags := binary.BigEndian, b[headerBytes-1]
	*m = Message{Entry: takeover.Entry{Term: be.Uint64(b), Index: be.Uint64(b[8:])}, Number: int(be.Uint32(b[16:])), Committed: flags&isCommitted != 0}
	rest = b[headerBytes:]
	if flags&hasCommand != 0 {
		rest, err = m.parseCommand(rest)
	}
	if err == nil && flags&noRecord == 0 {
		var n int
		if n, err = m.Record.Parse(rest); err == nil {
			rest, err = rest[n:], m.Record.CheckBody()
		}
	}
	if err != nil {
		return nil, refusal.New(refusal.MessageIllegal, "message %d of entry %d cannot be read: %v", m.Number, m.Entry.Index, err)
	}
	return rest, nil
}

func (m *Message) parseCommand(b []byte) (rest []byte, err error) {
	if len(b) < commandHeaderBytes || int64(binary.BigEndian.Uint32(b[4:])) > int64(len(b)-commandHeaderBytes) {
		return nil, errors.New("the request ends within its command")
	}
	end := commandHeaderBytes + int(binary.BigEndian.Uint32(b[4:]))
	commands := entry.NewReader(b[commandHeaderBytes:end])
	raw, ok := commands.Next()
	if !ok {
		return nil, cmp.Or(commands.Err(), errors.New("its command is empty"))
	}
	m.Following = int(binary.BigEndian.Uint32(b))
	m.Command, err = raw.Parse()
	return b[end:], err
}

// Origin returns the message's origin in the former log, as the progress of a salvage that ends with the message. The count and the time are
// not set.
func (m *Message) Origin() takeover.Salvaged {
	return takeover.Salvaged{Entry: m.Entry, Record: m.Number}
}

// After reports whether the message follows those that are salvaged.
func (m *Message) After(s takeover.Salvaged) bool { return m.Origin().After(s) }

// IsHalf reports whether the record waited for its producer's decision.
func (m *Message) IsHalf() bool { return string(m.Record.Topic) == message.TopicHalf }

// IsDelayed reports whether the record waited for its time.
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
