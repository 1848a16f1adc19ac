package client

import (
	"context"
	"slices"
	"time"
)

// Observer is notified of every message that a client sends or handles, for tracing and metrics. Its methods are called concurrently, and
// block the send or handler until they return. See packages client/oteltrace and client/prom, and the option [WithTrace].
// A [Puller] has no handler, so its messages are not observed.
type Observer interface {
	// Sending is called before a producer of the given group sends m. set adds a property to the message. If done is not nil, it is called
	// once with the result of the send.
	Sending(ctx context.Context, group string, m *Message, set func(name, value string)) (done func(Sent, error))
	// Handling is called before a handler of the given group gets d. The handler runs with the context inner. If done is not nil, it is
	// called with the handler's result.
	//
	// For a [Receiver], Handling is called when the application gets the message, and done when the message is acknowledged, postponed or
	// expired. For a [BatchHandler], Handling is called for each message. In both cases inner is not used.
	Handling(ctx context.Context, group string, d *Delivery) (inner context.Context, done func(error))
}

// WithObserver adds an [Observer]. The option may be given several times.
func WithObserver(o Observer) Option {
	return func(opts *options) {
		if o == nil {
			opts.errs = append(opts.errs, invalidErrorf("WithObserver: the observer is nil"))
			return
		}
		opts.observers = append(opts.observers, o)
	}
}

// notifyObserversOfSend tells the observers that a message is about to be sent, and saves their result callbacks, and the tracer's, in
// send.resultObservers.
func (send *pendingSend) notifyObserversOfSend(ctx context.Context, p *Producer) {
	for _, o := range p.c.o.observers {
		if done := o.Sending(ctx, p.o.group, send.m, send.setProperty); done != nil {
			send.resultObservers = append(send.resultObservers, done)
		}
	}
	if t := p.c.tracer; t != nil {
		start := time.Now()
		send.resultObservers = append(send.resultObservers, func(sent Sent, err error) { t.traceSend(p, send, sent, err, start) })
	}
}

// notifyObserversOfResult reports the result of the send to the observers and the tracer.
func (send *pendingSend) notifyObserversOfResult() {
	for _, done := range send.resultObservers {
		done(send.sent, send.err)
	}
}

// callHandler calls the handler, and notifies the observers before and after the call. A panic of the handler becomes an error.
func (k *Consumer) callHandler(ctx context.Context, d *Delivery) error {
	ctx, done := k.m.notifyObserversOfDelivery(ctx, d)
	err := guarded(func() error { return k.handle(ctx, d) })
	done(err)
	return err
}

// notifyObserversOfDelivery tells the observers and the tracer that the application is about to get a message. The caller must call done
// with the result of handling the message.
func (m *groupMember) notifyObserversOfDelivery(ctx context.Context, d *Delivery) (inner context.Context, done func(error)) {
	if len(m.c.o.observers) == 0 && m.c.tracer == nil {
		return ctx, func(error) {}
	}
	var callbacks []func(error)
	for _, o := range m.c.o.observers {
		var fn func(error)
		if ctx, fn = o.Handling(ctx, m.c.o.ns.Unwrap(m.group), d); fn != nil {
			callbacks = append(callbacks, fn)
		}
	}
	if t := m.c.tracer; t != nil {
		callbacks = append(callbacks, t.traceHandling(m, d))
	}
	return ctx, func(err error) {
		for _, fn := range slices.Backward(callbacks) {
			fn(err)
		}
	}
}
