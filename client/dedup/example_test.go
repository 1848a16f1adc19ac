package dedup_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/message"
)

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// A producer got no answer in time, and has sent its order again. It is billed once.
func Example() {
	c, err := client.New("127.0.0.1:9876")
	check(err)
	defer c.Close()
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx := context.Background()
	store, err := dedupsql.New(db, sqldb.SQLite)
	check(err)
	check(store.Migrate(ctx))

	p, err := c.Producer()
	check(err)
	again := message.NewUniqueKey()
	for _, id := range []string{again, again, message.NewUniqueKey()} {
		_, err := p.Send(ctx, &client.Message{Topic: "orders", ID: id, OrderKey: "all"})
		check(err)
	}

	once, err := dedup.New("billing", store)
	check(err)
	billed := make(chan bool)
	_, err = c.Consumer("billing", once.Handler(func(_ context.Context, d *client.Delivery) error {
		billed <- d.ID() == again
		return nil
	}), client.Subscribe("orders", ""), client.Ordered(), client.FromFirst())
	check(err)
	fmt.Println(<-billed, <-billed)
	// Prints: true false
}
