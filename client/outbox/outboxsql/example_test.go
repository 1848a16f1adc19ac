package outboxsql_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/client/sqldb"
)

// An order and its message are committed together, or not at all.
func ExampleStore_Put() {
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx := context.Background()
	_, err = db.Exec("CREATE TABLE orders (id INTEGER PRIMARY KEY)")
	check(err)
	store, err := outboxsql.New(db, sqldb.SQLite)
	check(err)
	check(store.Migrate(ctx))

	order := func(id int, problem error) {
		err := sqldb.Within(ctx, db, func(tx *sql.Tx) error {
			if _, err := tx.ExecContext(ctx, "INSERT INTO orders (id) VALUES (?)", id); err != nil {
				return err
			}
			if err := store.Put(ctx, tx, &client.Message{Topic: "orders", Body: fmt.Append(nil, id)}); err != nil {
				return err
			}
			return problem
		})
		fmt.Println("order", id, err)
	}
	order(1, nil)
	order(2, errors.New("no stock"))

	waiting, err := store.List(ctx, 0, 10) // outbox.Outbox sends them
	check(err)
	for _, e := range waiting {
		fmt.Printf("to be sent: %s\n", e.Message.Body)
	}
	// Prints:
	// order 1 <nil>
	// order 2 no stock
	// to be sent: 1
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
