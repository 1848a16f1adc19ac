package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"
)

// The lock that serializes migrations. All versions must use the same lock.
const (
	postgresLock = "7163517"
	mySQLLock    = "'metaq_schema'"
)

var errMigrating = errors.New("it was not given: another session is migrating")

// unlocking bounds how long it takes to give the lock back. Then the connection is closed, which does so too.
const unlocking = 10 * time.Second

// locked calls do under the migration lock, and then commits or rolls back.
func (d Dialect) locked(ctx context.Context, c *sql.Conn, do func() error) (err error) {
	defer func() { d.unlock(ctx, c, err != nil) }()
	if err := d.lock(ctx, c); err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	if err := do(); err != nil {
		return err
	}
	if d == SQLite {
		return insist(ctx, c, "COMMIT")
	}
	return run(ctx, c, "COMMIT")
}

// lock begins a transaction that has the lock, for a proxy may give the session to somebody else afterwards. Only MySQL's belongs to the session,
// because each change of a table ends the transaction.
func (d Dialect) lock(ctx context.Context, c *sql.Conn) error {
	ask := func(query string) error {
		var given sql.NullBool
		if err := d.Query(ctx, c, into(&given), query); err != nil || given.Bool {
			return err
		}
		return errMigrating
	}
	switch d {
	case SQLite:
		return insist(ctx, c, "BEGIN IMMEDIATE")
	case MySQL:
		return ask(fmt.Sprintf("SELECT GET_LOCK(%s, %d)", mySQLLock, patience/time.Second))
	}
	return Retry(ctx, func() error { // waiting in the server would occupy a connection of the proxy
		// At a higher level, the snapshot would be older than the lock.
		if err := run(ctx, c, "BEGIN ISOLATION LEVEL READ COMMITTED"); err != nil {
			return err
		}
		if err := ask("SELECT pg_try_advisory_xact_lock(" + postgresLock + ")"); err != nil {
			return errors.Join(err, run(ctx, c, "ROLLBACK"))
		}
		return nil
	})
}

// unlock sees to it that no lock and no transaction goes back into the pool with the connection.
func (d Dialect) unlock(ctx context.Context, c *sql.Conn, rollBack bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlocking)
	defer cancel()
	var statements []string
	if rollBack {
		statements = append(statements, "ROLLBACK")
	}
	if d == MySQL {
		statements = append(statements, "SELECT RELEASE_LOCK("+mySQLLock+")")
	}
	if run(ctx, c, statements...) != nil && d != SQLite { // which complains when it has rolled back by itself
		discard(c)
	}
}

// betweenTransactions runs a statement that PostgreSQL allows in no transaction. The session has the lock meanwhile.
func betweenTransactions(ctx context.Context, c *sql.Conn, statement string) error {
	const key = "(" + postgresLock + ")"
	err := run(ctx, c, "SELECT pg_advisory_lock"+key, "COMMIT", statement, "BEGIN", "SELECT pg_advisory_xact_lock"+key, "SELECT pg_advisory_unlock"+key)
	if err != nil {
		discard(c)
	}
	return err
}

// discard ends the session of a connection.
func discard(c *sql.Conn) {
	_ = c.Raw(func(any) error { return driver.ErrBadConn }) // it returns that error
}
