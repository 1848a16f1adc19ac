package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
)

// ErrRolledBack means that MySQL rolled a transaction back, usually after a deadlock, and that the function passed to [Dialect.Within]
// ignored the error. The statements after that error are rolled back too.
var ErrRolledBack = errors.New("the database rolled the transaction back after an error that the function did not return")

// runMySQLTransaction calls do in a transaction, with autocommit turned off for the session. With autocommit on, MySQL would commit each
// further statement by itself after a deadlock has rolled the transaction back.
func runMySQLTransaction(ctx context.Context, db *sql.DB, opts *sql.TxOptions, do func(tx *sql.Tx) error) error {
	c, err := db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	defer c.Close()
	// ended is set once the transaction is committed or rolled back. Only then may autocommit be turned on again, because turning it on
	// commits an open transaction.
	ended := false
	defer func() {
		if !ended || execStatements(ctx, c, "SET autocommit = 1") != nil {
			discardConn(c)
		}
	}()
	if err := execStatements(ctx, c, "SET autocommit = 0"); err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	// With a cancellable context, database/sql would roll back in a goroutine that this function cannot wait for.
	tx, err := c.BeginTx(context.WithoutCancel(ctx), opts)
	if err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	rollBack := sync.OnceValue(tx.Rollback)
	defer func() { ended = rollBack() == nil || ended }()
	defer context.AfterFunc(ctx, func() { _ = rollBack() })()
	if err := detectRollback(ctx, tx, do); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	ended = true
	return nil
}

// detectRollback calls do, and fails if MySQL has rolled the transaction back meanwhile, which COMMIT would not report. It sets a savepoint
// before do; if the savepoint is gone afterwards, the transaction has ended. The session's count of rollbacks then tells whether the cause
// was a rollback, or the implicit commit of a statement such as CREATE TABLE.
func detectRollback(ctx context.Context, tx *sql.Tx, do func(tx *sql.Tx) error) error {
	before, err := rollbackCount(ctx, tx)
	if err == nil {
		err = execStatements(ctx, tx, "SAVEPOINT metaq_within")
	}
	if err != nil {
		return fmt.Errorf("begin transaction: %w", err)
	}
	if err := do(tx); err != nil {
		return err
	}
	if err = execStatements(ctx, tx, "RELEASE SAVEPOINT metaq_within"); noSavepointError.matches(err) {
		var after string
		if after, err = rollbackCount(ctx, tx); err == nil && (after != before || after == "") {
			err = ErrRolledBack
		}
	}
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// rollbackCount returns how many statements and transactions the session has rolled back, or "" if the server does not count them.
func rollbackCount(ctx context.Context, tx *sql.Tx) (count string, err error) {
	err = MySQL.Query(ctx, tx, scanInto(new(string), &count), "SHOW SESSION STATUS LIKE 'Handler_rollback'")
	return count, err
}
