package sending

import (
	"strconv"

	"github.com/metaqio/metaq/message"
)

// Why a message is a dead letter (property DLQ_REASON).
const (
	MaxAttempts      = "MAX_ATTEMPTS" // all attempts have failed
	GivenUp          = "GIVEN_UP"     // its consumer asked for it
	TooLargeForRetry = "NO_ROOM"      // its properties, or the name of its topic, are too long for a retry
	Refused          = "REFUSED"      // the destination of a binding does not take it, or the binding is paused or stopped
)

// DeadLetter contains the properties that a message gets when it becomes a dead letter.
type DeadLetter struct {
	Reason   string
	Attempts int32
	Client   string
	At       int64 // ms
}

// Append adds the properties to those that begin at dst[start].
func (d *DeadLetter) Append(dst []byte, start int) []byte {
	for _, p := range []struct{ name, value string }{
		{message.PropertyDLQReason, d.Reason}, {message.PropertyDLQTime, strconv.FormatInt(d.At, 10)},
		{message.PropertyDLQClient, d.Client}, {message.PropertyDLQAttempts, strconv.Itoa(int(d.Attempts))},
	} {
		dst = message.AppendPropertyAt(dst, start, p.name, p.value)
	}
	return dst
}

// NextAttempt returns a send that copies rec to another topic, with one more attempt counted and no properties yet.
func NextAttempt(rec *message.Record, topic string) *Request {
	r := Copy(rec, []byte(topic), 0)
	r.Reconsumed++
	return r
}

// Copy returns a send that copies a stored message to a queue.
func Copy(rec *message.Record, topic []byte, queueID int32) *Request {
	return &Request{
		Topic: topic, QueueID: queueID, SysFlag: rec.SysFlag, Flag: rec.Flag, BornTime: rec.BornTime, BornHost: rec.BornHost,
		StoreHost: rec.StoreHost, Reconsumed: rec.ReconsumeTimes, MaxReconsume: -1, Body: rec.Body, internal: true,
	}
}
