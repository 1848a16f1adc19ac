package bodies_test

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/bodies"
)

// A folder that producers and consumers share has the films; the servers have messages that say where.
func ExampleDir() {
	dir, err := os.MkdirTemp("", "bodies-")
	check(err)
	defer os.RemoveAll(dir)
	store, err := bodies.Dir(dir)
	check(err)
	c, err := client.New("127.0.0.1:9876", client.WithBodyStore(store))
	check(err)
	defer c.Close()

	p, err := c.Producer(client.LargeBodies(1<<20), client.Compress(client.NoCompression, 0))
	check(err)
	_, err = p.Send(context.Background(), &client.Message{Topic: "films", Body: bytes.Repeat([]byte("film"), 5<<18)})
	check(err)
	got := make(chan int)
	_, err = c.Consumer("viewers", func(_ context.Context, d *client.Delivery) error {
		got <- len(d.Body) >> 20
		return nil
	}, client.Subscribe("films", ""), client.FromFirst())
	check(err)
	files, err := os.ReadDir(dir)
	check(err)
	fmt.Println(<-got, "MiB,", len(files), "file")
	// Prints: 5 MiB, 1 file
}

// A bucket is used in the same way: give it to client.WithBodyStore.
func ExampleS3() {
	store, err := bodies.S3("http://127.0.0.1:9000/large", "access key", "secret key")
	check(err)
	ctx := context.Background()
	ref, err := store.Put(ctx, "7F0000010000", []byte("film"))
	check(err)
	body, err := store.Get(ctx, ref)
	fmt.Printf("%s %v\n", body, err)
	// Prints: film <nil>
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
