package dedupsql

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/sqldb"
)

// Store is a dedup.Store in a database. It is safe for concurrent use.
type Store struct {
	db                    *sql.DB
	d                     sqldb.Dialect
	table                 string
	keep                  time.Duration // how long a handled message is remembered
	created               time.Time
	nextCleanup           atomic.Int64 // when expired rows are next deleted synchronously; in ns since the store was created
	nextBackgroundCleanup atomic.Int64 // when OnceFor next starts a cleanup goroutine; in ns since the store was created
	cleaning              atomic.Bool  // a goroutine is deleting expired rows
}

var _ dedup.Store = (*Store)(nil)

// Option configures a [Store].
type Option func(*Store)

// Table sets the name of the table, with or without a schema. Default: metaq_dedup.
func Table(name string) Option { return func(s *Store) { s.table = name } }

// Keep sets how long the store remembers a handled message. A duplicate that arrives later is handled again, and duplicates are possible
// for as long as the topic retains the message. Default: a week.
func Keep(d time.Duration) Option { return func(s *Store) { s.keep = d } }

// New creates a store. [Store.Migrate] creates its table.
func New(db *sql.DB, d sqldb.Dialect, opts ...Option) (*Store, error) {
	s := &Store{db: db, d: d, table: "metaq_dedup", keep: 7 * 24 * time.Hour, created: time.Now()}
	for _, set := range opts {
		set(s)
	}
	if err := sqldb.Check(db, d, s.table); err != nil {
		return nil, fmt.Errorf("dedupsql: %w: %w", client.ErrInvalid, err)
	}
	if s.keep < time.Millisecond {
		return nil, fmt.Errorf("dedupsql: %w: option Keep: %v is less than 1 ms", client.ErrInvalid, s.keep)
	}
	return s, nil
}

// migrationSteps returns all migration statements, in order. New ones may only be appended.
func migrationSteps(d sqldb.Dialect, table string) []string {
	return []string{
		"CREATE TABLE " + table + " (work VARCHAR(255) {exact} NOT NULL PRIMARY KEY, holder VARCHAR(64) NOT NULL, until BIGINT NOT NULL)",
		d.CreateIndex(table, "until", "until"),
	}
}

// Schema returns the statements that [Store.Migrate] runs, in order. Later versions only append to the list.
func Schema(d sqldb.Dialect, table string) []string { return d.All(migrationSteps(d, table)) }

// Migrate creates or upgrades the table. Any number of processes may call it at the same time.
func (s *Store) Migrate(ctx context.Context) error {
	return sqldb.MigrateTable(ctx, s.db, s.d, s.table, migrationSteps(s.d, s.table))
}

func (s *Store) exec(ctx context.Context, on sqldb.Runner, statement string, args ...any) (int64, error) {
	return s.d.Exec(ctx, on, strings.ReplaceAll(statement, "{t}", s.table), args...)
}
