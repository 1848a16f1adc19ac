package sqldb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// Runner runs SQL statements. It is a *sql.DB, *sql.Conn or *sql.Tx.
type Runner interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// Exec runs a statement, written as for [Dialect.SQL], and returns the number of changed rows. On a *sql.DB, where the statement is a whole
// transaction, conflicts are retried as by [Retry].
func (d Dialect) Exec(ctx context.Context, on Runner, statement string, args ...any) (n int64, err error) {
	err = retryIfOutsideTx(ctx, on, statement, func() error {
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
	err := retryIfOutsideTx(ctx, on, statement, func() (err error) {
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

// QueryCommitted is like [Dialect.Query], but sees only committed data, even if MySQL's sessions are set to READ UNCOMMITTED.
func (d Dialect) QueryCommitted(ctx context.Context, db *sql.DB, row func(scan func(into ...any) error) error, statement string, args ...any) error {
	if d != MySQL {
		return d.Query(ctx, db, row, statement, args...)
	}
	return runPlainTransaction(ctx, db, &sql.TxOptions{Isolation: sql.LevelReadCommitted}, func(tx *sql.Tx) error { return d.Query(ctx, tx, row, statement, args...) })
}

// retryIfOutsideTx calls do, which runs statement. After a [Conflict] it calls do again, but only if statement is a single statement on a
// *sql.DB. In other cases, earlier statements of the transaction might have to be repeated too.
func retryIfOutsideTx(ctx context.Context, on Runner, statement string, do func() error) error {
	if _, alone := on.(*sql.DB); alone && isSingleStatement(statement) {
		return Retry(ctx, do)
	}
	err := do()
	if sqliteBusyError.matches(err) {
		return fmt.Errorf("%w (use sqldb.Within, or open SQLite with a busy_timeout and _txlock=immediate)", err)
	}
	return err
}

// isSingleStatement reports whether the text is certainly one statement, that is, has no semicolon except at its end.
func isSingleStatement(statement string) bool {
	return !strings.Contains(strings.TrimRight(statement, "; \t\r\n"), ";")
}

// execStatements executes statements in order, without translating them, and stops at the first error.
func execStatements(ctx context.Context, on Runner, statements ...string) error {
	for _, statement := range statements {
		if _, err := on.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// scanInto returns a row callback for [Dialect.Query] that scans the row into values.
func scanInto(values ...any) func(scan func(...any) error) error {
	return func(scan func(...any) error) error { return scan(values...) }
}
