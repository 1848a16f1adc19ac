package outboxsql_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

func migrated(t *testing.T, db *sql.DB, d sqldb.Dialect, opts ...outboxsql.Option) *outboxsql.Store {
	t.Helper()
	s, err := outboxsql.New(db, d, opts...)
	require.NoError(t, err)
	require.NoError(t, s.Migrate(t.Context()))
	return s
}

func message(key, body string) *client.Message {
	return &client.Message{Topic: "t", OrderKey: key, Body: []byte(body)}
}

// take waits for messages: a store that is slow looks less often.
func take(t *testing.T, s *outboxsql.Store) (entries []outbox.Entry) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(entries) == 0 {
		var err error
		entries, err = s.Take(ctx, "token", 100, time.Hour)
		require.NoError(t, err)
	}
	return entries
}

func sent(entries []outbox.Entry) (outcomes []outbox.Outcome) {
	for _, e := range entries {
		outcomes = append(outcomes, outbox.Outcome{Seq: e.Seq, Sent: true})
	}
	return outcomes
}

// relay takes messages, notes them as sent, and gives their bodies.
func relay(t *testing.T, s *outboxsql.Store) (bodies string) {
	t.Helper()
	entries := take(t, s)
	for _, e := range entries {
		bodies += string(e.Message.Body)
	}
	require.NoError(t, s.Settle(t.Context(), "token", sent(entries)))
	return bodies
}

func TestPutInTransactionsAtOnce(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		for range 5 {
			var stores [8]*outboxsql.Store // new ones, which count the messages first
			for i := range stores {
				stores[i] = migrated(t, db, d, outboxsql.MaxMessages(math.MaxInt))
			}
			testdb.Together(t, len(stores), func(i int) error {
				return testdb.Plain(t.Context(), db, func(tx *sql.Tx) error { return stores[i].Put(t.Context(), tx, message("", "")) })
			})
		}
		require.EqualValues(t, 40, testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_outbox"))
	})
}

func TestRelaysAtEveryIsolationLevel(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		const bodies = "0123456789"
		stores := []*outboxsql.Store{migrated(t, db, d), migrated(t, db, d), migrated(t, db, d), migrated(t, db, d)}
		var mu sync.Mutex
		got := map[string]string{}
		pass := func(i int) error {
			entries, err := stores[i].Take(t.Context(), fmt.Sprint(i), 3, time.Hour)
			mu.Lock()
			for _, e := range entries {
				got[e.Message.OrderKey] += string(e.Message.Body)
			}
			mu.Unlock()
			return errors.Join(err, stores[i].Settle(t.Context(), fmt.Sprint(i), sent(entries)))
		}
		testdb.Together(t, len(stores), func(i int) (err error) {
			for _, body := range bodies {
				err = errors.Join(err, stores[i].Add(t.Context(), message(fmt.Sprint(i), string(body))), pass(i))
			}
			return err
		})
		for testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_outbox") > 0 {
			require.NoError(t, pass(0))
		}
		require.Equal(t, map[string]string{"0": bodies, "1": bodies, "2": bodies, "3": bodies}, got)
	})
}

// A message whose transaction is open is not sent, holds up nobody, and is not passed over when it is committed after those with higher numbers.
func TestNumbersThatCommitOutOfOrder(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		require.NoError(t, s.Add(t.Context(), message("a", "late"), message("b", "1"), message("b", "2"), message("b", "3"), message("b", "4")))
		testdb.Exec(t, db, d, "CREATE TABLE late AS SELECT * FROM metaq_outbox WHERE seq = 1", "DELETE FROM metaq_outbox WHERE seq = 1")
		require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
			testdb.Exec(t, tx, d, "INSERT INTO metaq_outbox SELECT * FROM late")
			require.Equal(t, "1234", relay(t, s))
			return nil
		}))
		require.Equal(t, "late", relay(t, s))
	}, sqldb.Postgres, sqldb.MySQL)
}

func TestMoreRowsThanOneStatementTakes(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		ms := make([]*client.Message, 501)
		for i := range ms {
			ms[i] = message("k", "")
		}
		require.NoError(t, s.Add(t.Context(), ms...))
		entries, err := s.Take(t.Context(), "token", len(ms), time.Hour)
		require.NoError(t, err)
		require.NoError(t, s.Settle(t.Context(), "token", sent(entries)))
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_outbox"))
	})
}

// holdUp leaves a lane that rests, and one that a dead process has, for an hour each.
func holdUp(t *testing.T, s *outboxsql.Store) {
	t.Helper()
	require.NoError(t, s.Add(t.Context(), message("a", "rests")))
	require.NoError(t, s.Settle(t.Context(), "token", []outbox.Outcome{{Seq: take(t, s)[0].Seq, Wait: time.Hour}}))
	require.NoError(t, s.Add(t.Context(), message("b", "leased")))
	entries, err := s.Take(t.Context(), "dead", 1, time.Hour)
	require.NoError(t, err)
	require.Len(t, entries, 1)
}

func TestClockIsSetBackBeforeAStart(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		holdUp(t, migrated(t, db, d))
		testdb.Exec(t, db, d, "UPDATE metaq_outbox SET added = added + 86400000", "UPDATE metaq_outbox SET resume = resume + 86400000 WHERE resume > 0",
			"UPDATE metaq_outbox_slots SET until = until + 86400000 WHERE until > 0")
		s := migrated(t, db, d)
		require.Equal(t, "rests", relay(t, s))
		testdb.Exec(t, db, d, "UPDATE metaq_outbox_slots SET until = until - 3600000")
		require.Equal(t, "leased", relay(t, s))
	})
}

