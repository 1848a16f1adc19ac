package outboxsql

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/sqldb"
)

// Store is an outbox.Store in a database. It is safe for concurrent use.
type Store struct {
	db    *sql.DB
	d     sqldb.Dialect
	table string
	most  int
	clock atomic.Int64 // the database's at the last Take, ms since 1970
	terms atomic.Pointer[terms]

	mu            sync.Mutex // guards the following: an estimate of how much is there
	counted       time.Time
	there         int
	skippedPrefix skippedPrefix
}

var _ outbox.Scanner = (*Store)(nil)

// Option configures a [Store].
type Option func(*Store)

// Table names the table, with or without a schema: default metaq_outbox.
func Table(name string) Option { return func(s *Store) { s.table = name } }

// MaxMessages limits the number of stored messages. Rows are counted once a second, or less often if that is slow, so the limit may be
// exceeded slightly. Default: 1,000,000.
func MaxMessages(n int) Option { return func(s *Store) { s.most = n } }

// New creates a store. [Store.Migrate] creates its tables.
func New(db *sql.DB, d sqldb.Dialect, opts ...Option) (*Store, error) {
	s := &Store{db: db, d: d, table: "metaq_outbox", most: 1_000_000}
	for _, set := range opts {
		set(s)
	}
	if err := sqldb.Check(db, d, s.table); err != nil {
		return nil, fmt.Errorf("outboxsql: %w: %w", client.ErrInvalid, err)
	}
	if s.most <= 0 {
		return nil, fmt.Errorf("outboxsql: %w: option MaxMessages: %d is not more than 0", client.ErrInvalid, s.most)
	}
	return s, nil
}

func (s *Store) exec(ctx context.Context, on sqldb.Runner, statement string, args ...any) (int64, error) {
	return s.d.Exec(ctx, on, strings.ReplaceAll(statement, "{t}", s.table), args...)
}

func (s *Store) query(ctx context.Context, on sqldb.Runner, row func(scan func(...any) error) error, statement string, args ...any) error {
	return s.d.Query(ctx, on, row, strings.ReplaceAll(statement, "{t}", s.table), args...)
}

// committed is a query that sees no message whose transaction may still be rolled back.
func (s *Store) committed(ctx context.Context, row func(scan func(...any) error) error, statement string, args ...any) error {
	return s.d.QueryCommitted(ctx, s.db, row, strings.ReplaceAll(statement, "{t}", s.table), args...)
}

// within runs a transaction, again after a conflict.
func (s *Store) within(ctx context.Context, do func(tx *sql.Tx) error) error {
	d := s.d
	if d == sqldb.MySQL {
		d = sqldb.Postgres // a plain transaction: do ignores no error, so MySQL's check for a rollback would only cost statements
	}
	return sqldb.Retry(ctx, func() error { return d.Within(ctx, s.db, do) })
}

// Put stores messages within the application's transaction. They are sent only if it commits. Errors: outbox.ErrFull, client.ErrInvalid,
// and database errors. After an error, roll the transaction back; after a [sqldb.Conflict] it may be run again.
//
// The rows go into the table of tx's database. Package database/sql does not reveal which database that is, so an application with several
// databases needs a store and a running outbox for each one that has the table. A finished transaction causes sql.ErrTxDone.
func (s *Store) Put(ctx context.Context, tx *sql.Tx, ms ...*client.Message) error {
	if tx == nil {
		return fmt.Errorf("put into outbox: %w: the transaction is nil; without one, use Add", client.ErrInvalid)
	}
	return s.put(ctx, tx, ms)
}

// rowsAtOnce bounds the arguments of one statement.
const rowsAtOnce = 100

func (s *Store) put(ctx context.Context, on sqldb.Runner, ms []*client.Message) error {
	args := make([]any, 0, 5*min(len(ms), rowsAtOnce))
	for _, m := range ms {
		if err := outbox.Prepare(m); err != nil {
			return fmt.Errorf("put into outbox: %w", err)
		}
	}
	if err := s.checkCapacity(ctx, on, len(ms)); err != nil {
		return fmt.Errorf("put into outbox: %w", err)
	}
	for len(ms) > 0 {
		args = args[:0]
		now := ms[:min(len(ms), rowsAtOnce)]
		ms = ms[len(now):]
		for _, m := range now {
			data, err := outbox.Encode(m)
			if err != nil {
				return err
			}
			lane := outbox.Lane(m)
			args = append(args, short(ascii(m.ID), longestID), m.Topic, lane, lane&(slots-1), data)
		}
		rows := strings.TrimSuffix(strings.Repeat("(?, ?, ?, ?, {now}, ?), ", len(now)), ", ")
		if _, err := s.exec(ctx, on, "INSERT INTO {t} (id, topic, lane, slot, added, data) VALUES "+rows, args...); err != nil {
			return fmt.Errorf("put into outbox: %w", err)
		}
	}
	return nil
}

// checkCapacity checks that more messages fit. It counts additions, and occasionally recounts the stored rows.
func (s *Store) checkCapacity(ctx context.Context, on sqldb.Runner, more int) error {
	s.mu.Lock()
	old := time.Since(s.counted) > time.Second
	if old {
		s.counted = time.Now() // others go on with the old count
	}
	s.mu.Unlock()
	if old {
		start := time.Now()
		there, err := s.count(ctx, on)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.there = there
		s.counted = start.Add(max(10*time.Since(start)-time.Second, 0)) // a large backlog is counted at most a tenth of the time
		s.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.there+more > s.most {
		return fmt.Errorf("%w: it has %d messages (option MaxMessages)", outbox.ErrFull, s.there)
	}
	s.there += more
	return nil
}

// count counts messages, up to as many as there may be.
func (s *Store) count(ctx context.Context, on sqldb.Runner) (there int, err error) {
	if s.d == sqldb.SQLite { // it waits for the write lock only if the transaction has not read yet
		if _, err := s.exec(ctx, on, "DELETE FROM {t} WHERE 0 = 1"); err != nil {
			return 0, err
		}
	}
	err = s.query(ctx, on, func(scan func(...any) error) error { return scan(&there) }, "SELECT COUNT(*) FROM (SELECT 1 AS one FROM {t} LIMIT ?) AS few", s.most)
	return there, err
}

// Add stores messages in a new transaction.
func (s *Store) Add(ctx context.Context, ms ...*client.Message) error {
	return s.within(ctx, func(tx *sql.Tx) error { return s.put(ctx, tx, ms) })
}

// Waiting reports whether a lane (see outbox.Lane) has unsent messages.
func (s *Store) Waiting(ctx context.Context, lane int64) (there bool, err error) {
	err = s.query(ctx, s.db, func(func(...any) error) error { there = true; return nil },
		"SELECT 1 FROM {t} WHERE lane = ? AND refused = 0 LIMIT 1", lane)
	return there, err
}
