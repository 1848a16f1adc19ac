package client

import (
	"context"
	"fmt"
	"slices"
)

// Handler consumes a message, and returns nil on success. After an error or a panic, the message is redelivered later: see [Later],
// [Suspend], [DeadLetter] and [MaxAttempts]. ctx is canceled when the consumer has lost the message's queue, or when Close stops waiting
// for the handler.
type Handler func(ctx context.Context, d *Delivery) error

// Middleware wraps a handler, for example to add logging, a time limit or deduplication (the Handler method of package dedup).
type Middleware func(next Handler) Handler

// Chain wraps a handler in middleware. The first middleware is the outermost: it sees a message first, and the result last.
func Chain(handle Handler, middleware ...Middleware) Handler {
	for _, around := range slices.Backward(middleware) {
		if handle == nil || around == nil {
			return nil // Client.Consumer rejects a nil handler
		}
		handle = around(handle)
	}
	return handle
}

// Typed returns a Handler that decodes the body and passes the value to handle. decode gets a *T, as json.Unmarshal and xml.Unmarshal do. A
// message that cannot be decoded becomes a dead letter at once, because a retry would fail too.
func Typed[T any](decode func(body []byte, into any) error, handle func(ctx context.Context, d *Delivery, body T) error) Handler {
	if decode == nil || handle == nil {
		return nil // Client.Consumer rejects a nil handler
	}
	return func(ctx context.Context, d *Delivery) error {
		var body T
		if err := decode(d.Body, &body); err != nil {
			return DeadLetter(fmt.Errorf("decode the body as %T: %w", body, err))
		}
		return handle(ctx, d, body)
	}
}

// BatchHandler consumes several messages of one queue, in offset order. Its result applies to every message, as with a [Handler], unless
// the result is a [BatchError].
type BatchHandler func(ctx context.Context, ds []*Delivery) error

// BatchError lists the failed messages of a batch; all others count as consumed. A [BatchHandler] must return it unwrapped. In an [Ordered]
// queue, all messages after a retried message are redelivered with it.
type BatchError map[*Delivery]error

// Error returns a message with the number of failures.
func (e BatchError) Error() string { return fmt.Sprintf("%d messages of a batch have failed", len(e)) }

// callForPerMessageErrors calls h with the messages ds, and converts the handler's error or panic into one result for each message.
func (h BatchHandler) callForPerMessageErrors(ctx context.Context, ds []*Delivery) []error {
	err := guarded(func() error { return h(ctx, slices.Clone(ds)) })
	if some, ok := err.(BatchError); ok { //nolint:errorlint // an error that wraps a BatchError may concern the whole batch
		results, found := make([]error, len(ds)), 0
		for i, d := range ds {
			if results[i], ok = some[d]; ok {
				found++
			}
		}
		if found == len(some) {
			return results
		}
		err = invalidErrorf("BatchError names a message that is not of the batch, or a copy")
	}
	return slices.Repeat([]error{err}, len(ds))
}
