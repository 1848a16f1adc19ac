package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"
)

// The identifiers of the advisory lock that serializes migrations. They must never change, so that different releases exclude each other.
const (
	postgresMigrationLockID = "7163517"
	mySQLMigrationLockName  = "'metaq_schema'"
)

var errMigrationLockBusy = errors.New("another session is migrating the tables")

// unlockTimeout limits the time for releasing the migration lock. After the timeout the connection is closed, which also releases the lock.
const unlockTimeout = 10 * time.Second

// withMigrationLock calls do in a transaction on c while holding the lock that serializes migrations. It commits if do succeeds, and rolls
// back otherwise.
func (d Dialect) withMigrationLock(ctx context.Context, c *sql.Conn, do func() error) (err error) {
	defer func() { d.releaseMigrationLock(ctx, c, err != nil) }()
	if err := d.acquireMigrationLock(ctx, c); err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	if err := do(); err != nil {
		return err
	}
	if d == SQLite {
		return retryWhileLocked(ctx, c, "COMMIT")
	}
	return execStatements(ctx, c, "COMMIT")
}

// acquireMigrationLock takes the lock that serializes migrations. With PostgreSQL and SQLite it begins a transaction that owns the lock; a
// session lock would be unsafe, because a pooling proxy may give the session to another client after the transaction. With MySQL the
// session owns the lock, because each schema change ends the transaction.
func (d Dialect) acquireMigrationLock(ctx context.Context, c *sql.Conn) error {
	tryLock := func(query string) error {
		var granted sql.NullBool
		if err := d.Query(ctx, c, scanInto(&granted), query); err != nil || granted.Bool {
			return err
		}
		return errMigrationLockBusy
	}
	switch d {
	case SQLite:
		return retryWhileLocked(ctx, c, "BEGIN IMMEDIATE")
	case MySQL:
		return tryLock(fmt.Sprintf("SELECT GET_LOCK(%s, %d)", mySQLMigrationLockName, maxConflictWait/time.Second))
	}
	return Retry(ctx, func() error { // poll for the lock, because a blocking wait would occupy a connection of a pooling proxy
		// Use READ COMMITTED. At a higher isolation level, the transaction's snapshot would be taken before the lock is acquired, and could
		// miss the changes of the lock's previous owner.
		if err := execStatements(ctx, c, "BEGIN ISOLATION LEVEL READ COMMITTED"); err != nil {
			return err
		}
		if err := tryLock("SELECT pg_try_advisory_xact_lock(" + postgresMigrationLockID + ")"); err != nil {
			return errors.Join(err, execStatements(ctx, c, "ROLLBACK"))
		}
		return nil
	})
}

// releaseMigrationLock makes sure that the connection returns to the pool without the migration lock or an open transaction.
func (d Dialect) releaseMigrationLock(ctx context.Context, c *sql.Conn, rollBack bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	var statements []string
	if rollBack {
		statements = append(statements, "ROLLBACK")
	}
	if d == MySQL {
		statements = append(statements, "SELECT RELEASE_LOCK("+mySQLMigrationLockName+")")
	}
	// After a failure, close the connection, which may still have the lock. SQLite is exempt: there, ROLLBACK fails harmlessly if the
	// transaction was already rolled back automatically.
	if execStatements(ctx, c, statements...) != nil && d != SQLite {
		discardConn(c)
	}
}

// runOutsideTransaction runs a statement that PostgreSQL does not allow in a transaction. It commits the current transaction first and
// begins another afterwards. Between the two transactions, a session-level lock keeps other migrations out.
func runOutsideTransaction(ctx context.Context, c *sql.Conn, statement string) error {
	const key = "(" + postgresMigrationLockID + ")"
	err := execStatements(ctx, c, "SELECT pg_advisory_lock"+key, "COMMIT", statement, "BEGIN", "SELECT pg_advisory_xact_lock"+key, "SELECT pg_advisory_unlock"+key)
	if err != nil {
		discardConn(c)
	}
	return err
}

// discardConn closes the underlying connection instead of returning it to the pool, which ends the database session.
func discardConn(c *sql.Conn) {
	_ = c.Raw(func(any) error { return driver.ErrBadConn }) // returning ErrBadConn makes database/sql close the connection
}
