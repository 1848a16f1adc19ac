package client

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/message"
)

// history are the properties, besides those that are own or spent, that tell of the way that a message has gone, and do not belong into a new one.
var history = []string{
	message.PropertyRetryTopic, message.PropertyOriginMessageID, message.PropertyReconsumeTime, message.PropertyMaxReconsumeTimes,
	message.PropertyMinOffset, message.PropertyMaxOffset, message.PropertyConsumeStartTime, message.PropertyRegion, message.PropertyTraceOn,
	message.PropertyCluster, message.PropertyTransactionID, message.PropertyTransactionChecks, message.PropertyPreparedQueueOffset,
	message.PropertyPopReceipt, message.PropertyPopReceiptOffset, message.PropertyFirstPopTime, message.PropertyOriginGroup,
	message.PropertyTimerEnqueueMs, message.PropertyTimerDequeueMs, message.PropertyTimerRollTimes, message.PropertyTimerDelayLevel,
	message.PropertyDLQOriginTopic, message.PropertyDLQOriginMessageID, message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient,
	message.PropertyDLQAttempts, message.PropertyMultiQueueOffset, message.PropertyCRC32, "__STARTDELIVERTIME", propertyReadFrom, propertyApart,
}

// Message gives a new message with what the producer of d has sent, to be changed or passed on. It has no id and no delay, and shares the body.
// Of a dead letter the topic is that of the first attempt, as the servers know it, or "" if it does not tell.
func (d *Delivery) Message() *Message {
	m := &Message{Topic: d.Topic, Body: d.Body, Tag: d.Tag(), Keys: d.Keys(), OrderKey: d.OrderKey(), Flag: d.Flag, Properties: map[string]string{}}
	if message.IsDLQTopic(d.Topic) {
		m.Topic = cmp.Or(d.Property(message.PropertyRetryTopic), d.Property(message.PropertyDLQOriginTopic))
	}
	for name, value := range d.Properties() {
		if _, isOwn := own[name]; !isOwn && !slices.Contains(spent, name) && !slices.Contains(history, name) {
			m.Properties[name] = value
		}
	}
	return m
}
