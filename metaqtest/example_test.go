package metaqtest_test

import (
	"context"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// Advancing the clock delivers a message with a two-hour delay at once.
func ExampleServer_Advance() {
	srv := metaqtest.New() // in a test: metaqtest.Start(t)
	defer srv.Close()
	srv.Send(metaqtest.Message{Topic: "orders", Body: []byte("remind me"), Properties: map[string]string{"DELAY": "18"}})
	fmt.Println(len(srv.Messages("orders")))
	srv.Advance(2 * time.Hour)
	fmt.Println(len(srv.Messages("orders")))
	// Output:
	// 0
	// 1
}

// Acknowledged messages survive a crash.
func ExampleServer_Kill() {
	srv := metaqtest.New() // in a test: metaqtest.Start(t)
	defer srv.Close()
	srv.Send(metaqtest.Message{Topic: "orders", Body: []byte("paid")})
	srv.Kill()
	for _, m := range srv.Messages("orders") {
		fmt.Printf("%s\n", m.Body)
	}
	// Output: paid
}

// The server fails briefly. The client retries by itself, so the application sees no error.
func ExampleServer_Inject() {
	srv := metaqtest.New() // in a test: metaqtest.Start(t)
	defer srv.Close()
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 2, Code: 2, Remark: "busy"})
	c, err := client.New(srv.Addr())
	if err != nil {
		log.Panic(err)
	}
	defer c.Close()
	shop, err := c.Producer()
	if err != nil {
		log.Panic(err)
	}
	_, err = shop.Send(context.Background(), &client.Message{Topic: "orders", Body: []byte("7")})
	fmt.Println(err, len(srv.Messages("orders")), c.Stats().Resent)
	// Output: <nil> 1 2
}

// A test waits until all messages are consumed, instead of sleeping for a fixed time.
func ExampleServer_WaitLag() {
	srv := metaqtest.New() // in a test: metaqtest.Start(t)
	defer srv.Close()
	for range 3 {
		srv.Send(metaqtest.Message{Topic: "orders", Body: []byte("7")})
	}
	c, err := client.New(srv.Addr())
	if err != nil {
		log.Panic(err)
	}
	defer c.Close()
	var billed atomic.Int32
	_, err = c.Consumer("billing", func(context.Context, *client.Delivery) error {
		billed.Add(1)
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst(), client.CommitEvery(10*time.Millisecond))
	if err != nil {
		log.Panic(err)
	}
	srv.WaitLag("billing", "orders", 0)
	fmt.Println(billed.Load())
	// Output: 3
}

// The leader is killed after it has stored one message. The next send succeeds, and both messages are stored.
func ExampleCluster() {
	nodes := metaqtest.NewCluster() // in a test: metaqtest.StartCluster(t)
	defer nodes.Close()
	nodes.CreateTopic("orders", 1, "dedup=unique-key") // deduplicates, because a send without a response is repeated
	c, err := client.New(nodes.Addr())
	if err != nil {
		log.Panic(err)
	}
	defer c.Close()
	shop, err := c.Producer()
	if err != nil {
		log.Panic(err)
	}
	sent, err := shop.Send(context.Background(), &client.Message{Topic: "orders", Body: []byte("7")})
	if err != nil {
		log.Panic(err)
	}
	nodes.Leader(sent.Queue.Broker).Kill()
	_, err = shop.Send(context.Background(), &client.Message{Topic: "orders", Body: []byte("8")})
	fmt.Println(err, len(nodes.Messages("orders")))
	// Output: <nil> 2
}
