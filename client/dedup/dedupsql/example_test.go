package dedupsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/sqldb"
)

// The work and the note that it is done are in one transaction: whatever dies when, a payment counts once.
func ExampleStore_Once() {
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx := context.Background()
	_, err = db.Exec("CREATE TABLE account (cents INTEGER); INSERT INTO account VALUES (0)")
	check(err)
	store, err := dedupsql.New(db, sqldb.SQLite)
	check(err)
	check(store.Migrate(ctx))

	for _, payment := range []string{"A1", "A2", "A1"} { // in a handler: its Delivery.ID
		check(sqldb.Within(ctx, db, func(tx *sql.Tx) error {
			first, err := store.Once(ctx, tx, "ledger", payment)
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
