package broker

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Reply says where the answer to a request goes. The broker hands it back with the answer.
type Reply struct {
	Conn   Conn
	ID     int32  // chosen by the protocol handler to identify the request
	Tag    uint16 // further data that the protocol handler needs for the answer
	OneWay bool   // nobody wants an answer
	// Detached is set by the broker when it answers on another goroutine than that of the Loop.
	Detached bool
}

// Conn is the connection through which a Loop answers requests. Each request that is not one-way gets one answer, unless it is still
// waiting when the connection closes. Results are valid only during the call, and no method may block.
type Conn interface {
	Flow
	// Refused answers any request that has failed.
	Refused(to Reply, why *refusal.Error)
	// Done answers Ack, End and SendBack.
	Done(to Reply)
	// Sent answers Send and SendReply.
	Sent(to Reply, sent *sending.Sent)
	// Recalled answers Recall with the unique key of the message.
	Recalled(to Reply, key string)
	// Pulled answers Pull, with AppendRecords. If that fails it answers nothing and returns the error.
	Pulled(to Reply, got *pulling.Pulled) error
	// Received answers Receive in the same way.
	Received(to Reply, got *popping.Popped) error
	// Renewed answers ChangeInvisible with the times of the new receipt, in ms.
	Renewed(to Reply, popped, invisible int64)
	// Committed answers Commit.
	Committed(to Reply, outcome pulling.Committed)
	// Offset answers Offset and Bound.
	Offset(to Reply, at message.QueueOffset)
}

// Flow is a connection's back-pressure, and lets other goroutines schedule work on the connection's Loop.
type Flow interface {
	// Full says that no large answers should be prepared now. Any goroutine may call it.
	Full() bool
	// HasCapacity reports whether the connection can take an answer of this many bytes now.
	HasCapacity(bytes int) bool
	// Later calls f in a pass once the connection has capacity again.
	Later(f func())
	// Run calls f in the next pass, and returns false if there will be none. Any goroutine may call it.
	Run(f func()) bool
	// HalfClosed reports whether the client is disconnecting, in which case its requests must not wait.
	HalfClosed() bool
}

// Refusal converts an error to the refusal for a client, and counts it. Protocol handlers call it for their own and for administrative
// errors.
func (b *Broker) Refusal(err error) *refusal.Error {
	why := refusal.Of(err)
	if why.Reason == refusal.Internal && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)) {
		why = &refusal.Error{Reason: refusal.Internal, Detail: refusal.Unanswered, Text: why.Text} // its entry may still be committed
	}
	b.Stats.RefusedFor[why.Reason].Add(1)
	return why
}

// SendRefusal is like Refusal, for the error of a send.
func (b *Broker) SendRefusal(err error) *refusal.Error {
	why := b.Refusal(err)
	b.Stats.LastRefused.Store(why)
	b.Stats.Refused.Add(1)
	return why
}

// refuse answers with a refusal, if an answer is wanted.
func (to Reply) refuse(why *refusal.Error) {
	if !to.OneWay {
		to.Conn.Refused(to, why)
	}
}

// finish answers a request that has no result, or that has failed.
func (b *Broker) finish(to Reply, err error) {
	if err != nil {
		to.refuse(b.Refusal(err))
	} else if !to.OneWay {
		to.Conn.Done(to)
	}
}
