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
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

// Message is a message to be sent. The caller may reuse it, including its body, keys and properties, as soon as the sending call returns.
type Message struct {
	Topic string
	Body  []byte
	// Tag is a label that subscribers can filter by, with expressions such as "paid || cancelled".
	Tag string
	// Keys are business identifiers, such as order numbers, by which the message can be looked up later. A key must not contain spaces.
	Keys []string
	// OrderKey keeps messages in order: messages with the same OrderKey go to the same queue. Without one, the Keys choose the queue in a
	// compacted topic, and in one with a partitioner of Kafka.
	OrderKey string
	// Properties are application-defined attributes, which SQL filters can test.
	Properties map[string]string
	// Delay, if positive, postpones delivery, with millisecond precision. Servers before RocketMQ 5 support only DelayLevel.
	Delay time.Duration
	// DeliverAt, if set, is when the message becomes visible.
	DeliverAt time.Time
	// DelayLevel, if positive, selects a delay from the server's list of delay levels. By default, level 1 is one second, level 3 is ten
	// seconds, level 5 is one minute, and level 18 is two hours.
	DelayLevel int
	// Flag is an application-defined number that is passed to consumers unchanged.
	Flag int32
	// ID is the message's unique ID. If it is empty, the client generates one for each send. A MetaQ topic with the attribute dedup stores
	// a message only once if it is resent with the same ID. An ID must not contain spaces; message.NewUniqueKey generates one.
	ID string
}

// reservedProperties lists the properties that applications must not put into Message.Properties. Each value names the Message field to use
// instead, or is "" if only the client sets the property.
var reservedProperties = map[string]string{
	message.PropertyTags: "Tag", message.PropertyKeys: "Keys", message.PropertyShardingKey: "OrderKey", message.PropertyDelayLevel: "DelayLevel",
	message.PropertyTimerDelayMs: "Delay", message.PropertyTimerDelaySec: "Delay", message.PropertyTimerDeliverMs: "DeliverAt",
	message.PropertyUniqueKey: "ID", message.PropertyHalf: "", message.PropertyProducerGroup: "", message.PropertyWait: "",
}

// Check validates m as a send would. It does not check the servers' limits, such as the maximum body size.
func (m *Message) Check() error {
	if m == nil {
		return invalidErrorf("the message is nil")
	}
	if err := message.ValidTopic(m.Topic); err != nil {
		return invalidErrorf("Message.Topic: %w", err)
	}
	if message.SendForbidden(m.Topic) {
		return invalidErrorf("Message.Topic: %s is a topic that only servers write to", m.Topic)
	}
	return m.checkFieldsExceptTopic()
}

// checkFieldsExceptTopic validates all fields of m except Topic.
func (m *Message) checkFieldsExceptTopic() error {
	if m.Tag != "" && (strings.ContainsAny(m.Tag, "|\x01\x02") || !utf8.ValidString(m.Tag)) {
		return invalidErrorf("Message.Tag: %q is not UTF-8, or has one of the characters that separate tags", m.Tag)
	}
	for _, k := range m.Keys {
		if k == "" || strings.ContainsAny(k, " \x01\x02") {
			return invalidErrorf("Message.Keys: %q is empty or has a blank, which separates keys", k)
		}
	}
	if m.ID != "" && strings.ContainsAny(m.ID, " \x01\x02") {
		return invalidErrorf("Message.ID: %q has a blank or a control character that separates properties", m.ID)
	}
	if m.OrderKey != "" && strings.ContainsAny(m.OrderKey, "\x01\x02") {
		return invalidErrorf("Message.OrderKey: %q has a control character that separates properties", m.OrderKey)
	}
	if len(m.Properties) > 0 {
		if err := m.checkProperties(); err != nil {
			return err
		}
	}
	if m.isDelayed() {
		return m.checkDelay()
	}
	return nil
}

