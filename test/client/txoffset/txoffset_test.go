package txoffset_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/client/txoffset"
	"github.com/metaqio/metaq/metaqtest"
	"github.com/metaqio/metaq/test/testdb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// ledger is what the test makes of messages: a row for each, in the order in which they were handled.
type ledger struct {
	t  *testing.T
	db *sql.DB
	d  sqldb.Dialect
	*txoffset.Progress
}

func newLedger(t *testing.T, db *sql.DB, d sqldb.Dialect) *ledger {
	t.Helper()
	p, err := txoffset.New(db, d, "ledger")
	require.NoError(t, err)
	require.NoError(t, p.Migrate(t.Context()))
	_, err = d.Exec(t.Context(), db, "CREATE TABLE ledger (id {serial}, queue INTEGER NOT NULL, at BIGINT NOT NULL)")
	require.NoError(t, err)
	return &ledger{t: t, db: db, d: d, Progress: p}
}

func (l *ledger) write(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error {
	for _, m := range ms {
		if _, err := l.d.Exec(ctx, tx, "INSERT INTO ledger (queue, at) VALUES (?, ?)", m.Queue.ID, m.Offset); err != nil {
			return err
		}
	}
	return nil
}

// rows counts what is there, and checks that each queue has everything once and in order.
func (l *ledger) rows() (n int) {
	l.t.Helper()
	next := map[int]int64{}
	err := l.d.Query(l.t.Context(), l.db, func(scan func(...any) error) error {
		var queue int
		var at int64
		if err := scan(&queue, &at); err != nil {
			return err
		}
		require.Equal(l.t, next[queue], at, "queue %d", queue)
		next[queue]++
		n++
		return nil
	}, "SELECT queue, at FROM ledger ORDER BY id")
	require.NoError(l.t, err)
	return n
}

func (l *ledger) puller(srv *metaqtest.Server) (p *client.Puller, leave func()) {
	c, err := client.New(srv.Addr(), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(l.t, err)
	p, err = c.Puller("ledger", client.Subscribe("payments", ""), client.FromFirst(), client.FromOwn(l.Offset))
	require.NoError(l.t, err)
	return p, func() {
		require.NoError(l.t, p.Close())
		require.NoError(l.t, c.Close())
	}
}

// Readers come and go, and their transactions fail now and then.
func TestEachMessageHasItsEffectOnce(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("payments", 4)
		l := newLedger(t, db, d)
		const n = 2000
		for i := range n {
			srv.Send(metaqtest.Message{Topic: "payments", Queue: i % 4})
		}
		ctx, stop := context.WithCancel(t.Context())
		var readers sync.WaitGroup
		defer readers.Wait()
		defer stop()
		attempted := make(chan struct{}, 1)
		for r := range 3 {
			readers.Go(func() {
				rng := rand.New(rand.NewPCG(uint64(r), 1))
				for ctx.Err() == nil {
					p, leave := l.puller(srv)
					for range 5 + rng.IntN(20) {
						within, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
						_ = l.Each(within, p, 1+rng.IntN(60), func(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error {
							if err := l.write(ctx, tx, ms); err != nil || rng.IntN(3) > 0 {
								return err
							}
							return errors.New("no luck")
						})
						cancel()
						select {
						case attempted <- struct{}{}:
						default:
						}
					}
					leave()
				}
			})
		}
		// The limit is on a stall, because the total time depends on the machine's speed.
		stalled := time.NewTimer(time.Minute)
		defer stalled.Stop()
		for rows := 0; rows < n; {
			select {
			case <-attempted:
			case <-stalled.C:
				require.FailNow(t, "no new row for a minute", "%d rows", rows)
			}
			if current := l.rows(); current > rows {
				rows = current
				stalled.Reset(time.Minute)
			}
		}
		stop()
		readers.Wait()
		require.Equal(t, n, l.rows())
	})
}

// The group's offset on the server does not count: the database may be restored from a copy, and goes on from there.
func TestARestoredDatabaseGoesOnWhereItIs(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("payments", 1)
		l := newLedger(t, db, d)
		for range 10 {
			srv.Send(metaqtest.Message{Topic: "payments"})
		}
		all := func(want int) {
			t.Helper()
			p, leave := l.puller(srv)
			defer leave()
			for l.rows() < want {
				require.NoError(t, l.Each(t.Context(), p, 100, l.write))
			}
		}
		all(10)
		for _, statement := range []string{"DELETE FROM ledger WHERE at >= 4", "UPDATE metaq_offsets SET following = 4"} {
			_, err := d.Exec(t.Context(), db, statement)
			require.NoError(t, err)
		}
		all(10)
		at, known, err := l.Offset(t.Context(), client.Queue{Topic: "payments", Broker: "broker-a"})
		require.NoError(t, err)
		require.True(t, known, fmt.Sprint(at))
		require.EqualValues(t, 10, at)

		require.NoError(t, l.Forget(t.Context(), "payments"))
		_, known, err = l.Offset(t.Context(), client.Queue{Topic: "payments", Broker: "broker-a"})
		require.NoError(t, err)
		require.False(t, known)
	})
}

func TestWrongOptions(t *testing.T) {
	_, err := txoffset.New(nil, 0, "g")
	require.ErrorContains(t, err, "a database and its dialect")
	_, err = txoffset.New(&sql.DB{}, sqldb.SQLite, "")
	require.ErrorContains(t, err, "consumer group")
	_, err = txoffset.New(&sql.DB{}, sqldb.SQLite, "g", txoffset.Table("a b"))
	require.ErrorContains(t, err, "option Table")
}
