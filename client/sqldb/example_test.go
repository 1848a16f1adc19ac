package sqldb_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/internal/testdb"
)

// A package keeps its tables in the application's database. Later versions add statements at the end, and each database gets those that it lacks.
func ExampleMigrate() {
	db, remove := testdb.Empty()
	defer remove()
	ctx := context.Background()
	steps := []string{"CREATE TABLE metaq_notes (id {serial}, body {bytes})"}
	for _, version := range [][]string{steps, append(steps, "ALTER TABLE metaq_notes ADD COLUMN title VARCHAR(99)")} {
		if err := sqldb.Migrate(ctx, db, sqldb.SQLite, "notes", version); err != nil {
			log.Panic(err)
		}
	}
	n, err := sqldb.SQLite.Exec(ctx, db, "INSERT INTO metaq_notes (title) VALUES (?)", "shopping")
	fmt.Println(n, err)
	// Output: 1 <nil>
}

// A transaction that the database aborts because of others is run again, from its beginning.
func ExampleRetry() {
	db, remove := testdb.Empty()
	defer remove()
	ctx, d := context.Background(), sqldb.SQLite
	steps := []string{"CREATE TABLE main.visits (n INTEGER)", d.CreateIndex("main.visits", "n", "n")}
	if err := sqldb.MigrateTable(ctx, db, d, "main.visits", steps); err != nil {
		log.Panic(err)
	}
	visit := func(tx *sql.Tx) error {
		var before int
		if err := tx.QueryRowContext(ctx, "SELECT COUNT(*) FROM visits").Scan(&before); err != nil {
			return err
		}
		_, err := d.Exec(ctx, tx, "INSERT INTO visits VALUES (?)", before+1)
		return err
	}
	fmt.Println(sqldb.Retry(ctx, func() error { return d.Within(ctx, db, visit) }))
	// Output: <nil>
}
