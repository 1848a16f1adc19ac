package oteltrace

import (
	"context"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.44.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/metaqio/metaq/client"
)

// Observer is a [client.Observer] that creates spans.
type Observer struct {
	tracer     trace.Tracer
	propagator propagation.TextMapPropagator
	namespace  string
}

// Option configures an [Observer].
type Option func(*Observer)

// WithProvider sets the tracer provider. Default: the global provider.
func WithProvider(p trace.TracerProvider) Option {
	return func(o *Observer) { o.tracer = newTracer(p) }
}

// WithPropagator sets how trace contexts are encoded in messages. Default: W3C Trace Context and Baggage.
func WithPropagator(p propagation.TextMapPropagator) Option {
	return func(o *Observer) { o.propagator = p }
}

// WithNamespace sets the attribute messaging.rocketmq.namespace. Use the same value as for client.WithNamespace. Default: empty.
func WithNamespace(ns string) Option { return func(o *Observer) { o.namespace = ns } }

func newTracer(p trace.TracerProvider) trace.Tracer {
	return p.Tracer("github.com/metaqio/metaq/client/oteltrace", trace.WithSchemaURL(semconv.SchemaURL))
}

// New creates an Observer.
func New(opts ...Option) *Observer {
	o := &Observer{
		tracer:     newTracer(otel.GetTracerProvider()),
		propagator: propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{}),
	}
	for _, set := range opts {
		set(o)
	}
	return o
}

// sendCarrier is a write-only propagation.TextMapCarrier that sets the properties of a message being sent.
type sendCarrier func(name, value string)

func (set sendCarrier) Set(name, value string) { set(name, value) }
func (sendCarrier) Get(string) string          { return "" }
func (sendCarrier) Keys() []string             { return nil }

// deliveryCarrier is a read-only propagation.TextMapCarrier for the properties of a delivered message.
type deliveryCarrier struct{ d *client.Delivery }

func (deliveryCarrier) Set(string, string)        {}
func (in deliveryCarrier) Get(name string) string { return in.d.Property(name) }
func (in deliveryCarrier) Keys() (names []string) {
	for name := range in.d.Properties() {
		names = append(names, name)
	}
	return names
}

func endSpan(span trace.Span, err error) {
	if err != nil {
		span.RecordError(err)
		span.SetAttributes(errorTypeAttribute(err))
		span.SetStatus(codes.Error, toValidUTF8(err.Error()))
	}
	span.End()
}

// extractSpanContext returns the span context in a message's properties, or an invalid span context if there is none.
func (o *Observer) extractSpanContext(properties propagation.TextMapCarrier) trace.SpanContext {
	return trace.SpanContextFromContext(o.propagator.Extract(context.Background(), properties))
}

// Sending implements client.Observer: it starts a span of the kind producer, and writes the span's context into the message. If the message
// already has a trace context, Sending leaves that context unchanged, and starts a span of the kind client that links to it.
func (o *Observer) Sending(ctx context.Context, _ string, m *client.Message, set func(name, value string)) func(client.Sent, error) {
	kind, carried := trace.SpanKindProducer, o.extractSpanContext(propagation.MapCarrier(m.Properties))
	var links []trace.Link
	if carried.IsValid() {
		kind, links = trace.SpanKindClient, []trace.Link{{SpanContext: carried}}
	}
	attrs := o.messageAttributes(semconv.MessagingOperationTypeSend, m, time.Now())
	ctx, span := o.tracer.Start(ctx, "send "+m.Topic, trace.WithSpanKind(kind), trace.WithAttributes(attrs...), trace.WithLinks(links...))
	if !carried.IsValid() {
		o.propagator.Inject(ctx, sendCarrier(set))
	}
	return func(sent client.Sent, err error) {
		span.SetAttributes(appendIDAndQueueAttributes(nil, sent.ID, sent.Queue)...)
		endSpan(span, err)
	}
}

// Handling implements client.Observer: it starts a span of the kind consumer for one call of a message handler.
func (o *Observer) Handling(ctx context.Context, group string, d *client.Delivery) (context.Context, func(error)) {
	ambient := trace.LinkFromContext(ctx)
	ctx = o.propagator.Extract(ctx, deliveryCarrier{d})
	var links []trace.Link
	if created := trace.LinkFromContext(ctx); !created.SpanContext.Equal(ambient.SpanContext) {
		links = append(links, created)
		if ambient.SpanContext.IsValid() {
			links = append(links, ambient)
		}
	}
	m := originalMessage(d)
	attrs := appendIDAndQueueAttributes(o.messageAttributes(semconv.MessagingOperationTypeProcess, &m, d.Born()), d.ID(), d.Queue)
	attrs = append(attrs, semconv.MessagingConsumerGroupName(group), attribute.Int("metaq.attempt", d.Attempt))
	ctx, span := o.tracer.Start(ctx, "process "+d.Topic, trace.WithSpanKind(trace.SpanKindConsumer), trace.WithAttributes(attrs...), trace.WithLinks(links...))
	return ctx, func(err error) { endSpan(span, err) }
}
