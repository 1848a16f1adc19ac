package client

import (
	"context"
	"fmt"
	"slices"
)

// Handler consumes a message. Nil says that it is done. After an error, or a panic, it comes again later: see [Later], [Suspend], [DeadLetter] and
// [MaxAttempts]. ctx ends when the queue is lost, or Close does not wait any longer.
type Handler func(ctx context.Context, d *Delivery) error

// Middleware puts something around a handler, such as logging, a time limit, or the Handler method of package dedup.
type Middleware func(next Handler) Handler

// Chain puts middleware around a handler. The first is the outermost: it sees a message first, and the result last.
func Chain(handle Handler, middleware ...Middleware) Handler {
	for _, around := range slices.Backward(middleware) {
		if handle == nil || around == nil {
			return nil // which Consumer refuses
		}
		handle = around(handle)
	}
	return handle
}

// Typed makes a handler of one that takes the decoded body. decode gets a *T, as json.Unmarshal and xml.Unmarshal do. A message that it refuses
// is a dead letter at once: it would not be better next time.
func Typed[T any](decode func(body []byte, into any) error, handle func(ctx context.Context, d *Delivery, body T) error) Handler {
	if decode == nil || handle == nil {
		return nil // which Consumer refuses
	}
	return func(ctx context.Context, d *Delivery) error {
		var body T
		if err := decode(d.Body, &body); err != nil {
			return DeadLetter(fmt.Errorf("decode the body as %T: %w", body, err))
		}
		return handle(ctx, d, body)
	}
}

// BatchHandler consumes messages of one queue together; they come in the order of their offsets. What it returns counts for each of them, as with a
// [Handler], unless it is a [BatchError].
type BatchHandler func(ctx context.Context, ds []*Delivery) error

// BatchError is what a [BatchHandler] returns, not wrapped, when only some messages have failed: the others are done. In an [Ordered] queue all messages
// behind one that is tried again come again with it.
type BatchError map[*Delivery]error

// Error tells how many have failed.
func (e BatchError) Error() string { return fmt.Sprintf("%d messages of a batch have failed", len(e)) }

// results calls h, and tells what became of each message.
func (h BatchHandler) results(ctx context.Context, ds []*Delivery) []error {
	err := guarded(func() error { return h(ctx, slices.Clone(ds)) })
	if some, ok := err.(BatchError); ok { //nolint:errorlint // what is wrapped around it may be about all of them
		results, found := make([]error, len(ds)), 0
		for i, d := range ds {
			if results[i], ok = some[d]; ok {
				found++
			}
		}
		if found == len(some) {
			return results
		}
		err = invalid("BatchError names a message that is not of the batch, or a copy")
	}
	return slices.Repeat([]error{err}, len(ds))
}
