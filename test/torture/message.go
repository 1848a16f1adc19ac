package torture

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// numberBytes is the length of the text that a body repeats.
const numberBytes = 8

var tags = []string{"a", "b", "c"}

// message is what a producer wants to send. Its body has its number, so every copy can be identified.
type message struct {
	number, size int
	topic        *topic
	tag, key     string
	lite         string // the name of a lite topic
	delay        time.Duration
	padded       bool // it has a large property
	typed        bool // it has the properties of an AMQP publisher

	twin, original *message // one publication to a fan-out is a message in each queue; the twin has the body of its original

	batch    []*message // all or none of them are stored
	follows  *message   // the previous message with the key
	outputs  []*message // that were sent together with an acknowledgement of the message
	repeated bool       // the client may repeat a send by itself
	numbered bool       // the client repeats a send by itself, with a number by which the leader knows it
	synced   bool       // the answer waits for the disks, with either durability

	loopOutputs []*message // that Kafka's transactions have sent together with an offset behind the message

	due    time.Duration // no consumer may get the message earlier
	events []*event
	copies []place // that the latest audit has found
}

// newMessage records a message after shape has set its fields.
func (a *actor) newMessage(shape func(*message)) *message {
	m := &message{topic: a.topic, size: numberBytes << a.below(8), tag: pick(a.random, tags...), padded: a.choosePadding()}
	if shape != nil {
		shape(m)
	}
	a.locked(func() {
		if m.delay > 0 {
			m.due = a.now() + m.delay
		}
		m.number = len(a.messages)
		a.messages, m.topic.messages = append(a.messages, m), append(m.topic.messages, m)
	})
	return m
}

// newBatch returns two or more messages that are stored together.
func (a *actor) newBatch() []*message {
	batch := make([]*message, 2+a.below(3))
	for i := range batch {
		batch[i] = a.newMessage(nil)
	}
	a.locked(func() {
		for _, m := range batch {
			m.batch = batch
		}
	})
	return batch
}

func (m *message) id() string { return fmt.Sprintf("%032X", m.number) }

func (m *message) origin() *message { return cmp.Or(m.original, m) }

// isForwarded reports whether a message waits in a delayed exchange, from which a binding of the server copies it.
func (m *message) isForwarded() bool { return m.typed && m.delay > 0 }

func (m *message) body() []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%0*d ", numberBytes-1, m.origin().number), m.size/numberBytes)
}

// sequence names the messages that an ordered consumer gets in order.
func (m *message) sequence() string { return cmp.Or(m.key, m.lite) }

func (m *message) String() string {
	text := fmt.Sprintf("message %d of %s (tag %s", m.number, m.topic, m.tag)
	if m.sequence() != "" {
		text += ", key " + m.sequence()
	}
	if m.padded {
		text += ", padded"
	}
	if m.delay > 0 {
		text += fmt.Sprint(", delay ", m.delay)
	}
	return text + ")"
}

// identify returns the message with a body, or fails the run and returns nil. padding is the large property that came with the body.
func (a *actor) identify(body []byte, padding string) (m *message) {
	number, err := strconv.Atoi(string(body[:min(len(body), numberBytes-1)]))
	a.locked(func() {
		if err == nil && number >= 0 && number < len(a.messages) {
			if m = a.messages[number]; m.twin != nil && m.twin.topic == a.topic {
				m = m.twin
			}
		}
	})
	if m == nil || !bytes.Equal(body, m.body()) {
		a.fail("body", nil, "%s has got %d bytes that nobody has sent: %.40q", a.name, len(body), body)
		return nil
	}
	a.checkPadding(m, padding)
	return m
}

// find returns the message's events of a kind, of a group or of none. The caller holds the history's lock.
func (m *message) find(kind eventKind, g *group, outcomes ...outcome) (found timeline) {
	for _, e := range m.events {
		if e.kind == kind && e.group == g && (outcomes == nil || slices.Contains(outcomes, e.outcome)) {
			found = append(found, e)
		}
	}
	return found
}

func (m *message) wasDelivered() bool {
	return slices.ContainsFunc(m.events, func(e *event) bool { return e.kind == delivered })
}

func (m *message) wasSeen() bool { return m.wasDelivered() || m.places() != nil }

// firstSeen returns the time by which the message was at one of its places.
func (m *message) firstSeen(at place) time.Duration {
	first := forever
	for _, e := range m.events {
		if e.place == at {
			first = min(first, e.end)
		}
	}
	return first
}

// shard returns the one that has all copies of the message, or "" if that is not certain.
func (m *message) shard() string {
	places := m.places()
	if len(places) != 1 || len(m.find(sent, nil, succeeded, unknown)) != 1 {
		return ""
	}
	return places[0].shard
}

// places returns all places at which any client has seen the message.
func (m *message) places() (all []place) {
	for _, e := range m.events {
		if e.place.known() && !slices.Contains(all, e.place) {
			all = append(all, e.place)
		}
	}
	return all
}
