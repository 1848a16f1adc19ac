// Package oteltrace creates OpenTelemetry spans for sent and handled messages, and propagates the trace context from producer to consumer.
//
//	c, err := client.New("localhost:9876", client.WithObserver(oteltrace.New()))
//
// A send is a producer span, whose context is carried in the message properties traceparent and tracestate. A handler call is a consumer
// span, a child of the send. Names, kinds and attributes follow version 1.44.0 of the semantic conventions for RocketMQ;
// docs/guides/tracing.md lists them.
//
// The package does not export spans. The application's tracer provider does.
package oteltrace
