package sqldb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// Runner is a *sql.DB, *sql.Conn or *sql.Tx.
type Runner interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// Exec runs a statement, written as for [Dialect.SQL], and returns the number of changed rows. On a *sql.DB, where the statement is a whole
// transaction, conflicts are retried as by [Retry].
func (d Dialect) Exec(ctx context.Context, on Runner, statement string, args ...any) (n int64, err error) {
	err = attempt(ctx, on, statement, func() error {
		r, err := on.ExecContext(ctx, d.SQL(statement), args...)
		if err == nil {
			n, err = r.RowsAffected()
		}
		return err
	})
	return n, err
}

// Query runs a statement, written as for [Dialect.SQL], and calls row for each result row. Until the first row arrives, conflicts are
// retried as in [Dialect.Exec].
func (d Dialect) Query(ctx context.Context, on Runner, row func(scan func(into ...any) error) error, statement string, args ...any) error {
	var rows *sql.Rows
	more := false
	err := attempt(ctx, on, statement, func() (err error) {
		if rows, err = on.QueryContext(ctx, d.SQL(statement), args...); err != nil {
			return err
		}
		if more = rows.Next(); !more {
			return rows.Err()
		}
		return nil
	})
	if err != nil {
		return err
	}
	defer rows.Close()
	for ; more; more = rows.Next() {
		if err := row(rows.Scan); err != nil {
			return err
		}
	}
	return rows.Err()
}

// QueryCommitted is [Dialect.Query] that sees only what is committed, also where MySQL's sessions are set to READ UNCOMMITTED.
func (d Dialect) QueryCommitted(ctx context.Context, db *sql.DB, row func(scan func(into ...any) error) error, statement string, args ...any) error {
	if d != MySQL {
		return d.Query(ctx, db, row, statement, args...)
	}
	return within(ctx, db, &sql.TxOptions{Isolation: sql.LevelReadCommitted}, func(tx *sql.Tx) error { return d.Query(ctx, tx, row, statement, args...) })
}

// attempt has do run a statement. A conflict can be retried here only if nothing came before: not in a transaction, nor in a list of statements.
func attempt(ctx context.Context, on Runner, statement string, do func() error) error {
	if _, alone := on.(*sql.DB); alone && single(statement) {
		return Retry(ctx, do)
	}
	err := do()
	if busy.is(err) {
		return fmt.Errorf("%w (use sqldb.Within, or open SQLite with a busy_timeout and _txlock=immediate)", err)
	}
	return err
}

// single reports whether a text surely is one statement.
func single(statement string) bool {
	return !strings.Contains(strings.TrimRight(statement, "; \t\r\n"), ";")
}

// run runs statements as they are, until one fails.
func run(ctx context.Context, on Runner, statements ...string) error {
	for _, statement := range statements {
		if _, err := on.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// into reads a row.
func into(values ...any) func(scan func(...any) error) error {
	return func(scan func(...any) error) error { return scan(values...) }
}
