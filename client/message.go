package client

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/pop"
	"github.com/metaqio/metaq/message"
)

// Message is a message to be sent. It is the caller's again, with its body, keys and properties, when the call that sends it has returned.
type Message struct {
	Topic string
	Body  []byte
	// Tag is a name by which subscribers choose: "paid || cancelled".
	Tag string
	// Keys are what the message is found by later, such as order numbers. A key has no blank.
	Keys []string
	// OrderKey keeps messages in order: those with the same one go to the same queue.
	OrderKey string
	// Properties are the application's own; SQL filters see them.
	Properties map[string]string
	// Delay, if more than 0, is how long the message is invisible, to the millisecond. Servers before RocketMQ 5 know levels only.
	Delay time.Duration
	// DeliverAt, if set, is when the message becomes visible.
	DeliverAt time.Time
	// DelayLevel, if more than 0, is a delay of the server's list: 1 is a second, 3 ten seconds, 5 a minute, 18 two hours by default.
	DelayLevel int
	// Flag is a number that is carried along, for those who need it.
	Flag int32
	// ID, if set, is the message's unique id; otherwise the client makes one for each send. Who sends a message again with the same ID has it
	// stored once by topics that are told to (attribute dedup of our servers). It has no blank; message.NewUniqueKey makes one.
	ID string
}

// own are the properties that have a field of Message, or that only we may set.
var own = map[string]string{
	message.PropertyTags: "Tag", message.PropertyKeys: "Keys", message.PropertyShardingKey: "OrderKey", message.PropertyDelayLevel: "DelayLevel",
	message.PropertyTimerDelayMs: "Delay", message.PropertyTimerDelaySec: "Delay", message.PropertyTimerDeliverMs: "DeliverAt",
	message.PropertyUniqueKey: "ID", message.PropertyHalf: "", message.PropertyProducerGroup: "", message.PropertyWait: "",
}

// Check tells what is wrong with m, as a send would. What servers allow, such as the size of a body, only they know.
func (m *Message) Check() error {
	if m == nil {
		return invalid("the message is nil")
	}
	if err := message.ValidTopic(m.Topic); err != nil {
		return invalid("Message.Topic: %w", err)
	}
	if message.SendForbidden(m.Topic) {
		return invalid("Message.Topic: %s is a topic that only servers write to", m.Topic)
	}
	return m.checkContent()
}

// checkContent is Check without the topic.
func (m *Message) checkContent() error {
	if m.Tag != "" && (strings.ContainsAny(m.Tag, "|\x01\x02") || !utf8.ValidString(m.Tag)) {
		return invalid("Message.Tag: %q is not UTF-8, or has one of the characters that separate tags", m.Tag)
	}
	for _, k := range m.Keys {
		if k == "" || strings.ContainsAny(k, " \x01\x02") {
			return invalid("Message.Keys: %q is empty or has a blank, which separates keys", k)
		}
	}
	if m.ID != "" && strings.ContainsAny(m.ID, " \x01\x02") {
		return invalid("Message.ID: %q has a blank or a control character that separates properties", m.ID)
	}
	if m.OrderKey != "" && strings.ContainsAny(m.OrderKey, "\x01\x02") {
		return invalid("Message.OrderKey: %q has a control character that separates properties", m.OrderKey)
	}
	if len(m.Properties) > 0 {
		if err := m.checkProperties(); err != nil {
			return err
		}
	}
	if m.delayed() {
		return m.checkDelay()
	}
	return nil
}

func (m *Message) checkProperties() error {
	for name, value := range m.Properties {
		if field, reserved := own[name]; reserved {
			if field == "" {
				return invalid("Message.Properties: %s is set by the client", name)
			}
			return invalid("Message.Properties: %s is set by the field %s", name, field)
		}
		if !message.ValidProperty(name, value) {
			return invalid("Message.Properties: %q=%q is empty or has a control character that separates properties", name, value)
		}
	}
	return nil
}

func (m *Message) checkDelay() error {
	ways := 0
	for _, set := range [...]bool{m.Delay != 0, !m.DeliverAt.IsZero(), m.DelayLevel != 0} {
		if set {
			ways++
		}
	}
	switch {
	case ways > 1:
		return invalid("Message: only one of Delay, DeliverAt and DelayLevel may be set")
	case m.Delay < 0:
		return invalid("Message.Delay: %v is less than 0", m.Delay)
	case m.DelayLevel < 0:
		return invalid("Message.DelayLevel: %d is less than 0", m.DelayLevel)
	}
	return nil
}

func (m *Message) delayed() bool { return m.Delay != 0 || m.DelayLevel != 0 || !m.DeliverAt.IsZero() }

