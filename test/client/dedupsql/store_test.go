package dedupsql_test

import (
	"context"
	"database/sql"
	"errors"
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

func migrated(t *testing.T, db *sql.DB, d sqldb.Dialect, opts ...dedupsql.Option) *dedupsql.Store {
	t.Helper()
	s, err := dedupsql.New(db, d, opts...)
	require.NoError(t, err)
	require.NoError(t, s.Migrate(t.Context()))
	return s
}

func once(t *testing.T, db *sql.DB, s *dedupsql.Store, key string) (first bool) {
	t.Helper()
	require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) (err error) {
		first, err = s.Once(t.Context(), tx, "G", key)
		return err
	}))
	return first
}

func claim(t *testing.T, s *dedupsql.Store, key string) dedup.State {
	t.Helper()
	state, err := s.Claim(t.Context(), "G/"+key, "new", time.Hour)
	require.NoError(t, err)
	return state
}

// bill has an effect for a message, if it is the first to.
func bill(ctx context.Context, s *dedupsql.Store, n int) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		first, err := s.Once(ctx, tx, "G", fmt.Sprint(n))
		if first {
			_, err = tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO bills VALUES (%d)", n))
		}
		return err
	}
}

func TestDuplicatesAtOnceDoNotDeadlock(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		testdb.Exec(t, db, d, "CREATE TABLE bills (n INTEGER PRIMARY KEY)")
		for n := range 20 {
			testdb.Together(t, 6, func(int) error { return testdb.Plain(t.Context(), db, bill(t.Context(), s, n)) })
		}
		require.EqualValues(t, 20, testdb.Number(t, db, d, "SELECT COUNT(*) FROM bills"))
	})
}

// Neither a claim that is given back nor a transaction that is rolled back passes for work that was done.
func TestOnceWhileOthersGiveUp(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		ctx, s := t.Context(), migrated(t, db, d)
		testdb.Exec(t, db, d, "CREATE TABLE bills (n INTEGER PRIMARY KEY)")
		gaveUp := errors.New("gave up")
		for n := range 20 {
			require.Equal(t, dedup.Mine, claim(t, s, fmt.Sprint(n)))
			testdb.Together(t, 4, func(i int) error {
				switch i {
				case 0:
					return s.Release(ctx, fmt.Sprint("G/", n), "new")
				case 1:
					return sqldb.Retry(ctx, func() error { return sqldb.Within(ctx, db, bill(ctx, s, n)) })
				}
				if err := sqldb.Within(ctx, db, func(tx *sql.Tx) error { return errors.Join(bill(ctx, s, n)(tx), gaveUp) }); !errors.Is(err, gaveUp) {
					return err
				}
				return nil
			})
			require.False(t, once(t, db, s, fmt.Sprint(n)))
		}
		require.EqualValues(t, 20, testdb.Number(t, db, d, "SELECT COUNT(*) FROM bills"))
	})
}

func TestOnceTellsSimilarKeysApart(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, long := migrated(t, db, d), strings.Repeat("x", 253)
		for _, want := range []bool{true, false} {
			for _, key := range []string{"e ", "e", "e  ", "E", "é", "e\x00", "😀", "😁", "\xff", "\xfe", long, long + " ", long + "y"} {
				require.Equal(t, want, once(t, db, s, key), "%q", key)
			}
		}
	})
}

func TestOldRowsGoWhileATransactionIsOpen(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		testdb.Exec(t, db, d, "INSERT INTO metaq_dedup VALUES ('G/1', 'done', 1), ('G/2', 'done', 2), ('G/4', 'done', 3)")
		require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
			_, err := s.Once(t.Context(), tx, "G", "3")
			require.Equal(t, dedup.Mine, claim(t, s, "5"))
			return err
		}))
		require.EqualValues(t, 2, testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_dedup"))
	}, sqldb.Postgres, sqldb.MySQL)
}

// released are the steps of the first release.
var released = []string{
	"CREATE TABLE metaq_dedup (work VARCHAR(255) {exact} NOT NULL PRIMARY KEY, holder VARCHAR(64) NOT NULL, until BIGINT NOT NULL)",
	"CREATE INDEX metaq_dedup_until ON metaq_dedup (until)",
}

func TestTableOfTheFirstRelease(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		require.Equal(t, d.All(released), dedupsql.Schema(d, "metaq_dedup"))
		testdb.Released(t, db, d, "metaq_dedup", 2, released...)
		const long = "sha256:1823fb1672f23bcc497a6c87806fdea60c29d8d6fa675eb3b44d4554cc545514" // of G/ and 300 times x
		for work, holder := range map[string]string{"G/a": "done", "G/b ": "done", "G/c ": "done", "G/d  ": "done", "G/e": "old", long: "done"} {
			testdb.Exec(t, db, d, "INSERT INTO metaq_dedup VALUES ('"+work+"', '"+holder+"', {now} + 3600000)")
		}
		s := migrated(t, db, d)
		require.True(t, once(t, db, s, "c"))
		require.Equal(t, dedup.Mine, claim(t, s, "d"))
		require.Equal(t, dedup.Taken, claim(t, s, "e"))
		for _, key := range []string{"a", "b ", "c ", "d  ", strings.Repeat("x", 300)} {
			require.False(t, once(t, db, s, key), "%q", key)
			require.Equal(t, dedup.Done, claim(t, s, key), "%q", key)
		}
	})
}

func TestTableInASchema(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		table := testdb.Schema(t, db, d) + ".metaq_dedup"
		testdb.Released(t, db, d, table, 1, strings.Replace(released[0], "metaq_dedup", table, 1)) // the first release came no further
		for _, s := range []*dedupsql.Store{migrated(t, db, d, dedupsql.Table(table)), migrated(t, db, d)} {
			require.Equal(t, dedup.Mine, claim(t, s, "a"))
			require.True(t, once(t, db, s, "a"))
			require.False(t, once(t, db, s, "a"))
		}
	})
}

func TestWhatWouldLoseMessagesIsRefused(t *testing.T) {
	_, err := dedupsql.New(&sql.DB{}, sqldb.SQLite, dedupsql.Keep(3600)) // seconds were meant
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "option Keep")
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		s := migrated(t, db, d)
		note := func(key string) error {
			return sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
				_, err := s.Once(t.Context(), tx, "G", key)
				return err
			})
		}
		require.ErrorIs(t, note(""), client.ErrInvalid)
		if d != sqldb.MySQL {
			return
		}
		testdb.Exec(t, db, d, "SET autocommit = 0")
		require.ErrorContains(t, s.Migrate(t.Context()), "autocommit")
		testdb.Exec(t, db, d, "SET autocommit = 1", "SET NAMES utf8mb3", "SET sql_mode = ''")
		require.Error(t, errors.Join(note("😀"), note("😁")))
		testdb.Exec(t, db, d, "ALTER TABLE metaq_dedup ENGINE=MEMORY")
		require.ErrorContains(t, s.Migrate(t.Context()), "storage engine MEMORY")
	})
}
