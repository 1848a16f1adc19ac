package ops_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	metaq "github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

// A shop sells: each sale is a row of its database, and in the same transaction a message in its outbox. A ledger has an entry for each sale,
// which it makes in the same transaction in which it notes the message.
const (
	sales     = "sales"
	customers = 100
	sellers   = 2           // in each process
	claimed   = time.Second // how long what a dead process had in hand is closed to others
)

// ledgers are the consumer groups. Each makes entries of its own.
var ledgers = map[string][]metaq.ConsumerOption{"in-order": {metaq.Ordered()}, "side-by-side": {metaq.Workers(4)}}

// open opens a database that several processes use. They are killed, and the machine is not.
func open(path, schema string) (*sql.DB, error) {
	db, err := testdb.SQLite(path, "synchronous(OFF)")
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(1) // who waits in SQLite does not wait in line
	_, err = db.Exec(schema)
	return db, err
}

func openShop(path string) (*sql.DB, error) {
	return open(path, "CREATE TABLE IF NOT EXISTS sales (customer INTEGER, n INTEGER, PRIMARY KEY (customer, n))")
}

func openLedger(path string) (*sql.DB, error) {
	return open(path, "CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY AUTOINCREMENT, ledger TEXT, customer INTEGER, n INTEGER)")
}

// runShop sells until its input ends. Then it sends what is left. Its arguments are its name, a server, and its database.
func runShop(args []string) error {
	db, err := openShop(args[2])
	if err != nil {
		return err
	}
	store, err := outboxsql.New(db, sqldb.SQLite, outboxsql.MaxMessages(200))
	if err != nil {
		return err
	}
	ctx := context.Background()
	if err := store.Migrate(ctx); err != nil {
		return err
	}
	c, err := metaq.New(args[1], metaq.WithName(args[0]), metaq.WithLogger(nil))
	if err != nil {
		return err
	}
	p, err := c.Producer()
	if err != nil {
		return err
	}
	box, err := outbox.New(p, store, outbox.WithLogger(nil), outbox.Lease(2*claimed), outbox.Rest(claimed))
	if err != nil {
		return err
	}
	sending, stop := context.WithCancel(ctx)
	defer stop()
	var busy sync.WaitGroup
	busy.Go(func() { _ = box.Run(sending) }) // it has no error to give
	err = errors.Join(sellAll(ctx, db, store, box), emptied(ctx, box))
	stop()
	busy.Wait()
	return errors.Join(err, c.Close(), db.Close())
}

