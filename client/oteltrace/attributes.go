package oteltrace

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	semconv "go.opentelemetry.io/otel/semconv/v1.44.0"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

// toValidUTF8 replaces invalid UTF-8 in s. One invalid string would make an exporter drop its whole batch of spans.
func toValidUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// messageAttributes returns the attributes that the producer span and the consumer span of a message share. born is the time of the send,
// from which a delay counts.
func (o *Observer) messageAttributes(operation attribute.KeyValue, m *client.Message, born time.Time) []attribute.KeyValue {
	all := append(make([]attribute.KeyValue, 0, 16),
		semconv.MessagingSystemRocketMQ, operation, semconv.MessagingOperationName(operation.Value.AsString()),
		semconv.MessagingRocketMQNamespace(o.namespace), semconv.MessagingDestinationName(m.Topic), semconv.MessagingMessageBodySize(len(m.Body)))
	if m.Tag != "" {
		all = append(all, semconv.MessagingRocketMQMessageTag(toValidUTF8(m.Tag)))
	}
	if len(m.Keys) > 0 {
		keys := make([]string, len(m.Keys))
		for i, key := range m.Keys {
			keys[i] = toValidUTF8(key)
		}
		all = append(all, semconv.MessagingRocketMQMessageKeys(keys...))
	}
	if m.OrderKey != "" {
		all = append(all, semconv.MessagingRocketMQMessageGroup(toValidUTF8(m.OrderKey)))
	}
	due := m.DeliverAt
	if m.Delay > 0 {
		due = born.Add(m.Delay)
	}
	switch {
	case !due.IsZero():
		return append(all, semconv.MessagingRocketMQMessageTypeDelay, semconv.MessagingRocketMQMessageDeliveryTimestampKey.Int64(due.UnixMilli()))
	case m.DelayLevel > 0:
		return append(all, semconv.MessagingRocketMQMessageTypeDelay, semconv.MessagingRocketMQMessageDelayTimeLevel(m.DelayLevel))
	case m.OrderKey != "":
		return append(all, semconv.MessagingRocketMQMessageTypeFifo)
	}
	return all // omit the message type attribute: an observer cannot tell normal from transactional messages
}

// originalMessage uses a delivery to reconstruct, as far as possible, the message that the producer sent.
func originalMessage(d *client.Delivery) client.Message {
	number := func(name string) (n int64) {
		if value := d.Property(name); value != "" {
			n, _ = strconv.ParseInt(value, 10, 64)
		}
		return n
	}
	m := client.Message{Topic: d.Topic, Body: d.Body, Tag: d.Tag(), Keys: d.Keys(), OrderKey: d.OrderKey()}
	if d.Attempt > 1 { // the delay properties of a redelivery describe the retry, not the original send
		return m
	}
	if seconds := number(message.PropertyTimerDelaySec); seconds > 0 {
		m.Delay = time.Duration(seconds) * time.Second
	} else if ms := number(message.PropertyTimerDelayMs); ms > 0 {
		m.Delay = time.Duration(ms) * time.Millisecond
	} else if at := number(message.PropertyTimerDeliverMs); at > 0 {
		m.DeliverAt = time.UnixMilli(at)
	}
	m.DelayLevel = int(number(message.PropertyDelayLevel))
	return m
}

// appendIDAndQueueAttributes appends span attributes for the message's ID, queue and broker, if known. The broker is needed because each
// broker numbers its queues from 0.
func appendIDAndQueueAttributes(all []attribute.KeyValue, id string, q client.Queue) []attribute.KeyValue {
	if id != "" {
		all = append(all, semconv.MessagingMessageID(toValidUTF8(id)))
	}
	if q.Broker != "" {
		all = append(all, semconv.MessagingDestinationPartitionID(strconv.Itoa(q.ID)), attribute.String("metaq.broker", q.Broker))
	}
	return all
}

// errorTypes maps sentinel errors to values of the span attribute error.type. The usual value, the Go type's name, would not distinguish
// these errors. The first match is used.
var errorTypes = []struct {
	err  error
	name string
}{
	{client.ErrUncertain, "uncertain"}, {client.ErrTooLarge, "too_large"},
	{client.ErrNoTopic, "no_topic"}, {client.ErrNoQueue, "no_queue"}, {client.ErrNoServer, "no_server"}, {client.ErrFull, "full"},
	{client.ErrInvalid, "invalid"}, {client.ErrExpired, "expired"}, {client.ErrClosed, "closed"}, {client.ErrUnavailable, "unavailable"},
	{context.DeadlineExceeded, "timeout"}, {context.Canceled, "canceled"},
}

func errorTypeAttribute(err error) attribute.KeyValue {
	if refusal, ok := errors.AsType[*client.ServerError](err); ok {
		return semconv.ErrorTypeKey.String(refusal.Name)
	}
	for _, known := range errorTypes {
		if errors.Is(err, known.err) {
			return semconv.ErrorTypeKey.String(known.name)
		}
	}
	return semconv.ErrorType(err)
}
