package txoffset

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/sqldb"
)

// Advance moves the stored offsets past the messages ms, within the transaction tx, and returns those messages that were not handled
// before. The caller processes the returned messages in the same transaction. The messages of each queue must be in offset order. Advance
// blocks while another open transaction has advanced one of the same queues.
//
// Errors: [ErrOvertaken], client.ErrInvalid. After any error, roll the transaction back. After a rollback, pass the same messages again
// before later ones, because a later message marks all earlier ones as handled.
//
// Run the transaction with [sqldb.Dialect.Within]. MySQL rolls a transaction back on a deadlock, and Within detects that rollback even if
// the caller has ignored the error.
func (p *Progress) Advance(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) ([]*client.Delivery, error) {
	next, last := map[client.Queue]int64{}, map[client.Queue]int64{}
	for _, m := range ms {
		if m.Offset < last[m.Queue] {
			return nil, fmt.Errorf("%w: messages of %v are out of order: offset %d follows %d", client.ErrInvalid, m.Queue, m.Offset, last[m.Queue])
		}
		last[m.Queue] = m.Offset
	}
	order := slices.SortedFunc(maps.Keys(last), func(a, b client.Queue) int { // lock the rows in a fixed order to prevent deadlocks
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.ID, b.ID))
	})
	for _, q := range order {
		from, err := p.raiseOffset(ctx, tx, q, last[q]+1)
		switch {
		// A lock conflict means that another consumer is advancing this queue, except in SQLite, where any writer locks the whole database.
		case sqldb.Conflict(err) && p.d != sqldb.SQLite:
			return nil, fmt.Errorf("%v: %w: %w", q, ErrOvertaken, err)
		case err != nil:
			return nil, fmt.Errorf("note offset of %v: %w", q, err)
		}
		next[q] = from
	}
	fresh := make([]*client.Delivery, 0, len(ms))
	for _, m := range ms {
		if m.Offset >= next[m.Queue] {
			fresh, next[m.Queue] = append(fresh, m), m.Offset+1
		}
	}
	return fresh, nil
}

// lockClauses contains, for each SQL dialect, the clauses to append to an INSERT and to the following SELECT. Together, the two statements
// create a queue's row if it is missing, and lock the row.
var lockClauses = [...]struct{ insert, read string }{
	sqldb.Postgres: {"ON CONFLICT DO NOTHING", " FOR UPDATE"},
	// MySQL uses a no-op update: INSERT IGNORE would take a shared lock, and two writers would then deadlock.
	sqldb.MySQL:  {"ON DUPLICATE KEY UPDATE queue = queue", " FOR UPDATE"},
	sqldb.SQLite: {"ON CONFLICT DO NOTHING", ""},
}

// raiseOffset raises the stored offset of a queue and returns the previous offset. It locks the row before reading it, so that the read
// sees committed data at any isolation level, and so that SQLite waits for other writers.
func (p *Progress) raiseOffset(ctx context.Context, tx *sql.Tx, q client.Queue, to int64) (from int64, err error) {
	row, lock := p.rowKey(q), lockClauses[p.d]
	if _, err := p.d.Exec(ctx, tx, "INSERT INTO "+p.table+" (consumers, topic, broker, queue, following) VALUES (?, ?, ?, ?, 0) "+lock.insert, row...); err != nil {
		return 0, err
	}
	err = tx.QueryRowContext(ctx, p.d.SQL("SELECT following FROM "+p.table+whereQueue+lock.read), row...).Scan(&from)
	if errors.Is(err, sql.ErrNoRows) { // a concurrent Forget has deleted the row
		return 0, ErrOvertaken
	}
	if err == nil && from < to {
		_, err = p.d.Exec(ctx, tx, "UPDATE "+p.table+" SET following = ?"+whereQueue, append([]any{to}, row...)...)
	}
	return from, err
}
