package client

import (
	"context"
	"slices"
	"time"
)

// Observer is told of every message that a client sends or handles: for traces, and for measurements of your own. Its methods are called by
// many goroutines at once, and hold up what they are told of. See packages client/oteltrace and client/prom, and the option [WithTrace].
type Observer interface {
	// Sending is called before a message of a group of producers leaves. What it sets travels along as a property. done, unless it is nil, is called once, when it is
	// known what became of the message.
	Sending(ctx context.Context, group string, m *Message, set func(name, value string)) (done func(Sent, error))
	// Handling is called before a handler of a group gets a message. The handler has the context that it gives; done, unless it is nil, is
	// called with what the handler returns.
	//
	// For a message of a [Receiver] it is called when the application gets it, and done when that has acknowledged it or put it off, or when its time
	// is over; inner is not used. Nor is it for a [BatchHandler], of whose messages each is told.
	Handling(ctx context.Context, group string, d *Delivery) (inner context.Context, done func(error))
}

// WithObserver has somebody told of every message. There may be several.
func WithObserver(o Observer) Option {
	return func(opts *options) {
		if o == nil {
			opts.errs = append(opts.errs, invalid("WithObserver: the observer is nil"))
			return
		}
		opts.observers = append(opts.observers, o)
	}
}

// watch tells the observers that a parcel is about to leave.
func (pc *parcel) watch(ctx context.Context, p *Producer) {
	for _, o := range p.c.o.observers {
		if done := o.Sending(ctx, p.o.group, pc.m, pc.set); done != nil {
			pc.watching = append(pc.watching, done)
		}
	}
	if t := p.c.tracer; t != nil {
		start := time.Now()
		pc.watching = append(pc.watching, func(sent Sent, err error) { t.sent(p, pc, sent, err, start) })
	}
}

// tell tells the observers what became of it.
func (pc *parcel) tell() {
	for _, done := range pc.watching {
		done(pc.sent, pc.err)
	}
}

// observed calls the handler, with observers around it.
func (k *Consumer) observed(ctx context.Context, d *Delivery) error {
	ctx, done := k.m.watched(ctx, d)
	err := guarded(func() error { return k.handle(ctx, d) })
	done(err)
	return err
}

// watched tells the observers that somebody gets a message. done is to be called with what becomes of it.
func (m *member) watched(ctx context.Context, d *Delivery) (inner context.Context, done func(error)) {
	if len(m.c.o.observers) == 0 && m.c.tracer == nil {
		return ctx, func(error) {}
	}
	var told []func(error)
	for _, o := range m.c.o.observers {
		var fn func(error)
		if ctx, fn = o.Handling(ctx, m.c.o.ns.Unwrap(m.group), d); fn != nil {
			told = append(told, fn)
		}
	}
	if t := m.c.tracer; t != nil {
		told = append(told, t.handling(m, d))
	}
	return ctx, func(err error) {
		for _, fn := range slices.Backward(told) {
			fn(err)
		}
	}
}
