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

// Large bodies are stored in a folder that producers and consumers share. The servers store only references to them.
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

// The function is called for each request, so it can return renewed temporary credentials.
func ExampleNewBucket() {
	keys := func(context.Context) (bodies.Keys, error) { // ask your cloud's SDK here
		return bodies.Keys{Access: "access key", Secret: "secret key", Token: "session token"}, nil
	}
	store, err := bodies.NewBucket("http://127.0.0.1:9000/large?region=eu-west-1", bodies.WithKeys(keys))
	check(err)
	fmt.Println(store.Put(context.Background(), "7F0000010000", []byte("film")))
	// Prints: 7F0000010000 <nil>
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
