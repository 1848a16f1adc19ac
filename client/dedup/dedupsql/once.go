package dedupsql

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup/internal/records"
	"github.com/metaqio/metaq/client/sqldb"
)

// handledMarker marks the row of a handled message. It is stored in the holder column, which otherwise names the owner of a lease.
const handledMarker = "done"

// upsertStatement inserts or updates a row in PostgreSQL and SQLite. It is a single statement, so that no other process can lease the row
// between the insert and the update.
const upsertStatement = "INSERT INTO {t} AS was (work, holder, until) VALUES (?, ?, {now} + ?) " +
	"ON CONFLICT (work) DO UPDATE SET holder = excluded.holder, until = excluded.until"

// OnceFor records in tx that message m was handled, and reports whether this is the first time. If first is false, the caller should skip
// the message. A concurrent call for the same message waits until the first transaction ends. The record expires after the [Keep] period.
//
// name identifies the processes that deduplicate together, such as a consumer group; see dedup.New. key is the message's ID, or a business
// key that no other event of the topic has; see dedup.By.
//
// Run the transaction with [sqldb.Dialect.Within], which fails if MySQL has rolled the transaction back after a deadlock and the
// application has ignored that error. After an error, roll the transaction back; after a [sqldb.Conflict] it may be run again. A nil
// message or an empty key causes client.ErrInvalid.
//
// The handler may be wrapped by a dedup.Dedup of the same name. The transaction must then end before the Dedup's lease on the message
// expires (see dedup.Lease).
func (s *Store) OnceFor(ctx context.Context, tx *sql.Tx, name string, m *client.Delivery, key string) (first bool, err error) {
	if m == nil {
		return false, fmt.Errorf("record message: %w: the message is nil", client.ErrInvalid)
	}
	if first, err = s.markMessageDone(ctx, tx, name, m, key); err != nil {
		return false, err
	}
	if err := s.deleteExpiredDuringTx(ctx, tx); err != nil {
		return false, fmt.Errorf("delete expired rows of %s: %w", s.table, err)
	}
	return first, nil
}

// Once records in tx that the message with the given key was handled, and reports whether this is the first time. Unlike [Store.OnceFor],
// it ignores the topic: the key 1001 from a topic of orders and the key 1001 from a topic of refunds count as duplicates. Once deletes no
// expired rows; see [Store.DeleteExpired].
func (s *Store) Once(ctx context.Context, tx *sql.Tx, name, key string) (first bool, err error) {
	return s.markMessageDone(ctx, tx, name, &client.Delivery{}, key)
}

func (s *Store) markMessageDone(ctx context.Context, tx *sql.Tx, name string, m *client.Delivery, key string) (first bool, err error) {
	if key == "" {
		return false, fmt.Errorf("record message: %w: the key is empty, so that all messages without one would count as the same", client.ErrInvalid)
	}
	if first, err = s.markRecordsDone(ctx, tx, records.Of(name, m, key)); err != nil {
		return false, fmt.Errorf("record message %s: %w", key, err)
	}
	return first, nil
}

// markRecordsDone marks the deduplication records of a message (see records.Names) as done in tx, and reports whether the message is new.
// It first writes the row names.Plain, which has no topic in its key. That row's lock serializes all transactions for the same key.
func (s *Store) markRecordsDone(ctx context.Context, tx *sql.Tx, names records.Names) (first bool, err error) {
	plain, err := s.rowKey(ctx, tx, names.Plain)
	if err != nil {
		return false, err
	}
	if first, err = s.markRowDoneIfNew(ctx, tx, plain); err != nil || names.Scoped == "" {
		return first, err
	}
	marker, err := s.rowKey(ctx, tx, names.Marker)
	if err != nil {
		return false, err
	}
	alreadyDone := false
	if first {
		err = s.markRowDone(ctx, tx, marker)
	} else {
		alreadyDone, err = s.isKeyHandledInAllTopics(ctx, tx, plain, marker)
	}
	if err != nil || alreadyDone {
		return false, err
	}
	scoped, err := s.rowKey(ctx, tx, names.Scoped)
	if err != nil {
		return false, err
	}
	return s.markRowDoneIfNew(ctx, tx, scoped)
}

