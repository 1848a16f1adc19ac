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
	db          *sql.DB
	d           sqldb.Dialect
	table       string
	maxMessages int
	clock       atomic.Int64                       // the database's time at the last call of Take or TakeFiltered, in ms since 1970
	exprs       atomic.Pointer[dialectExpressions] // the SQL expressions with index hints that loadDialectExpressions built; only for MySQL

	mu            sync.Mutex // guards the following fields
	counted       time.Time  // the table's rows are counted again when this time is more than a second ago
	estimatedRows int        // the last count of rows, plus the messages added since
	unsendable    unsendableRange
}

var _ outbox.Scanner = (*Store)(nil)

// Option configures a [Store].
type Option func(*Store)

// Table sets the name of the table, with or without a schema. Default: metaq_outbox.
func Table(name string) Option { return func(s *Store) { s.table = name } }

// MaxMessages limits the number of stored messages. Rows are counted once a second, or less often if that is slow, so the limit may be
// exceeded slightly. Default: 1,000,000.
func MaxMessages(n int) Option { return func(s *Store) { s.maxMessages = n } }

// New creates a store. [Store.Migrate] creates its tables.
func New(db *sql.DB, d sqldb.Dialect, opts ...Option) (*Store, error) {
	s := &Store{db: db, d: d, table: "metaq_outbox", maxMessages: 1_000_000}
	for _, set := range opts {
		set(s)
	}
	if err := sqldb.Check(db, d, s.table); err != nil {
		return nil, fmt.Errorf("outboxsql: %w: %w", client.ErrInvalid, err)
	}
	if s.maxMessages <= 0 {
		return nil, fmt.Errorf("outboxsql: %w: option MaxMessages: %d is not more than 0", client.ErrInvalid, s.maxMessages)
	}
	return s, nil
}

func (s *Store) exec(ctx context.Context, on sqldb.Runner, statement string, args ...any) (int64, error) {
	return s.d.Exec(ctx, on, strings.ReplaceAll(statement, "{t}", s.table), args...)
}

func (s *Store) query(ctx context.Context, on sqldb.Runner, row func(scan func(...any) error) error, statement string, args ...any) error {
	return s.d.Query(ctx, on, row, strings.ReplaceAll(statement, "{t}", s.table), args...)
}

// queryCommitted runs a query that sees only committed rows, so that no message is sent whose transaction may still be rolled back.
func (s *Store) queryCommitted(ctx context.Context, row func(scan func(...any) error) error, statement string, args ...any) error {
	return s.d.QueryCommitted(ctx, s.db, row, strings.ReplaceAll(statement, "{t}", s.table), args...)
}

// inTransaction runs do in a transaction, and retries the transaction after a conflict.
func (s *Store) inTransaction(ctx context.Context, do func(tx *sql.Tx) error) error {
	d := s.d
	if d == sqldb.MySQL {
		// The Postgres dialect runs a plain database/sql transaction, which also works on MySQL. The MySQL dialect would add statements to
		// detect errors that the callback has ignored, and the callbacks of this package ignore none.
		d = sqldb.Postgres
	}
	return sqldb.Retry(ctx, func() error { return d.Within(ctx, s.db, do) })
}

// Put stores messages within the application's transaction. They are sent only if it commits. Errors: outbox.ErrFull, client.ErrInvalid,
// and database errors. After an error, roll the transaction back; after a [sqldb.Conflict] it may be run again. A finished transaction
// causes sql.ErrTxDone.
//
// Put inserts into the outbox table of the database that tx belongs to, and cannot check that this is the store's database. An application
// with outbox tables in several databases therefore needs a store and a running outbox for each database.
func (s *Store) Put(ctx context.Context, tx *sql.Tx, ms ...*client.Message) error {
	if tx == nil {
		return fmt.Errorf("put into outbox: %w: the transaction is nil; without one, use Add", client.ErrInvalid)
	}
	return s.insertMessages(ctx, tx, ms)
}

// rowsPerInsert is the maximum number of rows in one INSERT, which bounds the number of its arguments.
const rowsPerInsert = 100

func (s *Store) insertMessages(ctx context.Context, on sqldb.Runner, ms []*client.Message) error {
	args := make([]any, 0, 5*min(len(ms), rowsPerInsert))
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
		chunk := ms[:min(len(ms), rowsPerInsert)]
		ms = ms[len(chunk):]
		for _, m := range chunk {
			data, err := outbox.Encode(m)
			if err != nil {
				return err
			}
			lane := outbox.Lane(m)
			args = append(args, truncate(toASCII(m.ID), maxIDLength), m.Topic, lane, lane&(partitionCount-1), data)
		}
		rows := strings.TrimSuffix(strings.Repeat("(?, ?, ?, ?, {now}, ?), ", len(chunk)), ", ")
		if _, err := s.exec(ctx, on, "INSERT INTO {t} (id, topic, lane, slot, added, data) VALUES "+rows, args...); err != nil {
			return fmt.Errorf("put into outbox: %w", err)
		}
	}
	return nil
}

// checkCapacity returns outbox.ErrFull if the given number of new messages does not fit. It keeps a running estimate of the number of rows,
// and occasionally recounts them.
func (s *Store) checkCapacity(ctx context.Context, on sqldb.Runner, more int) error {
	s.mu.Lock()
	stale := time.Since(s.counted) > time.Second
	if stale {
		s.counted = time.Now() // so that concurrent callers use the old row count instead of counting too
	}
	s.mu.Unlock()
	if stale {
		start := time.Now()
		rows, err := s.countMessages(ctx, on)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.estimatedRows = rows
		// Postpone the next count after a slow one, so that counting rows takes at most a tenth of the time.
		s.counted = start.Add(max(10*time.Since(start)-time.Second, 0))
		s.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.estimatedRows+more > s.maxMessages {
		return fmt.Errorf("%w: it has %d messages (option MaxMessages)", outbox.ErrFull, s.estimatedRows)
	}
	s.estimatedRows += more
	return nil
}

// countMessages returns the number of stored messages, but stops counting at the store's limit.
func (s *Store) countMessages(ctx context.Context, on sqldb.Runner) (rows int, err error) {
	// Take the write lock before reading, because SQLite waits for that lock only if the transaction has not read yet.
	if s.d == sqldb.SQLite {
		if _, err := s.exec(ctx, on, "DELETE FROM {t} WHERE 0 = 1"); err != nil {
			return 0, err
		}
	}
	err = s.query(ctx, on, func(scan func(...any) error) error { return scan(&rows) }, "SELECT COUNT(*) FROM (SELECT 1 AS one FROM {t} LIMIT ?) AS few", s.maxMessages)
	return rows, err
}

// Add stores messages in a new transaction.
func (s *Store) Add(ctx context.Context, ms ...*client.Message) error {
	return s.inTransaction(ctx, func(tx *sql.Tx) error { return s.insertMessages(ctx, tx, ms) })
}

// Waiting reports whether an ordering group (see outbox.Lane) has messages, even rejected ones.
func (s *Store) Waiting(ctx context.Context, lane int64) (waiting bool, err error) {
	err = s.query(ctx, s.db, func(func(...any) error) error { waiting = true; return nil },
		"SELECT 1 FROM {t} WHERE lane = ? LIMIT 1", lane)
	return waiting, err
}
