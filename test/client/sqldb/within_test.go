package sqldb_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

func TestSQLiteTransactionsThatReadFirstWaitForEachOther(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		testdb.Exec(t, db, d, "CREATE TABLE counter (n INTEGER)", "INSERT INTO counter VALUES (0)")
		var calls atomic.Int32
		testdb.Together(t, 8, func(int) (err error) {
			for range 10 {
				err = errors.Join(err, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
					calls.Add(1)
					var n int
					if err := tx.QueryRow("SELECT n FROM counter").Scan(&n); err != nil {
						return err
					}
					_, err := tx.Exec("UPDATE counter SET n = ?", n+1)
					return err
				}))
			}
			return err
		})
		require.EqualValues(t, 80, testdb.Number(t, db, d, "SELECT n FROM counter"))
		require.EqualValues(t, 80, calls.Load())
	}, sqldb.SQLite)
}

func TestWithinLeavesNothingBehind(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		testdb.Exec(t, db, d, "CREATE TABLE things (n INTEGER)")
		insert := func(ctx context.Context, then func() error) error {
			return d.Within(ctx, db, func(tx *sql.Tx) error {
				testdb.Exec(t, tx, d, "INSERT INTO things VALUES (1)")
				return then()
			})
		}
		require.ErrorIs(t, insert(t.Context(), func() error { return sql.ErrNoRows }), sql.ErrNoRows)
		require.Panics(t, func() { _ = insert(t.Context(), func() error { panic("oh") }) })
		ctx, cancel := context.WithCancel(t.Context())
		require.Error(t, insert(ctx, func() error { cancel(); return nil }))
		require.NoError(t, insert(t.Context(), func() error { return nil }))
		require.EqualValues(t, 1, testdb.Number(t, db, d, "SELECT COUNT(*) FROM things"))
		if d == sqldb.SQLite {
			testdb.Exec(t, db, d, "PRAGMA query_only = 1")
			require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error { return tx.QueryRow("SELECT n FROM things").Scan(new(int)) }))
		}
	})
}

func TestRetryAfterADeadlock(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		testdb.Exec(t, db, d, "CREATE TABLE counter (id INTEGER PRIMARY KEY, n INTEGER)", "INSERT INTO counter VALUES (0, 0), (1, 0)")
		var both sync.WaitGroup
		both.Add(2)
		var calls atomic.Int32
		testdb.Together(t, 2, func(i int) error {
			meet := sync.OnceFunc(func() { both.Done(); both.Wait() })
			return sqldb.Retry(t.Context(), func() error {
				calls.Add(1)
				return d.Within(t.Context(), db, func(tx *sql.Tx) error {
					_, err := d.Exec(t.Context(), tx, "UPDATE counter SET n = n + 1 WHERE id = ?", i)
					meet()
					if err == nil {
						_, err = d.Exec(t.Context(), tx, "UPDATE counter SET n = n + 1 WHERE id = ?", 1-i)
					}
					return err
				})
			})
		})
		require.Greater(t, calls.Load(), int32(2))
		require.EqualValues(t, 2, testdb.Number(t, db, d, "SELECT COUNT(*) FROM counter WHERE n = 2"))
	}, sqldb.Postgres, sqldb.MySQL)
}

func TestRetryEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, locked := time.Now(), errors.New("database is locked")
		require.ErrorIs(t, sqldb.Retry(t.Context(), func() error { return sql.ErrNoRows }), sql.ErrNoRows)
		require.Zero(t, time.Since(start))
		require.ErrorIs(t, sqldb.Retry(t.Context(), func() error { return locked }), locked)
		require.Equal(t, time.Minute, time.Since(start).Truncate(time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := sqldb.Retry(ctx, func() error { return locked })
		require.ErrorIs(t, err, locked)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestSerializableDepositsAreNotLost(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		testdb.Exec(t, db, d, "CREATE TABLE account (n INTEGER)", "INSERT INTO account VALUES (0)")
		require.ErrorContains(t, d.WithinAt(t.Context(), db, sql.LevelLinearizable, nil), "isolation")
		var all sync.WaitGroup
		all.Add(3)
		testdb.Together(t, 3, func(int) error {
			meet := sync.OnceFunc(func() { all.Done(); all.Wait() })
			return sqldb.Retry(t.Context(), func() error {
				return d.WithinAt(t.Context(), db, sql.LevelSerializable, func(tx *sql.Tx) error {
					var n int
					err := tx.QueryRow("SELECT n FROM account").Scan(&n)
					meet()
					if err == nil {
						_, err = d.Exec(t.Context(), tx, "UPDATE account SET n = ?", n+1)
					}
					return err
				})
			})
		})
		require.EqualValues(t, 3, testdb.Number(t, db, d, "SELECT n FROM account"))
	}, sqldb.Postgres, sqldb.MySQL)
}

func TestOnlyARollbackFailsATransactionOfMySQL(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		abort := testdb.Aborter(t, db, d)
		require.ErrorIs(t, d.Within(t.Context(), db, func(tx *sql.Tx) error { abort(tx); return nil }), sqldb.ErrRolledBack)
		db.SetMaxOpenConns(1)
		for i, statements := range [][]string{
			{"INSERT INTO contested VALUES (3, 0)", "CREATE TABLE things (n INTEGER PRIMARY KEY)", "INSERT INTO things VALUES (1)"},
			{"INSERT INTO things VALUES (2)", "INSERT INTO things VALUES (2)"},
			{"SAVEPOINT own", "DELETE FROM things", "ROLLBACK TO own", "RELEASE SAVEPOINT own", "INSERT INTO things VALUES (3)"},
		} {
			require.NoError(t, d.Within(t.Context(), db, func(tx *sql.Tx) error {
				for _, statement := range statements {
					_, _ = tx.Exec(statement)
				}
				return nil
			}))
			require.EqualValues(t, i+1, testdb.Number(t, db, d, "SELECT COUNT(*) FROM things"))
		}
	}, sqldb.MySQL)
}

func TestAutocommitIsOnAfterEachEndOfATransaction(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, do := range []func(*sql.Tx) error{
			func(*sql.Tx) error { return nil },
			func(*sql.Tx) error { return sql.ErrNoRows },
			(*sql.Tx).Rollback,
			func(*sql.Tx) error { cancel(); return nil },
		} {
			_ = d.Within(ctx, db, do)
			require.EqualValues(t, 1, testdb.Number(t, db, d, "SELECT @@autocommit + 0"))
		}
	}, sqldb.MySQL)
}