func TestClockIsSetBackWhileItRuns(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		s := migrated(t, db, d)
		holdUp(t, s)
		testdb.Exec(t, db, d, "SET timestamp = 1000000000")
		require.Equal(t, "rests", relay(t, s))
		testdb.Exec(t, db, d, "SET timestamp = 1000003600")
		require.Equal(t, "leased", relay(t, s))
	}, sqldb.MySQL)
}

func TestTextsThatDoNotFitTheirColumns(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		if d == sqldb.MySQL {
			testdb.Exec(t, db, d, "ALTER TABLE metaq_outbox CONVERT TO CHARACTER SET latin1")
		}
		for _, id := range []string{strings.Repeat("x", 2000), "订单-7", "\xff\x00"} {
			require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "t", ID: id}))
			e := take(t, s)[0]
			require.Equal(t, id, e.Message.ID)
			require.NoError(t, s.Settle(t.Context(), "token", []outbox.Outcome{{Seq: e.Seq, Refused: true, Problem: "not " + id}}))
		}
	})
}

// released are the steps of the first release.
func released() []string {
	var slots []string
	for i := range 64 {
		slots = append(slots, fmt.Sprintf("(%d, '', 0)", i))
	}
	return []string{
		`CREATE TABLE metaq_outbox (
	seq {serial},
	id VARCHAR(255) NOT NULL,
	topic VARCHAR(255) NOT NULL,
	lane BIGINT NOT NULL,
	slot INTEGER NOT NULL,
	added BIGINT NOT NULL,
	attempts INTEGER NOT NULL DEFAULT 0,
	resume BIGINT NOT NULL DEFAULT 0,
	refused INTEGER NOT NULL DEFAULT 0,
	problem VARCHAR(1000) NOT NULL DEFAULT '',
	data {bytes} NOT NULL
)`,
		"CREATE INDEX metaq_outbox_lane ON metaq_outbox (lane, refused, resume)",
		"CREATE INDEX metaq_outbox_first ON metaq_outbox (lane, refused, seq)",
		"CREATE TABLE metaq_outbox_slots (slot INTEGER PRIMARY KEY, holder VARCHAR(64) NOT NULL, until BIGINT NOT NULL)",
		"INSERT INTO metaq_outbox_slots (slot, holder, until) VALUES " + strings.Join(slots, ", "),
	}
}

// They are whole, were made by hand, or their migration was interrupted behind any step.
func TestTablesOfTheFirstRelease(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		require.Equal(t, d.All(released()), outboxsql.Schema(d, "metaq_outbox"))
		for _, steps := range []struct{ done, noted int }{{5, 5}, {5, 0}, {1, 0}, {2, 1}, {3, 2}, {3, 3}, {4, 3}, {5, 4}} {
			testdb.Released(t, db, d, "metaq_outbox", steps.noted, released()[:steps.done]...)
			_, err := d.Exec(t.Context(), db, "INSERT INTO metaq_outbox (id, topic, lane, slot, added, data) VALUES ('i', 't', 63, 63, {now}, ?)",
				[]byte("\x01\x16"+`{"id":"i","topic":"t"}old`))
			require.NoError(t, err)
			require.Equal(t, "old", relay(t, migrated(t, db, d)), steps)
			require.EqualValues(t, 5, testdb.Number(t, db, d, "SELECT version FROM metaq_schema"), "the first release can still use them")
			testdb.Exec(t, db, d, "DROP TABLE metaq_outbox", "DROP TABLE metaq_outbox_slots", "DELETE FROM metaq_schema")
		}
	})
}

func TestTablesInASchema(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		schema := testdb.Schema(t, db, d)
		if d == sqldb.MySQL { // a session without a default database
			db.SetMaxOpenConns(1)
			testdb.Exec(t, db, d, "USE "+schema, "DROP SCHEMA "+schema, "CREATE SCHEMA "+schema)
		}
		s := migrated(t, db, d, outboxsql.Table(schema+"."+strings.Repeat("x", 51)))
		require.NoError(t, s.Migrate(t.Context()))
		require.NoError(t, s.Add(t.Context(), message("k", "a"), message("k", "b")))
		require.Equal(t, "ab", relay(t, s))
		stats, err := s.Stats(t.Context())
		require.NoError(t, err)
		require.Zero(t, stats)
	})
}

func TestPutNeedsAnOpenTransactionWithTheTable(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s := migrated(t, db, d)
		put := func(tx *sql.Tx) error { return s.Put(t.Context(), tx, message("", "")) }
		require.ErrorIs(t, put(nil), client.ErrInvalid)
		for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
			tx, err := db.BeginTx(t.Context(), nil)
			require.NoError(t, err)
			require.NoError(t, end(tx))
			require.ErrorIs(t, put(tx), sql.ErrTxDone)
		}
		testdb.Each(t, func(t *testing.T, other *sql.DB, _ sqldb.Dialect) {
			require.ErrorContains(t, testdb.Plain(t.Context(), other, put), "metaq_outbox")
		}, d)
		require.Zero(t, testdb.Number(t, db, d, "SELECT COUNT(*) FROM metaq_outbox"))
	})
}
