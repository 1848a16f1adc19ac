package sqldb_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client/sqldb"
)

// A package keeps its tables in the application's database. Later versions append statements, and Migrate applies the missing ones.
func ExampleMigrate() {
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx := context.Background()
	steps := []string{"CREATE TABLE metaq_notes (id {serial}, body {bytes})"}
	for _, version := range [][]string{steps, append(steps, "ALTER TABLE metaq_notes ADD COLUMN title VARCHAR(99)")} {
		check(sqldb.Migrate(ctx, db, sqldb.SQLite, "notes", version))
	}
	n, err := sqldb.SQLite.Exec(ctx, db, "INSERT INTO metaq_notes (title) VALUES (?)", "shopping")
	fmt.Println(n, err)
	// Prints: 1 <nil>
}

// A transaction that the database aborts because of others is run again, from its beginning.
func ExampleRetry() {
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx, d := context.Background(), sqldb.SQLite
	steps := []string{"CREATE TABLE main.visits (n INTEGER)", d.CreateIndex("main.visits", "n", "n")}
	check(sqldb.MigrateTable(ctx, db, d, "main.visits", steps))
	visit := func(tx *sql.Tx) error {
		var before int
		if err := tx.QueryRowContext(ctx, "SELECT COUNT(*) FROM visits").Scan(&before); err != nil {
			return err
		}
		_, err := d.Exec(ctx, tx, "INSERT INTO visits VALUES (?)", before+1)
		return err
	}
	fmt.Println(sqldb.Retry(ctx, func() error { return d.Within(ctx, db, visit) }))
	// Prints: <nil>
}

// A deposit that reads the balance before it writes needs a higher isolation level than most databases have by default.
func ExampleDialect_WithinAt() {
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx, d := context.Background(), sqldb.SQLite
	_, err = db.Exec("CREATE TABLE account (cents INTEGER); INSERT INTO account VALUES (0)")
	check(err)
	deposit := func(tx *sql.Tx) error {
		var cents int
		if err := tx.QueryRowContext(ctx, "SELECT cents FROM account").Scan(&cents); err != nil {
			return err
		}
		_, err := d.Exec(ctx, tx, "UPDATE account SET cents = ?", cents+100)
		return err
	}
	fmt.Println(sqldb.Retry(ctx, func() error { return d.WithinAt(ctx, db, sql.LevelSerializable, deposit) }))
	// Prints: <nil>
}

func ExampleDialect_SQL() {
	fmt.Println(sqldb.Postgres.SQL("{insert new} t (a, b) VALUES (?, ?) {or leave}"))
	fmt.Println(sqldb.MySQL.SQL("{insert new} t (a, b) VALUES (?, ?) {or leave}"))
	// Output:
	// INSERT INTO t (a, b) VALUES ($1, $2) ON CONFLICT DO NOTHING
	// INSERT IGNORE INTO t (a, b) VALUES (?, ?)
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