func (m *Message) checkProperties() error {
	for name, value := range m.Properties {
		if field, reserved := reservedProperties[name]; reserved {
			if field == "" {
				return invalidErrorf("Message.Properties: %s is set by the client", name)
			}
			return invalidErrorf("Message.Properties: %s is set by the field %s", name, field)
		}
		if !message.ValidProperty(name, value) {
			return invalidErrorf("Message.Properties: %q=%q is empty or has a control character that separates properties", name, value)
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
		return invalidErrorf("Message: only one of Delay, DeliverAt and DelayLevel may be set")
	case m.Delay < 0:
		return invalidErrorf("Message.Delay: %v is less than 0", m.Delay)
	case m.DelayLevel < 0:
		return invalidErrorf("Message.DelayLevel: %d is less than 0", m.DelayLevel)
	}
	return nil
}

func (m *Message) isDelayed() bool { return m.Delay != 0 || m.DelayLevel != 0 || !m.DeliverAt.IsZero() }

// appendProperties appends the encoded properties of m to dst, except the unique ID.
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
	if len(m.Properties) > 0 { // the test saves the cost of starting an iteration over an empty map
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

// String returns the queue as "topic/broker/id".
func (q Queue) String() string { return group.Name(q).String() }

// Sent is the result of a successful send. It says where the message is stored.
type Sent struct {
	ID       string // the message's unique ID, which consumers see too
	OffsetID string // encodes the broker's address and the message's position in the commit log, for lookups by tools
	Queue    Queue
	Offset   int64 // offset in the queue; for a delayed message, the offset in the server's internal delay queue
	// Handle identifies a delayed message for [Producer.Recall]. It is empty with servers before RocketMQ 5.4.
	Handle string
	// Unsafe means that the message is stored, but was not flushed to disk or replicated in time.
	Unsafe bool
	// Spooled means that the server could not reach a leader, and has buffered the message on its own disk to store it in the topic later.
	// Offset is then -1. This happens only in MetaQ topics that are configured as available, which accept sends without a leader.
	Spooled bool
}

// Delivery is a received message. Its byte slices must not be modified. They stay valid indefinitely, except with [ReuseMemory].
type Delivery struct {
	Queue
	Body   []byte
	Offset int64 // offset of the message in its queue
	// Attempt is 1 for the first delivery, and increases with each retry. For a consumer of dead letters it starts at 1 again.
	Attempt int
	// Flag is the [Message.Flag] that the producer set.
	Flag int32

	keyPatch packed.KeyPatch
	props    []byte // may be shared with other messages, and then needs keyPatch for the unique key
	sysFlag  int32
	retried  int32      // the retry count in the stored record
	position int64      // byte position of the record in the broker's log
	born     int64      // send time, in Unix milliseconds
	stored   int64      // store time, in Unix milliseconds
	raw      []byte     // Body as the broker stores it (compressed, or a reference); nil unless restoreBody replaced Body
	lease    *pop.Lease // set only for messages from a Receiver
}

// String describes the message and its location, for logs. It includes the size of the body, but not the content.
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

// Property returns the value of a property, or "" if it is not set.
func (d *Delivery) Property(name string) string {
	props := d.props
	if name == message.PropertyUniqueKey {
		var space [256]byte
		props = d.keyPatch.Apply(space[:0], props)
	}
	v, _ := message.Property(props, name)
	return string(v)
}

// Properties iterates over all properties, including those set by the servers.
func (d *Delivery) Properties() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for k, v := range message.Properties(d.keyPatch.Apply(nil, d.props)) {
			if !yield(string(k), string(v)) {
				return
			}
		}
	}
}

// ID returns the message's unique ID, which is the same for all attempts.
func (d *Delivery) ID() string { return d.Property(message.PropertyUniqueKey) }

// Tag returns the message's tag.
func (d *Delivery) Tag() string { return d.Property(message.PropertyTags) }

// Keys returns the [Message.Keys] that the producer set.
func (d *Delivery) Keys() []string { return strings.Fields(d.Property(message.PropertyKeys)) }

// OrderKey returns the [Message.OrderKey] that the producer set.
func (d *Delivery) OrderKey() string { return d.Property(message.PropertyShardingKey) }

// LastAttempt reports whether a failure of this attempt makes the message a dead letter. Only MetaQ provides this information.
func (d *Delivery) LastAttempt() bool { return d.Property(message.PropertyLastAttempt) == "true" }

// Born returns the time at which the producer sent the message, by the producer's clock.
func (d *Delivery) Born() time.Time { return time.UnixMilli(d.born) }

// Stored returns the time at which the server stored the message.
func (d *Delivery) Stored() time.Time { return time.UnixMilli(d.stored) }
