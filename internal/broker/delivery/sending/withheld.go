package sending

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// propertyQueue has [Undelivered.Queue]. Part of the on-disk format.
const propertyQueue = "METAQ_QUEUE"

// undeliveredProperties are those that a resend removes again.
var undeliveredProperties = []string{
	message.PropertyRetryTopic, message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient, message.PropertyDLQAttempts,
	message.PropertyError, message.PropertyErrorKind, propertyQueue,
}

// Undelivered says why the copy of a binding is a dead letter, and where a resend has to store it.
type Undelivered struct {
	Topic      string
	Queue      int32 // negative: any
	Kind, Text string
	At         int64 // ms
}

// Mark returns the properties of the dead letter. It replaces those of the same names, by which a producer could lead a resend elsewhere.
func (u *Undelivered) Mark(properties []byte) []byte {
	marked := message.AppendPropertyAt(WithoutMarks(properties), 0, message.PropertyRetryTopic, u.Topic)
	if u.Queue >= 0 {
		marked = AppendNumber(marked, 0, propertyQueue, int64(u.Queue))
	}
	marked = (&DeadLetter{Reason: Refused, Attempts: 1, At: u.At}).Append(marked, 0)
	marked = message.AppendPropertyAt(marked, 0, message.PropertyErrorKind, u.Kind)
	return message.AppendPropertyAt(marked, 0, message.PropertyError, u.Text)
}

// WithoutMarks undoes [Undelivered.Mark].
func WithoutMarks(properties []byte) []byte {
	return message.AppendWithout(nil, properties, undeliveredProperties...)
}

// MarkedQueue returns the queue of a topic that a dead letter was meant for by its priority or its order key, or -1.
func MarkedQueue(properties []byte, t *entry.Topic) int32 {
	text, _ := message.Property(properties, propertyQueue)
	if priority, ok := message.Property(properties, message.PropertyPriority); ok && RequiredType(t) == TypePriority {
		text = priority
	}
	n, err := strconv.ParseUint(string(text), 10, 31)
	if err != nil {
		return -1
	}
	return min(int32(n), min(t.ReadQueues, t.WriteQueues)-1)
}

// isWithheld reports whether a request is the copy that a paused or stopped binding stores as its dead letter. No binding has another way
// into such a topic.
func isWithheld(sender *admission.Identity, r *Request) bool {
	return sender != nil && sender.Granted && message.IsDLQTopic(string(r.Topic))
}
