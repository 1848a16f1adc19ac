package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/metaqio/metaq/client"
)

func main() {
	c, err := client.New("127.0.0.1:9876")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = c.Close() }()

	p, err := c.Producer()
	if err != nil {
		log.Fatal(err)
	}
	ctx, done := context.WithCancel(context.Background())
	defer done()
	if _, err := p.Send(ctx, &client.Message{Topic: "Hello", Body: []byte("hello from Go")}); err != nil {
		log.Fatal(err)
	}

	show := func(_ context.Context, d *client.Delivery) error {
		fmt.Fprintln(os.Stdout, string(d.Body))
		done()
		return nil
	}
	if _, err := c.Consumer("listeners", show, client.Subscribe("Hello", ""), client.FromFirst()); err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	// Output: hello from Go
}