// appendProperties appends the properties string of m, except its unique id.
func (m *Message) appendProperties(dst []byte) []byte {
	if m.Tag != "" {
		dst = message.AppendProperty(dst, message.PropertyTags, m.Tag)
	}
	if len(m.Keys) > 0 {
		dst = message.AppendProperty(dst, message.PropertyKeys, strings.Join(m.Keys, " "))
	}
	if m.OrderKey != "" {
		dst = message.AppendProperty(dst, message.PropertyShardingKey, m.OrderKey)
	}
	if len(m.Properties) > 0 { // ranging over none takes time
		for name, value := range m.Properties {
			dst = message.AppendProperty(dst, name, value)
		}
	}
	switch {
	case m.Delay > 0:
		dst = message.AppendProperty(dst, message.PropertyTimerDelayMs, strconv.FormatInt(max(m.Delay.Milliseconds(), 1), 10))
	case !m.DeliverAt.IsZero():
		dst = message.AppendProperty(dst, message.PropertyTimerDeliverMs, strconv.FormatInt(m.DeliverAt.UnixMilli(), 10))
	case m.DelayLevel > 0:
		dst = message.AppendProperty(dst, message.PropertyDelayLevel, strconv.Itoa(m.DelayLevel))
	}
	return dst
}

// Queue is one queue of a topic.
type Queue struct {
	Topic  string
	Broker string
	ID     int
}

// String is topic/broker/id.
func (q Queue) String() string { return group.Name(q).String() }

// Sent tells where a message is.
type Sent struct {
	ID       string // the message's unique id, the same at its consumers
	OffsetID string // where it is stored, for tools
	Queue    Queue
	Offset   int64 // in the queue; of a delayed message, where it waits
	// Handle takes a delayed message back, see [Producer.Recall]. Servers before RocketMQ 5.4 give none.
	Handle string
	// Unsafe says that the message is stored, but that the server did not get it to its disk or its replicas in time.
	Unsafe bool
	// Spooled says that the topic is available and the node reaches no leader: the message waits on that node's disk, with the Offset -1.
	Spooled bool
}

// Delivery is a message that was received. Its bytes may be kept, except with [ReuseMemory], and must not be changed.
type Delivery struct {
	Queue
	Body   []byte
	Offset int64 // in its queue
	// Attempt is 1 for the first delivery, and one more for each retry. Who reads dead letters counts from 1 again.
	Attempt int
	// Flag is the producer's number.
	Flag int32

	props    []byte
	sysFlag  int32
	retried  int32 // as the stored record says
	position int64 // in the broker's log
	born     int64 // ms
	stored   int64
	raw      []byte     // what is stored in place of Body, if that was compressed or kept apart, once it is open
	lease    *pop.Lease // of a Receiver
}

// String names the message and its place, for logs. Of the body it gives only the size.
func (d Delivery) String() string {
	text := fmt.Sprintf("message %s at %v, offset %d, attempt %d", d.ID(), d.Queue, d.Offset, d.Attempt)
	if tag := d.Tag(); tag != "" {
		text += fmt.Sprintf(", tag %q", tag)
	}
	if keys := d.Keys(); len(keys) > 0 {
		text += fmt.Sprintf(", keys %q", keys)
	}
	return fmt.Sprintf("%s, %d bytes", text, len(d.Body))
}

// Property gives a property, or "".
func (d *Delivery) Property(name string) string {
	v, _ := message.Property(d.props, name)
	return string(v)
}

// Properties walks all properties, those of the servers too.
func (d *Delivery) Properties() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for k, v := range message.Properties(d.props) {
			if !yield(string(k), string(v)) {
				return
			}
		}
	}
}

// ID is the message's unique id, the same for all attempts.
func (d *Delivery) ID() string { return d.Property(message.PropertyUniqueKey) }

// Tag is the message's tag.
func (d *Delivery) Tag() string { return d.Property(message.PropertyTags) }

// Keys are what the message is found by.
func (d *Delivery) Keys() []string { return strings.Fields(d.Property(message.PropertyKeys)) }

// OrderKey is the key of [Message.OrderKey].
func (d *Delivery) OrderKey() string { return d.Property(message.PropertyShardingKey) }

// LastAttempt says that a failure now makes the message a dead letter. Only our servers tell.
func (d *Delivery) LastAttempt() bool { return d.Property(message.PropertyLastAttempt) == "true" }

// Born is when the producer sent the message, by its clock.
func (d *Delivery) Born() time.Time { return time.UnixMilli(d.born) }

// Stored is when the server stored it.
func (d *Delivery) Stored() time.Time { return time.UnixMilli(d.stored) }
