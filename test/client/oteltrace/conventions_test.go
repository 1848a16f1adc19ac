package oteltrace_test

import (
	"context"
	"fmt"
	"io/fs"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.44.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/oteltrace"
	"github.com/metaqio/metaq/metaqtest"
)

// ended is an exporter.
type ended chan sdktrace.ReadOnlySpan

func (ended) Shutdown(context.Context) error { return nil }

func (e ended) ExportSpans(_ context.Context, spans []sdktrace.ReadOnlySpan) error {
	for _, s := range spans {
		e <- s
	}
	return nil
}

func observe() (*oteltrace.Observer, ended) {
	spans := make(ended, 16)
	return oteltrace.New(oteltrace.WithNamespace("shop"), oteltrace.WithProvider(sdktrace.NewTracerProvider(sdktrace.WithSyncer(spans)))), spans
}

// travel sends a message, and handles it two hours later.
func travel(t *testing.T, m client.Message) (sent client.Sent, send, process sdktrace.ReadOnlySpan) {
	t.Helper()
	o, spans := observe()
	srv := metaqtest.Start(t)
	c, err := client.New(srv.Addr(), client.WithLogger(nil), client.WithNamespace("shop"), client.WithObserver(o))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	m.Topic, m.Body = "orders", []byte("book")
	sent, err = p.Send(t.Context(), &m)
	require.NoError(t, err)
	send = <-spans
	srv.Advance(2 * time.Hour)
	_, err = c.Consumer("billing", func(context.Context, *client.Delivery) error { return nil }, client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	return sent, send, <-spans
}

func TestSpansFollowTheConventions(t *testing.T) {
	due := time.Now().Add(time.Hour).Truncate(time.Second)
	for name, c := range map[string]struct {
		m    client.Message
		want []attribute.KeyValue
	}{
		"plain": {},
		"tag and keys": {
			client.Message{Tag: "paid", Keys: []string{"7", "\xff"}},
			[]attribute.KeyValue{semconv.MessagingRocketMQMessageTag("paid"), semconv.MessagingRocketMQMessageKeys("7", "\uFFFD")},
		},
		"ordered": {client.Message{OrderKey: "7"}, []attribute.KeyValue{semconv.MessagingRocketMQMessageTypeFifo, semconv.MessagingRocketMQMessageGroup("7")}},
		"level":   {client.Message{DelayLevel: 3}, []attribute.KeyValue{semconv.MessagingRocketMQMessageTypeDelay, semconv.MessagingRocketMQMessageDelayTimeLevel(3)}},
		"time": {
			client.Message{DeliverAt: due},
			[]attribute.KeyValue{semconv.MessagingRocketMQMessageTypeDelay, semconv.MessagingRocketMQMessageDeliveryTimestamp(int(due.UnixMilli()))},
		},
	} {
		t.Run(name, func(t *testing.T) {
			sent, send, process := travel(t, c.m)
			both := append(c.want, semconv.MessagingSystemRocketMQ, semconv.MessagingRocketMQNamespace("shop"), semconv.MessagingDestinationName("orders"),
				semconv.MessagingMessageBodySize(4), semconv.MessagingMessageID(sent.ID),
				semconv.MessagingDestinationPartitionID(strconv.Itoa(sent.Queue.ID)), attribute.String("metaq.broker", sent.Queue.Broker))
			require.Equal(t, semconv.SchemaURL, send.InstrumentationScope().SchemaURL)

			require.Equal(t, "send orders", send.Name())
			require.Equal(t, trace.SpanKindProducer, send.SpanKind())
			require.Equal(t, codes.Unset, send.Status().Code)
			require.Empty(t, send.Links())
			require.ElementsMatch(t, append(both, semconv.MessagingOperationTypeSend, semconv.MessagingOperationName("send")), send.Attributes())

			require.Equal(t, "process orders", process.Name())
			require.Equal(t, trace.SpanKindConsumer, process.SpanKind())
			require.Len(t, process.Links(), 1)
			require.Equal(t, send.SpanContext().SpanID(), process.Links()[0].SpanContext.SpanID())
			require.ElementsMatch(t, append(both, semconv.MessagingOperationTypeProcess, semconv.MessagingOperationName("process"),
				semconv.MessagingConsumerGroupName("billing"), attribute.Int("metaq.attempt", 1)), process.Attributes())
		})
	}
}

func TestDelayIsGivenAsATime(t *testing.T) {
	earliest := time.Now().Add(time.Hour)
	_, send, process := travel(t, client.Message{Delay: time.Hour})
	for _, span := range []sdktrace.ReadOnlySpan{send, process} {
		all := attribute.NewSet(span.Attributes()...)
		due, _ := all.Value(semconv.MessagingRocketMQMessageDeliveryTimestampKey)
		require.WithinRange(t, time.UnixMilli(due.AsInt64()), earliest.Truncate(time.Millisecond), time.Now().Add(time.Hour))
	}
}

func TestContextOfTheApplicationStaysInItsMessage(t *testing.T) {
	_, send, process := travel(t, client.Message{Properties: map[string]string{"traceparent": "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"}})
	require.Equal(t, trace.SpanKindClient, send.SpanKind())
	require.Len(t, send.Links(), 1)
	require.Equal(t, "0123456789abcdef", send.Links()[0].SpanContext.SpanID().String())
	require.Equal(t, "0123456789abcdef", process.Parent().SpanID().String())
}

func TestProcessingWithinASpanLinksToIt(t *testing.T) {
	o, spans := observe()
	ctx, around := sdktrace.NewTracerProvider().Tracer("test").Start(t.Context(), "request")
	_, done := o.Handling(ctx, "billing", &client.Delivery{})
	done(nil)
	untraced := <-spans
	require.Equal(t, around.SpanContext(), untraced.Parent())
	require.Empty(t, untraced.Links())

	c, err := client.New(metaqtest.Start(t).Addr(), client.WithLogger(nil), client.WithObserver(o))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	_, err = p.Send(t.Context(), &client.Message{Topic: "orders", Body: []byte("book")})
	require.NoError(t, err)
	send := <-spans
	_, err = c.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		_, done := o.Handling(ctx, "billing", d)
		done(nil)
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	process := <-spans
	require.Equal(t, send.SpanContext().SpanID(), process.Parent().SpanID())
	require.Len(t, process.Links(), 2)
	require.Equal(t, around.SpanContext(), process.Links()[1].SpanContext)
}

func TestErrorTypes(t *testing.T) {
	o, spans := observe()
	for want, err := range map[string]error{
		"SYSTEM_BUSY":   &client.ServerError{Name: "SYSTEM_BUSY"},
		"timeout":       context.DeadlineExceeded,
		"no_server":     fmt.Errorf("%w: %w", context.DeadlineExceeded, client.ErrNoServer),
		"*fs.PathError": &fs.PathError{Err: fs.ErrClosed},
	} {
		err = fmt.Errorf("order 7: %w", err)
		o.Sending(t.Context(), "", &client.Message{Topic: "orders"}, func(string, string) {})(client.Sent{}, err)
		_, done := o.Handling(t.Context(), "billing", &client.Delivery{})
		done(err)
		for range 2 {
			span := <-spans
			require.Contains(t, span.Attributes(), semconv.ErrorTypeKey.String(want))
			require.Equal(t, sdktrace.Status{Code: codes.Error, Description: err.Error()}, span.Status())
		}
	}
}
