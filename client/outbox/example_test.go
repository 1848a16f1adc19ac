package outbox_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxfile"
	"github.com/metaqio/metaq/metaqtest"
)

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// The servers are unreachable, so the order waits in a file until it can be sent.
func Example() {
	server := metaqtest.New()
	defer server.Close()
	dir, err := os.MkdirTemp("", "outbox-")
	check(err)
	defer os.RemoveAll(dir)

	c, err := client.New(server.Addr(), client.WithLogger(nil))
	check(err)
	defer c.Close()
	p, err := c.Producer(client.SendLimit(100 * time.Millisecond))
	check(err)
	store, err := outboxfile.Open(filepath.Join(dir, "outbox"))
	check(err)
	defer store.Close()
	box, err := outbox.New(p, store, outbox.WithLogger(slog.New(slog.DiscardHandler)))
	check(err)

	server.RefuseConnections(true)
	ctx, stop := context.WithCancel(context.Background())
	_, kept, err := box.Send(ctx, &client.Message{Topic: "orders", Body: []byte("a book")})
	fmt.Println("kept:", kept, err)
	server.RefuseConnections(false)

	ended := make(chan error)
	go func() { ended <- box.Run(ctx) }() // sends what waits, as long as the program runs
	_, err = c.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		fmt.Printf("sold: %s\n", d.Body)
		stop()
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	check(err)
	check(<-ended)
	// Output:
	// kept: true <nil>
	// sold: a book
}
