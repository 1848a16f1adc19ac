package client

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// deliveryMetadataProperties lists properties that describe how a message was stored and delivered. Delivery.Message does not copy them.
var deliveryMetadataProperties = []string{
	message.PropertyRetryTopic, message.PropertyOriginMessageID, message.PropertyReconsumeTime, message.PropertyMaxReconsumeTimes,
	message.PropertyMinOffset, message.PropertyMaxOffset, message.PropertyConsumeStartTime, message.PropertyRegion, message.PropertyTraceOn,
	message.PropertyCluster, message.PropertyTransactionID, message.PropertyTransactionChecks, message.PropertyPreparedQueueOffset,
	message.PropertyPopReceipt, message.PropertyPopReceiptOffset, message.PropertyFirstPopTime, message.PropertyOriginGroup,
	message.PropertyTimerEnqueueMs, message.PropertyTimerDequeueMs, message.PropertyTimerRollTimes, message.PropertyTimerDelayLevel,
	message.PropertyDLQOriginTopic, message.PropertyDLQOriginMessageID, message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient,
	message.PropertyDLQAttempts, message.PropertyMultiDispatch, message.PropertyMultiQueueOffset, message.PropertyCRC32, "__STARTDELIVERTIME",
	retry.PropertyReadFrom, propertyExternalBody, message.PropertyError, message.PropertyErrorKind,
}

// Message returns a new message with the content that the producer of d sent, for modifying or forwarding. The result shares the body with
// d. It has no ID and no delay, and lacks the property that also dispatches a message to RocketMQ's light message queues (LMQ). For a dead
// letter, the topic is the original topic including its namespace, or "" if that is unknown. See also [Producer.Resend].
func (d *Delivery) Message() *Message {
	m := &Message{Topic: d.Topic, Body: d.Body, Tag: d.Tag(), Keys: d.Keys(), OrderKey: d.OrderKey(), Flag: d.Flag, Properties: map[string]string{}}
	if message.IsDLQTopic(d.Topic) {
		m.Topic = cmp.Or(d.Property(message.PropertyRetryTopic), d.Property(message.PropertyDLQOriginTopic))
	}
	for name, value := range d.Properties() {
		if _, isOwn := reservedProperties[name]; !isOwn && !slices.Contains(retry.Spent, name) && !slices.Contains(deliveryMetadataProperties, name) {
			m.Properties[name] = value
		}
	}
	return m
}

// Resend redelivers a dead letter, read from the topic %DLQ%GROUP, only to the group that failed to consume it. The copy has the same ID,
// and its attempt count starts over. The dead letter is not removed, so a second call sends a second copy. A failed call is not retried.
//
// Errors: [ErrInvalid] if d is not a dead letter, [ErrUncertain], and errors.ErrUnsupported from Apache RocketMQ, where you can send
// [Delivery.Message] instead.
func (p *Producer) Resend(ctx context.Context, d *Delivery) error {
	if d == nil || !message.IsDLQTopic(d.Topic) {
		return invalidErrorf("Resend: the message is no dead letter")
	}
	if !p.gate.Visit() {
		return fmt.Errorf("producer: %w", ErrClosed)
	}
	defer p.gate.Depart()
	ctx, cancel := p.withSendTimeout(ctx)
	defer cancel()
	if err := p.c.resendDeadLetter(ctx, p.c.o.ns.Wrap(d.Topic), d); err != nil {
		return fmt.Errorf("resend message %s: %w", d.ID(), err)
	}
	return nil
}

// resendDeadLetter asks the broker that stores the dead letter d to redeliver it. topic is the dead-letter topic, with the namespace
// prefix.
func (c *Client) resendDeadLetter(ctx context.Context, topic string, d *Delivery) error {
	b, err := c.routes.Of(ctx, topic, d.Broker)
	if err != nil {
		return err
	}
	k, err := b.Proven(ctx)
	if err != nil {
		return err
	}
	// A retried delivery is a copy of the dead letter at another log position, so look up the dead letter itself by its ID.
	if d.Attempt > 1 {
		answer, err := c.links.Ask(ctx, k, protocol.ReqQueryMessage, &protocol.QueryMessageRequest{
			Topic: topic, Key: d.ID(), MaxNum: 1, EndTimestamp: math.MaxInt64, UniqueKeyQuery: true,
		}, nil)
		if err == nil {
			d, err = parseDelivery(answer.Body)
		}
		if err != nil {
			return err
		}
	}
	h := &protocol.ResendDeadLetterRequest{Group: strings.TrimPrefix(topic, message.DLQPrefix), Offset: d.position}
	_, err = c.links.Ask(ctx, k, protocol.ReqResendDeadLetter, h, nil)
	if err != nil && cluster.MayBeStored(err) {
		return fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	return err
}