// sellAll sells until the input ends.
func sellAll(ctx context.Context, db *sql.DB, store *outboxsql.Store, box *outbox.Outbox) error {
	open, closing := context.WithCancel(ctx)
	var selling sync.WaitGroup
	problems := make([]error, sellers)
	for i := range problems {
		selling.Go(func() {
			for open.Err() == nil && problems[i] == nil {
				problems[i] = sell(ctx, db, store, rand.IntN(customers))
				box.Wake()
				pause(open, time.Duration(rand.IntN(40))*time.Millisecond)
			}
		})
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	closing()
	selling.Wait()
	return errors.Join(append(problems, err)...)
}

// emptied waits until an outbox has sent everything.
func emptied(ctx context.Context, box *outbox.Outbox) error {
	ctx, cancel := context.WithTimeout(ctx, limit) // the test may be gone, and its server
	defer cancel()
	for {
		s, err := box.Stats(ctx)
		if s.Refused > 0 {
			err = fmt.Errorf("%d messages were refused", s.Refused)
		}
		if err != nil || s.Waiting == 0 {
			return err
		}
		pause(ctx, 20*time.Millisecond)
	}
}

// sell adds a sale and its message. Some customers change their minds, or there is no room for the message, and there was neither.
func sell(ctx context.Context, db *sql.DB, store *outboxsql.Store, customer int) error {
	returned := errors.New("returned")
	err := sqldb.Within(ctx, db, func(tx *sql.Tx) error {
		var n int
		err := tx.QueryRowContext(ctx, "INSERT INTO sales SELECT ?, COUNT(*) + 1 FROM sales WHERE customer = ? RETURNING n", customer, customer).Scan(&n)
		if err != nil {
			return err
		}
		err = store.Put(ctx, tx, &metaq.Message{Topic: sales, OrderKey: fmt.Sprint(customer), Body: fmt.Append(nil, customer, " ", n)})
		if err == nil && rand.IntN(8) == 0 {
			err = returned
		}
		return err
	})
	if errors.Is(err, returned) || errors.Is(err, outbox.ErrFull) {
		return nil
	}
	return err
}

// runLedger makes entries until its input ends, and prints a line for each message that it gets. Its arguments are its name, a server, and its database.
func runLedger(args []string) error {
	db, err := openLedger(args[2])
	if err != nil {
		return err
	}
	store, err := dedupsql.New(db, sqldb.SQLite)
	if err != nil {
		return err
	}
	if err := store.Migrate(context.Background()); err != nil {
		return err
	}
	c, err := metaq.New(args[1], metaq.WithName(args[0]), metaq.WithLogger(nil))
	if err != nil {
		return err
	}
	for ledger, opts := range ledgers {
		once, err := dedup.New(ledger, store, dedup.Lease(claimed), dedup.WithLogger(nil))
		if err != nil {
			return err
		}
		enter := once.Handler(func(ctx context.Context, d *metaq.Delivery) error {
			return sqldb.Within(ctx, db, func(tx *sql.Tx) error {
				first, err := store.OnceFor(ctx, tx, ledger, d, d.ID())
				if err != nil || !first {
					return err
				}
				var customer, n int
				if _, err := fmt.Sscan(string(d.Body), &customer, &n); err != nil {
					return err
				}
				_, err = tx.ExecContext(ctx, "INSERT INTO entries (ledger, customer, n) VALUES (?, ?, ?)", ledger, customer, n)
				return err
			})
		})
		_, err = c.Consumer(ledger, func(ctx context.Context, d *metaq.Delivery) error {
			if err := errors.Join(say(d.ID()), enter(ctx, d)); err != nil {
				return metaq.Later(claimed) // else it is 10 s
			}
			return nil
		}, append(opts, metaq.Subscribe(sales, ""), metaq.FromFirst())...)
		if err != nil {
			return err
		}
	}
	_, err = io.Copy(io.Discard, os.Stdin) // until it ends
	return errors.Join(err, c.Close(), db.Close())
}

// business is a shop and a ledger, each of two processes, and the server between them.
type business struct {
	t          *testing.T
	dir        string
	front      *front
	server     *server
	shops      [2]*child
	ledgers    [2]*child
	got        atomic.Int64 // messages by ledgers
	suppressed float64      // by servers
	kills      int
}

func (b *business) serve() {
	b.server = start(b.t, b.dir, "--advertise", "broker="+b.front.addr())
	b.front.lead(b.server.addrs["broker"])
}

func (b *business) beginShop(i int) {
	b.shops[i] = again(b.t, func(*child, string) {}, "shop", fmt.Sprint("shop-", i), b.front.addr(), filepath.Join(b.dir, "shop.db"))
}

func (b *business) beginLedger(i int) {
	b.ledgers[i] = again(b.t, func(*child, string) { b.got.Add(1) }, "ledger", fmt.Sprint("ledger-", i), b.front.addr(), filepath.Join(b.dir, "ledger.db"))
}

// work waits until ledgers have got so many messages more, or for half a second.
func (b *business) work(more int64) {
	more += b.got.Load()
	for end := time.Now().Add(time.Second / 2); b.got.Load() < more && time.Now().Before(end); {
		pause(b.t.Context(), time.Millisecond)
	}
}

// strike kills one process, and starts it again.
func (b *business) strike(what, i int) {
	b.kills++
	switch what {
	case 0:
		b.suppressed += b.server.metric("metaq_duplicates_total")
		b.server.kill()
		b.serve()
	case 1:
		b.shops[i].kill()
		b.beginShop(i)
	case 2:
		b.ledgers[i].kill()
		b.beginLedger(i)
	}
}

// The server, those who write business rows and those who make something of them are killed again and again. Each row that was committed has exactly one
// effect in the end, in order for each key where the group consumes in order, and there is no effect without a row.
func TestEachRowHasOneEffectWhateverIsKilled(t *testing.T) {
	t.Parallel()
	rng := seed(t)
	b := &business{t: t, dir: t.TempDir(), front: openFront(t)}
	b.serve()
	a, err := admin.Connect(t.Context(), b.front.addr(), admin.Options{})
	require.NoError(t, err)
	require.NoError(t, a.PutTopic(t.Context(), sales, admin.TopicConfig{
		ReadQueues: 4, WriteQueues: 4, Perm: admin.PermRead | admin.PermWrite, Attributes: map[string]string{"dedup": "unique-key"},
	}))
	require.NoError(t, a.Close())
	for i := range b.shops {
		b.beginShop(i)
		b.beginLedger(i)
	}
	for range rounds(t) {
		for _, what := range rng.Perm(3) {
			b.work(1 + rng.Int64N(40))
			b.strike(what, rng.IntN(2))
		}
	}
	for _, s := range b.shops {
		require.NoError(t, s.in.Close())
	}
	for _, s := range b.shops {
		s.finish()
	}
	b.check()
	b.server.stop()
}

// check waits until all is entered, and holds the entries against the sales.
func (b *business) check() {
	t := b.t
	db, err := openLedger(filepath.Join(b.dir, "ledger.db"))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec("ATTACH DATABASE ? AS shop", filepath.Join(b.dir, "shop.db"))
	require.NoError(t, err)
	count := func(query string) (n int) {
		t.Helper()
		require.NoError(t, db.QueryRow(query).Scan(&n))
		return n
	}
	sold := count("SELECT COUNT(*) FROM shop.sales")
	missing := fmt.Sprintf("SELECT %d * COUNT(*) - (SELECT COUNT(*) FROM (SELECT DISTINCT ledger, customer, n FROM entries)) FROM shop.sales", len(ledgers))
	left := count(missing)
	for end := time.Now().Add(limit); left > 0 && time.Now().Before(end); {
		pause(t.Context(), 20*time.Millisecond)
		if now := count(missing); now < left {
			left, end = now, time.Now().Add(limit) // a slow machine gets there as well
		}
	}
	for _, l := range b.ledgers {
		l.finish()
	}
	require.Zero(t, count(missing), "entries are missing")
	entries := count("SELECT COUNT(*) FROM entries")
	require.NotZero(t, sold)
	suppressed := b.suppressed + b.server.metric("metaq_duplicates_total")
	t.Logf("%d rows, %d entries, %d kills; %v messages suppressed by servers, %d by ledgers", sold, entries, b.kills, suppressed, int(b.got.Load())-entries)
	require.Equal(t, len(ledgers)*sold, entries, "each sale has one entry in each ledger")
	require.Zero(t, count("SELECT COUNT(*) FROM entries e WHERE NOT EXISTS (SELECT 1 FROM shop.sales s WHERE s.customer = e.customer AND s.n = e.n)"), "entries without a sale")
	disorder := count("SELECT COUNT(*) FROM (SELECT n, ROW_NUMBER() OVER (PARTITION BY customer ORDER BY id) AS place FROM entries WHERE ledger = 'in-order') WHERE n <> place")
	require.Zero(t, disorder, "entries that are not in the order of their customer's sales")
	b.checkStored(sold)
}

// checkStored checks that the topic has each message once.
func (b *business) checkStored(sold int) {
	c := b.server.dial()
	stored := map[string]bool{}
	for queue := range int32(4) {
		for _, body := range c.read(sales, queue) {
			require.False(b.t, stored[body], "sale %s is stored twice", body)
			stored[body] = true
		}
	}
	require.Len(b.t, stored, sold)
}
