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
	tracer    trace.Tracer
	carry     propagation.TextMapPropagator
	namespace string
}

// Option configures an [Observer].
type Option func(*Observer)

// WithProvider sets the tracer provider. Default: the global provider.
func WithProvider(p trace.TracerProvider) Option {
	return func(o *Observer) { o.tracer = tracer(p) }
}

// WithPropagator sets how trace contexts are encoded in messages. Default: W3C Trace Context and Baggage.
func WithPropagator(p propagation.TextMapPropagator) Option { return func(o *Observer) { o.carry = p } }

// WithNamespace sets the attribute messaging.rocketmq.namespace. Use the same value as for client.WithNamespace. Default: empty.
func WithNamespace(ns string) Option { return func(o *Observer) { o.namespace = ns } }

func tracer(p trace.TracerProvider) trace.Tracer {
	return p.Tracer("github.com/metaqio/metaq/client/oteltrace", trace.WithSchemaURL(semconv.SchemaURL))
}

// New makes an observer.
func New(opts ...Option) *Observer {
	o := &Observer{
		tracer: tracer(otel.GetTracerProvider()),
		carry:  propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{}),
	}
	for _, set := range opts {
		set(o)
	}
	return o
}

// outgoing writes a context into a message.
type outgoing func(name, value string)

func (set outgoing) Set(name, value string) { set(name, value) }
func (outgoing) Get(string) string          { return "" }
func (outgoing) Keys() []string             { return nil }

// incoming reads it.
type incoming struct{ d *client.Delivery }

func (incoming) Set(string, string)        {}
func (in incoming) Get(name string) string { return in.d.Property(name) }
func (in incoming) Keys() (names []string) {
	for name := range in.d.Properties() {
		names = append(names, name)
	}
	return names
}

func end(span trace.Span, err error) {
	if err != nil {
		span.RecordError(err)
		span.SetAttributes(errorType(err))
		span.SetStatus(codes.Error, text(err.Error()))
	}
	span.End()
}

// creation is the context that a message carries. It is invalid if there is none.
func (o *Observer) creation(properties propagation.TextMapCarrier) trace.SpanContext {
	return trace.SpanContextFromContext(o.carry.Extract(context.Background(), properties))
}

// Sending starts the producer span of a send.
func (o *Observer) Sending(ctx context.Context, _ string, m *client.Message, set func(name, value string)) func(client.Sent, error) {
	kind, own := trace.SpanKindProducer, o.creation(propagation.MapCarrier(m.Properties))
	var links []trace.Link
	if own.IsValid() {
		kind, links = trace.SpanKindClient, []trace.Link{{SpanContext: own}}
	}
	about := o.describe(semconv.MessagingOperationTypeSend, m, time.Now())
	ctx, span := o.tracer.Start(ctx, "send "+m.Topic, trace.WithSpanKind(kind), trace.WithAttributes(about...), trace.WithLinks(links...))
	if !own.IsValid() {
		o.carry.Inject(ctx, outgoing(set))
	}
	return func(sent client.Sent, err error) {
		span.SetAttributes(appendLocation(nil, sent.ID, sent.Queue)...)
		end(span, err)
	}
}

// Handling starts the consumer span of a handler call.
func (o *Observer) Handling(ctx context.Context, group string, d *client.Delivery) (context.Context, func(error)) {
	around := trace.LinkFromContext(ctx)
	ctx = o.carry.Extract(ctx, incoming{d})
	var links []trace.Link
	if created := trace.LinkFromContext(ctx); !created.SpanContext.Equal(around.SpanContext) {
		links = append(links, created)
		if around.SpanContext.IsValid() {
			links = append(links, around)
		}
	}
	m := asSent(d)
	about := appendLocation(o.describe(semconv.MessagingOperationTypeProcess, &m, d.Born()), d.ID(), d.Queue)
	about = append(about, semconv.MessagingConsumerGroupName(group), attribute.Int("metaq.attempt", d.Attempt))
	ctx, span := o.tracer.Start(ctx, "process "+d.Topic, trace.WithSpanKind(trace.SpanKindConsumer), trace.WithAttributes(about...), trace.WithLinks(links...))
	return ctx, func(err error) { end(span, err) }
}
