package sqldb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// errorKind describes how each database reports one kind of error. The package imports no driver, so it cannot use the drivers' error
// types.
type errorKind struct {
	postgres []string // SQLSTATE codes
	mySQL    []string // error numbers
	sqlite   []string // substrings of the error message
}

var (
	sqliteBusyError     = errorKind{sqlite: []string{"database is locked", "database table is locked", "database schema is locked"}}
	txAbortedError      = errorKind{postgres: []string{"40001", "40P01"}, mySQL: []string{"1213", "1020"}}
	readOnlyError       = errorKind{sqlite: []string{"readonly database"}}
	alreadyExistsError  = errorKind{[]string{"42P07", "42701", "42710"}, []string{"1050", "1060", "1061"}, []string{"already exists", "duplicate column name"}}
	duplicateKeyError   = errorKind{[]string{"23505"}, []string{"1062"}, []string{"UNIQUE constraint failed"}}
	noSavepointError    = errorKind{mySQL: []string{"1305"}}
	notAllowedInTxError = errorKind{postgres: []string{"25001"}} // the statement cannot run in a transaction
)

func (f errorKind) matches(err error) bool {
	if err == nil {
		return false
	}
	if e, ok := errors.AsType[interface {
		error
		SQLState() string
	}](err); ok {
		return slices.Contains(f.postgres, e.SQLState())
	}
	has := func(part string) bool { return strings.Contains(err.Error(), part) }
	numbered := func(n string) bool { return has("Error "+n+" (") || has("Error "+n+":") }
	return slices.ContainsFunc(f.mySQL, numbered) || slices.ContainsFunc(f.sqlite, has)
}

// Conflict reports whether a transaction failed only because of concurrent transactions: a deadlock, a serialization failure or a locked
// SQLite file. The transaction must be rolled back, and may succeed if it is run again.
func Conflict(err error) bool {
	return txAbortedError.matches(err) || sqliteBusyError.matches(err) || errors.Is(err, errMigrationLockBusy)
}

// maxConflictWait is how long conflicts are retried, and how long a migration waits for another migration.
const maxConflictWait = time.Minute

// Retry calls do, which must run a whole transaction, and repeats it after short random pauses while it fails with a [Conflict]. It stops
// after a minute or when ctx ends, and returns the last error.
func Retry(ctx context.Context, do func() error) error {
	start := time.Now()
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		err := do()
		if !Conflict(err) || time.Since(start) >= maxConflictWait {
			return err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}
