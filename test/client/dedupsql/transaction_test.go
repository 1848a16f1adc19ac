package dedupsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

func TestAnIgnoredAbortFailsTheMessage(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, abort := migrated(t, db, d), testdb.Aborter(t, db, d)
		testdb.Exec(t, db, d, "CREATE TABLE bills (n INTEGER)")
		require.Error(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
			require.NoError(t, bill(t.Context(), s, 1)(tx))
			abort(tx)
			if d != sqldb.SQLite { // which commits such a statement
				_, _ = tx.Exec("INSERT INTO bills VALUES (2)")
			}
			return nil
		}))
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM bills"))
		require.True(t, once(t, db, s, "1"))
	})
}

func TestOnceAfterTheCommitIsAnError(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		var ended *sql.Tx
		require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error { ended = tx; return nil }))
		require.ErrorIs(t, bill(t.Context(), s, 1)(ended), sql.ErrTxDone)
	})
}

func TestManyHandlersShareOneConnection(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		s := migrated(t, db, d)
		testdb.Exec(t, db, d, "CREATE TABLE bills (n INTEGER)")
		handlers, err := dedup.New("G", s, dedup.By(func(m *client.Delivery) string { return fmt.Sprint(m.Offset) }))
		require.NoError(t, err)
		handle := handlers.Handler(func(ctx context.Context, m *client.Delivery) error {
			return sqldb.Within(ctx, db, bill(ctx, s, int(m.Offset)))
		})
		testdb.Together(t, 20, func(i int) error {
			return handle(t.Context(), &client.Delivery{Queue: client.Queue{Topic: "orders"}, Offset: int64(i)})
		})
		require.EqualValues(t, 20, testdb.Number(t, db, d, "SELECT COUNT(*) FROM bills"))
	})
}

func insertExpired(t *testing.T, db *sql.DB, d sqldb.Dialect, n int) {
	t.Helper()
	rows := make([]string, n)
	for i := range rows {
		rows[i] = fmt.Sprintf("('G/%d', 'done', 1)", i)
	}
	testdb.Exec(t, db, d, "INSERT INTO metaq_dedup VALUES "+strings.Join(rows, ", "))
}

func TestOnceForDeletesExpiredRows(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		s := migrated(t, db, d)
		insertExpired(t, db, d, 700)
		require.True(t, once(t, db, s, "a"))
		require.EqualValues(t, 701, testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_dedup"), "programs that use Once alone keep their records")
		for range 2 {
			require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
				_, err := s.OnceFor(t.Context(), tx, "G", &client.Delivery{}, "b")
				return err
			}))
		}
		require.Eventually(t, func() bool { return testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_dedup") == 2 }, time.Minute, 10*time.Millisecond)
	})
}

func TestDeleteExpired(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		insertExpired(t, db, d, 1200)
		require.NoError(t, s.Finish(t.Context(), "G/a", "holder"))
		require.NoError(t, s.DeleteExpired(t.Context()))
		require.EqualValues(t, 1, testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_dedup"))
	})
}
