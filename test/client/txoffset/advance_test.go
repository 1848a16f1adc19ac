package txoffset_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/client/txoffset"
	"github.com/metaqio/metaq/metaqtest"
	"github.com/metaqio/metaq/test/testdb"
)

var payments = client.Queue{Topic: "payments", Broker: "broker-a"}

func deliveries(q client.Queue, offsets ...int64) (ms []*client.Delivery) {
	for _, at := range offsets {
		ms = append(ms, &client.Delivery{Queue: q, Offset: at})
	}
	return ms
}

// handle is a transaction that writes those of the messages into the ledger that are new.
func (l *ledger) handle(ms []*client.Delivery) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		fresh, err := l.Advance(l.t.Context(), tx, ms)
		return errors.Join(err, l.write(l.t.Context(), tx, fresh))
	}
}

// advance tells how many of the messages are new to a group.
func advance(t *testing.T, db *sql.DB, d sqldb.Dialect, group string, ms []*client.Delivery, opts ...txoffset.Option) int {
	t.Helper()
	p, err := txoffset.New(db, d, group, opts...)
	require.NoError(t, err)
	require.NoError(t, p.Migrate(t.Context()))
	require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
		ms, err = p.Advance(t.Context(), tx, ms)
		return err
	}))
	return len(ms)
}

func TestReadersOfAQueueWaitForEachOther(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		l := newLedger(t, db, d)
		for at := range int64(10) {
			testdb.Together(t, 6, func(int) error { return testdb.Plain(t.Context(), db, l.handle(deliveries(payments, at, at+1))) })
		}
		require.Equal(t, 11, l.rows())
	})
}

func TestReadersAtEveryIsolationLevel(t *testing.T) {
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		l := newLedger(t, db, d)
		for at := range int64(10) {
			testdb.Together(t, 4, func(i int) error {
				ms := append(deliveries(client.Queue{ID: i % 2}, at), deliveries(client.Queue{ID: 1 - i%2}, at)...)
				for {
					if err := sqldb.Within(t.Context(), db, l.handle(ms)); !errors.Is(err, txoffset.ErrOvertaken) && !sqldb.Conflict(err) {
						return err
					}
				}
			})
		}
		require.Equal(t, 20, l.rows())
		require.NoError(t, sqldb.Within(t.Context(), db, func(tx *sql.Tx) error {
			require.NoError(t, l.handle(deliveries(client.Queue{}, 10))(tx))
			at, _, err := l.Offset(t.Context(), client.Queue{})
			require.EqualValues(t, 10, at, "the transaction may still be rolled back")
			return err
		}))
	})
}

func TestMessagesComeAgainAfterAPanicOrAConflict(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("payments", 1)
		for range 2 {
			srv.Send(metaqtest.Message{Topic: "payments"})
		}
		l := newLedger(t, db, d)
		p, leave := l.puller(srv)
		defer leave()
		require.Panics(t, func() {
			_ = l.Each(t.Context(), p, 1, func(context.Context, *sql.Tx, []*client.Delivery) error { panic("oh") })
		})
		conflict := errors.New("Error 1213 (40001): Deadlock found when trying to get lock")
		require.NoError(t, l.Each(t.Context(), p, 1, func(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error {
			defer func() { conflict = nil }()
			return errors.Join(l.write(ctx, tx, ms), conflict)
		}))
		require.Equal(t, 1, l.rows())
	})
}

func TestMessagesTwiceOrOutOfOrder(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		l := newLedger(t, db, d)
		require.ErrorIs(t, sqldb.Within(t.Context(), db, l.handle(deliveries(payments, 1, 0))), client.ErrInvalid)
		require.NoError(t, sqldb.Within(t.Context(), db, l.handle(deliveries(payments, 0, 0, 1))))
		require.Equal(t, 2, l.rows())
	})
}

func TestSimilarNamesDiffer(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		long := strings.Repeat("x", 127)
		for _, want := range []int{1, 0} {
			for _, name := range []string{"a", "A", long, long + "1", long + "2"} {
				require.Equal(t, want, advance(t, db, d, name, deliveries(payments, 0)))
				require.Equal(t, want, advance(t, db, d, "G", deliveries(client.Queue{Topic: name}, 0)))
				require.Equal(t, want, advance(t, db, d, "G", deliveries(client.Queue{Broker: name}, 0)))
			}
		}
	})
	_, err := txoffset.New(&sql.DB{}, sqldb.MySQL, "a ")
	require.ErrorContains(t, err, "ends in a blank")
}

func TestTablesOfTheFirstRelease(t *testing.T) {
	testdb.EachDeferred(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		for _, table := range []string{"metaq_offsets", testdb.Schema(t, db, d) + ".metaq_offsets"} {
			step := "CREATE TABLE " + table + " (consumers VARCHAR(127) {exact} NOT NULL, topic VARCHAR(127) {exact} NOT NULL, " +
				"broker VARCHAR(127) {exact} NOT NULL, queue INTEGER NOT NULL, following BIGINT NOT NULL, PRIMARY KEY (consumers, topic, broker, queue))"
			require.Equal(t, []string{d.SQL(step)}, txoffset.Schema(d, table))
			testdb.Released(t, db, d, table, 1, step, "INSERT INTO "+table+" VALUES ('G', 'payments', 'broker-a', 0, 7)")
			require.Equal(t, 1, advance(t, db, d, "G", deliveries(payments, 5, 6, 7), txoffset.Table(table)))
		}
	})
}

// onePayment gives a puller of a topic with one message.
func (l *ledger) onePayment() *client.Puller {
	srv := metaqtest.Start(l.t)
	srv.CreateTopic("payments", 1)
	srv.Send(metaqtest.Message{Topic: "payments"})
	p, leave := l.puller(srv)
	l.t.Cleanup(leave)
	return p
}

func TestMessagesComeAgainAfterAnIgnoredAbort(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		l, abort := newLedger(t, db, d), testdb.Aborter(t, db, d)
		p := l.onePayment()
		require.Error(t, l.Each(t.Context(), p, 1, func(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error {
			abort(tx)
			if d != sqldb.SQLite { // which commits such a statement
				_ = l.write(ctx, tx, ms)
			}
			return nil
		}))
		require.Zero(t, l.rows())
		require.NoError(t, l.Each(t.Context(), p, 1, l.write))
		require.Equal(t, 1, l.rows())
	})
}

func TestReplayWithOneConnection(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		db.SetMaxOpenConns(1)
		l := newLedger(t, db, d)
		p := l.onePayment()
		for range 2 {
			require.NoError(t, l.Each(t.Context(), p, 1, l.write))
			require.Equal(t, 1, l.rows())
			testdb.Exec(t, db, d, "DELETE FROM ledger")
			require.NoError(t, l.Forget(t.Context(), "payments"))
			require.NoError(t, p.Seek(payments, 0))
		}
	})
}

func TestEachHasTheChosenIsolation(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		progress, err := txoffset.New(db, d, "ledger", txoffset.Isolation(sql.LevelSerializable))
		require.NoError(t, err)
		level := ""
		require.NoError(t, progress.Each(t.Context(), newLedger(t, db, d).onePayment(), 1, func(ctx context.Context, tx *sql.Tx, _ []*client.Delivery) error {
			return tx.QueryRowContext(ctx, "SHOW transaction_isolation").Scan(&level)
		}))
		require.Equal(t, "serializable", level)
	}, sqldb.Postgres)
}
