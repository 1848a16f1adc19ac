package testdb

import (
	"database/sql"
	"testing"

	"github.com/metaqio/metaq/client/sqldb"
)

// Aborter returns a function that has the database abort a transaction, and ignores the error as a careless application does.
// On MySQL that takes a deadlock, and so a second connection.
func Aborter(t *testing.T, db *sql.DB, d sqldb.Dialect) func(tx *sql.Tx) {
	t.Helper()
	Exec(t, db, d, "CREATE TABLE contested (id INTEGER PRIMARY KEY, n INTEGER)", "INSERT INTO contested VALUES (1, 0), (2, 0)")
	return func(tx *sql.Tx) {
		var err error
		switch d {
		case sqldb.Postgres:
			_, err = tx.ExecContext(t.Context(), "INSERT INTO contested VALUES (1, 0)")
		case sqldb.SQLite:
			_, err = tx.ExecContext(t.Context(), "INSERT OR ROLLBACK INTO contested VALUES (1, 0)")
		case sqldb.MySQL:
			err = deadlock(t, db, tx)
		}
		if err == nil {
			t.Fatal("the transaction was not aborted")
		}
	}
}

func deadlock(t *testing.T, db *sql.DB, victim *sql.Tx) error {
	t.Helper()
	const update = "UPDATE contested SET n = n + 1 WHERE id = "
	winner, err := db.BeginTx(t.Context(), nil)
	must(t, err)
	for range 50 { // InnoDB rolls back the transaction with fewer changes
		Exec(t, winner, sqldb.MySQL, update+"2")
	}
	Exec(t, victim, sqldb.MySQL, update+"1")
	won := make(chan error, 1)
	go func() {
		_, err := winner.ExecContext(t.Context(), update+"1")
		won <- err
	}()
	_, err = victim.ExecContext(t.Context(), update+"2")
	must(t, <-won)
	must(t, winner.Rollback())
	return err
}
