package dedupsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/sqldb"
)

// One transaction does the work and records it as done, so a payment counts once even after a crash.
func ExampleStore_OnceFor() {
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx := context.Background()
	_, err = db.Exec("CREATE TABLE account (cents INTEGER); INSERT INTO account VALUES (0)")
	check(err)
	store, err := dedupsql.New(db, sqldb.SQLite)
	check(err)
	check(store.Migrate(ctx))

	for _, topic := range []string{"card-payments", "bank-payments", "card-payments"} { // each topic has a payment 1001
		m := &client.Delivery{Queue: client.Queue{Topic: topic}, Body: []byte("1001")} // as a handler gets it
		check(sqldb.Within(ctx, db, func(tx *sql.Tx) error {
			first, err := store.OnceFor(ctx, tx, "ledger", m, string(m.Body))
			if err != nil || !first {
				return err
			}
			_, err = tx.ExecContext(ctx, "UPDATE account SET cents = cents + 100")
			return err
		}))
	}
	var cents int
	check(db.QueryRow("SELECT cents FROM account").Scan(&cents))
	fmt.Println(cents)
	// Prints: 200
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
