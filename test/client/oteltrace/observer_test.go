package oteltrace_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/oteltrace"
	"github.com/metaqio/metaq/metaqtest"
)

func TestSpansGoOnAcrossTheServer(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	c, err := client.New(metaqtest.Start(t).Addr(), client.WithLogger(nil), client.WithObserver(oteltrace.New(oteltrace.WithProvider(provider))))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	ctx, request := provider.Tracer("test").Start(t.Context(), "request")
	_, err = p.Send(ctx, &client.Message{Topic: "orders", Body: []byte("x")})
	require.NoError(t, err)
	request.End()
	handled := make(chan trace.SpanContext, 1)
	_, err = c.Consumer("billing", func(ctx context.Context, _ *client.Delivery) error {
		handled <- trace.SpanContextFromContext(ctx)
		return client.DeadLetter(errors.New("no money"))
	}, client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	require.Equal(t, request.SpanContext().TraceID(), (<-handled).TraceID())
	require.Eventually(t, func() bool { return len(spans.Ended()) == 3 }, time.Minute, time.Millisecond)
	byName := map[string]sdktrace.ReadOnlySpan{}
	for _, s := range spans.Ended() {
		byName[s.Name()] = s
	}
	send, process := byName["send orders"], byName["process orders"]
	require.Equal(t, request.SpanContext().SpanID(), send.Parent().SpanID())
	require.Equal(t, send.SpanContext().SpanID(), process.Parent().SpanID())
	require.Equal(t, "no money", process.Status().Description)
}
