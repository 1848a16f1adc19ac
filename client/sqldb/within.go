package sqldb

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"strings"
)

// Within calls do in a transaction, like [Dialect.Within], for callers that do not know the dialect. It recognizes SQLite and MySQL by the
// name of the driver's package, which does not work for wrapped drivers.
func Within(ctx context.Context, db *sql.DB, do func(tx *sql.Tx) error) error {
	driver := reflect.TypeOf(db.Driver())
	if driver != nil && driver.Kind() == reflect.Pointer {
		driver = driver.Elem()
	}
	d := Postgres
	switch {
	case driver == nil:
	case strings.Contains(driver.PkgPath(), "sqlite"):
		d = SQLite
	case strings.Contains(driver.PkgPath(), "mysql"):
		d = MySQL
	}
	return d.Within(ctx, db, do)
}

// Within calls do once in a transaction and commits it, or rolls it back after an error or a panic. See [Retry] for deadlocks and
// serialization failures. If do ignores an error with which the database has aborted the transaction, Within fails: on MySQL with
// [ErrRolledBack], elsewhere with the driver's error.
//
// With SQLite it first waits up to a minute for the write lock, because a transaction that requests the lock after reading fails at once if
// another is writing.
func (d Dialect) Within(ctx context.Context, db *sql.DB, do func(tx *sql.Tx) error) error {
	return d.WithinAt(ctx, db, sql.LevelDefault, do)
}

// WithinAt calls do in a transaction, like [Dialect.Within], at the given isolation level. A level that the driver does not support is an
// error. SQLite's transactions are always serializable.
func (d Dialect) WithinAt(ctx context.Context, db *sql.DB, level sql.IsolationLevel, do func(tx *sql.Tx) error) error {
	switch d {
	case SQLite:
		return runSQLiteTransaction(ctx, db, do)
	case MySQL:
		return runMySQLTransaction(ctx, db, &sql.TxOptions{Isolation: level}, do)
	default:
		return runPlainTransaction(ctx, db, &sql.TxOptions{Isolation: level}, do)
	}
}

func runPlainTransaction(ctx context.Context, db *sql.DB, opts *sql.TxOptions, do func(tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, opts)
	if err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // for errors and panics; does nothing after a commit
	if err := do(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// runSQLiteTransaction calls do in a transaction that it controls with its own BEGIN IMMEDIATE and COMMIT statements, after rolling back
// the one that the driver began. The reason is that database/sql can neither request SQLite's write lock at the start, nor retry a commit
// that failed because of concurrent readers.
func runSQLiteTransaction(ctx context.Context, db *sql.DB, do func(tx *sql.Tx) error) error {
	var tx *sql.Tx
	err := Retry(ctx, func() (err error) {
		tx, err = db.BeginTx(ctx, nil)
		return err
	})
	if err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // for errors and panics; does nothing after a commit
	if err = retryWhileLocked(ctx, tx, "ROLLBACK", "BEGIN IMMEDIATE"); readOnlyError.matches(err) {
		err = retryWhileLocked(ctx, tx, "BEGIN")
	}
	if err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	if err := do(tx); err != nil {
		return err
	}
	if err := retryWhileLocked(ctx, tx, "COMMIT"); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if retryWhileLocked(ctx, tx, "BEGIN") == nil {
		// The driver has not noticed the COMMIT statement. Committing an empty transaction through the driver ends tx for the driver too.
		_ = tx.Commit()
	}
	return nil
}

// retryWhileLocked runs statements that begin or end an SQLite transaction, and retries each while the file is locked. ctx does not
// interrupt a running statement, because its outcome would then be unknown.
func retryWhileLocked(ctx context.Context, on Runner, statements ...string) error {
	for _, statement := range statements {
		err := Retry(ctx, func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return execStatements(context.WithoutCancel(ctx), on, statement)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