// isKeyHandledInAllTopics reports whether a key counts as handled in every topic. plain is the primary key of the key's topic-independent
// row, which is already done. marker is the primary key of a row that, if present, says that the key is deduplicated per topic instead.
//
// The result is true if the marker row is missing and the plain row has not expired. If the plain row has expired, its marker may have
// expired too, so both rows are written again and the result is false.
func (s *Store) isKeyHandledInAllTopics(ctx context.Context, tx *sql.Tx, plain, marker string) (bool, error) {
	query, marked := "SELECT 1 FROM "+s.table+" WHERE work = ? AND holder = ? AND until > {now}", false
	if s.d == sqldb.MySQL {
		query += " FOR UPDATE" // a locking read also sees rows committed after the transaction's snapshot
	}
	if err := s.d.Query(ctx, tx, func(func(...any) error) error { marked = true; return nil }, query, marker, handledMarker); err != nil || marked {
		return false, err
	}
	n, err := s.exec(ctx, tx, "UPDATE {t} SET until = {now} + ? WHERE work = ? AND until <= {now}", s.keep.Milliseconds(), plain)
	if err != nil || n == 0 {
		return true, err
	}
	return false, s.markRowDone(ctx, tx, marker)
}

// markRowDoneIfNew marks a row as done in tx, and reports whether the row was not done before.
func (s *Store) markRowDoneIfNew(ctx context.Context, tx *sql.Tx, key string) (first bool, err error) {
	keep := s.keep.Milliseconds()
	if s.d != sqldb.MySQL {
		n, err := s.exec(ctx, tx, upsertStatement+" WHERE was.holder <> excluded.holder", key, handledMarker, keep)
		return n > 0, err
	}
	// This statement only creates the row if necessary, and locks it. Its count of affected rows is not used, because the count depends on
	// the connection's settings. INSERT IGNORE would take only a shared lock, so two transactions that then update the row would deadlock.
	if _, err := s.exec(ctx, tx, "INSERT INTO {t} (work, holder, until) VALUES (?, '', {now} + ?) ON DUPLICATE KEY UPDATE holder = holder", key, keep); err != nil {
		return false, err
	}
	n, err := s.exec(ctx, tx, "UPDATE {t} SET holder = ?, until = {now} + ? WHERE work = ? AND work NOT LIKE '% ' AND holder <> ?", handledMarker, keep, key, handledMarker)
	if err != nil || n > 0 {
		return n > 0, err
	}
	found := ""
	err = s.d.Query(ctx, tx, func(scan func(...any) error) error { return scan(&found) }, "SELECT work FROM "+s.table+" WHERE work = ? FOR UPDATE", key)
	if err != nil || found == key {
		return false, err
	}
	if err := s.replaceRowKeyWithHash(ctx, tx, found); err != nil {
		return false, err
	}
	return s.markRowDoneIfNew(ctx, tx, key)
}

// Finish implements dedup.Store.
func (s *Store) Finish(ctx context.Context, work, _ string) error {
	key, err := s.rowKey(ctx, s.db, work)
	if err != nil {
		return err
	}
	return s.markRowDone(ctx, s.db, key)
}

func (s *Store) markRowDone(ctx context.Context, on sqldb.Runner, key string) error {
	statement := upsertStatement
	if s.d == sqldb.MySQL {
		statement = "INSERT INTO {t} (work, holder, until) VALUES (?, ?, {now} + ?) ON DUPLICATE KEY UPDATE holder = VALUES(holder), until = VALUES(until)"
	}
	_, err := s.exec(ctx, on, statement, key, handledMarker, s.keep.Milliseconds())
	return err
}
