package client

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/client/internal/trace"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// tracer writes the trace events of messages to a trace topic.
type tracer struct {
	trace.Batcher
	p     *Producer
	topic string
}

// initTracer creates the client's tracer if WithTrace is set.
func (c *Client) initTracer() error {
	if c.o.traceTopic == "" {
		return nil
	}
	if err := message.ValidTopic(c.o.traceTopic); err != nil {
		return invalidErrorf("WithTrace: %w", err)
	}
	p, err := c.newProducer(ProducerGroup("metaq-trace"), FailWhenFull())
	c.tracer = &tracer{p: p, topic: c.o.traceTopic}
	c.tracer.Send = c.tracer.sendEvents
	return err
}

// sendEvents sends a batch of encoded trace events in the background.
func (t *tracer) sendEvents(body []byte, keys []string) {
	m := &Message{Topic: t.topic, Body: body, Keys: keys}
	t.p.c.running.Go(func() { // on a goroutine, so that the traced send or handler does not wait for the trace topic's route
		t.p.SendAsync(remoting.FailFast(t.p.c.ctx), m, func(_ Sent, err error) {
			if err != nil {
				t.p.c.o.log.Debug("traces are lost", "topic", t.topic, "error", err)
			}
		})
	})
}

// close sends the buffered trace events, waits for the result, and closes the tracer's producer. t may be nil.
func (t *tracer) close() {
	if t == nil {
		return
	}
	if body, keys := t.Close(); body != nil {
		ctx, cancel := context.WithTimeout(context.Background(), t.p.c.o.timeout)
		defer cancel()
		if _, err := t.p.Send(remoting.FailFast(ctx), &Message{Topic: t.topic, Body: body, Keys: keys}); err != nil {
			t.p.c.o.log.Debug("traces are lost", "topic", t.topic, "error", err)
		}
	}
	t.p.Close()
}

// traceSend traces the result of a send.
func (t *tracer) traceSend(p *Producer, send *pendingSend, s Sent, err error, start time.Time) {
	if p == t.p || send.m.Topic == TopicBodies {
		return
	}
	kind := trace.Normal
	switch {
	case send.sysFlag&message.FlagTransactionMask != 0:
		kind = trace.Half
	case send.m.isDelayed():
		kind = trace.Delayed
	case send.m.OrderKey != "":
		kind = trace.Ordered
	}
	host := ""
	if b := p.c.routes.Broker(s.Queue.Broker); b != nil {
		host = b.Address()
	}
	t.Sent(send.traceMessage(host, kind), len(send.m.Body), start, s.OffsetID, err == nil)
}

// traceMessage returns the description of the send's message for a trace event. host is the broker's address, and kind is a message type of
// package trace.
func (send *pendingSend) traceMessage(host string, kind int) trace.Message {
	return trace.Message{Group: send.p.o.group, Topic: send.m.Topic, ID: send.id, Tag: send.m.Tag, Keys: send.m.Keys, Host: host, Kind: kind}
}

// traceDecision traces the commit or rollback of a transaction. t may be nil.
func (t *tracer) traceDecision(half *pendingSend, d Decision) {
	if t != nil {
		t.Ended(half.traceMessage(half.to.Address(), trace.Half), d != Rollback)
	}
}

// traceHandling traces the start of a handler call. The returned function traces its result.
func (t *tracer) traceHandling(m *groupMember, d *Delivery) func(error) {
	h := t.Begin(m.c.o.ns.Unwrap(m.group), d.ID(), d.Property(message.PropertyKeys), d.Attempt-1)
	return func(err error) {
		code := trace.Done
		if _, isPanic := errors.AsType[*panicError](err); isPanic {
			code = trace.Exception
		} else if err != nil {
			code = trace.Failed
		}
		t.Handled(h, code)
	}
}
