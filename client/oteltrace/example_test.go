package oteltrace_test

import (
	"context"
	"fmt"
	"log"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/oteltrace"
)

// The consumer's span belongs to the trace of the request that sent the message. The spans go to the provider
// that the application has given to otel.SetTracerProvider.
func Example() {
	c, err := client.New("127.0.0.1:9876", client.WithObserver(oteltrace.New()))
	check(err)
	defer c.Close()

	header := propagation.MapCarrier{"traceparent": "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"} // of an HTTP request
	ctx := propagation.TraceContext{}.Extract(context.Background(), header)
	p, err := c.Producer()
	check(err)
	_, err = p.Send(ctx, &client.Message{Topic: "orders", Body: []byte("a book")})
	check(err)

	got := make(chan trace.TraceID)
	_, err = c.Consumer("billing", func(ctx context.Context, _ *client.Delivery) error {
		got <- trace.SpanContextFromContext(ctx).TraceID()
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	check(err)
	fmt.Println(<-got)
	// Prints: 0123456789abcdef0123456789abcdef
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
