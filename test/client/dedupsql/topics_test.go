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
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

func of(topic string) *client.Delivery { return &client.Delivery{Queue: client.Queue{Topic: topic}} }

func onceFor(t *testing.T, db *sql.DB, s *dedupsql.Store, topic, key string) (first bool) {
	t.Helper()
	require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) (err error) {
		first, err = s.OnceFor(t.Context(), tx, "G", of(topic), key)
		return err
	}))
	return first
}

func TestOnceForScopesKeysByTopic(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		for _, key := range []string{"1001", "1001 ", "\xff", strings.Repeat("a", 253)} {
			for _, want := range []bool{true, false} {
				require.Equal(t, want, onceFor(t, db, s, "orders", key), "%q", key)
				require.Equal(t, want, onceFor(t, db, s, "refunds", key), "%q", key)
			}
			require.False(t, once(t, db, s, key), "an earlier version sees the record")
		}
		require.True(t, once(t, db, s, "old"))
		require.False(t, onceFor(t, db, s, "orders", "old"))
		_, err := s.Claim(t.Context(), "G@/old", "a handler that looks for the marker", time.Hour)
		require.NoError(t, err)
		require.False(t, onceFor(t, db, s, "refunds", "old"))
		_, err = s.OnceFor(t.Context(), nil, "G", nil, "1001")
		require.ErrorIs(t, err, client.ErrInvalid)
	})
}

func TestAnExpiredRecordWhoseMarkerIsGoneDropsNothing(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		insertExpired(t, db, d, 1)
		require.True(t, onceFor(t, db, s, "refunds", "0"))
		require.True(t, onceFor(t, db, s, "orders", "0"))
		require.False(t, once(t, db, s, "0"))
	})
}

func TestTopicsRaceForAKey(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		ctx, s := t.Context(), migrated(t, db, d)
		testdb.Exec(t, db, d, "CREATE TABLE prices (n INTEGER)", "CREATE TABLE bills (n INTEGER, topic INTEGER, PRIMARY KEY (n, topic))")
		for n := range 10 {
			testdb.Together(t, 6, func(i int) error {
				book := func(tx *sql.Tx) error {
					if err := tx.QueryRow("SELECT COUNT(*) FROM prices").Scan(new(int)); err != nil { // takes the snapshot early
						return err
					}
					first, err := s.OnceFor(ctx, tx, "G", of(fmt.Sprint(i%3)), fmt.Sprint(n))
					if first {
						_, err = d.Exec(ctx, tx, "INSERT INTO bills VALUES (?, ?)", n, i%3)
					}
					return err
				}
				return sqldb.Retry(ctx, func() error { return d.Within(ctx, db, book) })
			})
		}
		require.EqualValues(t, 30, testdb.Number(t, db, d, "SELECT COUNT(*) FROM bills"))
	})
}

func TestOnceForWithinAHandler(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		handlers, err := dedup.New("G", s, dedup.By(func(*client.Delivery) string { return "1001" }), dedup.Remember(0))
		require.NoError(t, err)
		var firsts []bool
		handle := handlers.Handler(func(_ context.Context, m *client.Delivery) error {
			firsts = append(firsts, onceFor(t, db, s, m.Topic, "1001"))
			return nil
		})
		for _, topic := range []string{"orders", "refunds", "orders", "refunds"} {
			require.NoError(t, handle(t.Context(), of(topic)))
		}
		require.Equal(t, []bool{true, true}, firsts)
	})
}
