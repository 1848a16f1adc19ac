package dedupsql

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/sqldb"
)

// done is the holder of what was handled.
const done = "done"

// upsert writes a row whether it is there or not, in PostgreSQL and SQLite. Between two statements a claim could come or go.
const upsert = "INSERT INTO {t} AS was (work, holder, until) VALUES (?, ?, {now} + ?) " +
	"ON CONFLICT (work) DO UPDATE SET holder = excluded.holder, until = excluded.until"

// Once notes in a transaction that a message was handled, and tells whether that is new: if not, the work is done already. Who comes second waits for the
// end of the first transaction. The name is that of those who share the work, such as a consumer group; see dedup.New.
//
// On an error the transaction has to be rolled back; after a [sqldb.Conflict] it may be run again. An empty key is client.ErrInvalid.
//
// A dedup.Dedup of the same name may call the handler. The transaction has to end within its lease then.
func (s *Store) Once(ctx context.Context, tx *sql.Tx, name, key string) (first bool, err error) {
	if key == "" {
		return false, fmt.Errorf("note message: %w: the key is empty, so that all messages without one would count as the same", client.ErrInvalid)
	}
	work, err := s.key(ctx, tx, name+"/"+key)
	if err == nil {
		first, err = s.once(ctx, tx, work)
	}
	if err != nil {
		return false, fmt.Errorf("note message %s: %w", key, err)
	}
	return first, nil
}

func (s *Store) once(ctx context.Context, tx *sql.Tx, key string) (first bool, err error) {
	keep := s.keep.Milliseconds()
	if s.d != sqldb.MySQL {
		n, err := s.exec(ctx, tx, upsert+" WHERE was.holder <> excluded.holder", key, done, keep)
		return n > 0, err
	}
	// This only locks the row: what it counts depends on the connection. INSERT IGNORE shares the lock, and two who go on to write deadlock.
	if _, err := s.exec(ctx, tx, "INSERT INTO {t} (work, holder, until) VALUES (?, '', {now} + ?) ON DUPLICATE KEY UPDATE holder = holder", key, keep); err != nil {
		return false, err
	}
	n, err := s.exec(ctx, tx, "UPDATE {t} SET holder = ?, until = {now} + ? WHERE work = ? AND work NOT LIKE '% ' AND holder <> ?", done, keep, key, done)
	if err != nil || n > 0 {
		return n > 0, err
	}
	found := ""
	err = s.d.Query(ctx, tx, func(scan func(...any) error) error { return scan(&found) }, "SELECT work FROM "+s.table+" WHERE work = ? FOR UPDATE", key)
	if err != nil || found == key {
		return false, err
	}
	if err := s.rekey(ctx, tx, found); err != nil {
		return false, err
	}
	return s.once(ctx, tx, key)
}

// Finish implements dedup.Store.
func (s *Store) Finish(ctx context.Context, work, _ string) error {
	key, err := s.key(ctx, s.db, work)
	if err != nil {
		return err
	}
	statement := upsert
	if s.d == sqldb.MySQL {
		statement = "INSERT INTO {t} (work, holder, until) VALUES (?, ?, {now} + ?) ON DUPLICATE KEY UPDATE holder = VALUES(holder), until = VALUES(until)"
	}
	_, err = s.exec(ctx, s.db, statement, key, done, s.keep.Milliseconds())
	return err
}
