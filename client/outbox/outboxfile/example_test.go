package outboxfile_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox/outboxfile"
)

// Added messages survive a restart of the process.
func ExampleOpen() {
	dir, err := os.MkdirTemp("", "outbox-")
	check(err)
	defer os.RemoveAll(dir)
	ctx := context.Background()

	store, err := outboxfile.Open(filepath.Join(dir, "outbox"), outboxfile.Max(10_000, 64<<20))
	check(err)
	check(store.Add(ctx, &client.Message{Topic: "orders", Body: []byte("a book")}))
	check(store.Close())

	store, err = outboxfile.Open(filepath.Join(dir, "outbox"))
	check(err)
	defer store.Close()
	waiting, err := store.List(ctx, 0, 10)
	check(err)
	for _, e := range waiting {
		fmt.Printf("%s: %s\n", e.Message.Topic, e.Message.Body)
	}
	// Output: orders: a book
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
