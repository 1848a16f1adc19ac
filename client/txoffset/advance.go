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

// Advance records ms as handled in tx, and returns the messages that were not handled before. The caller applies their effects in the same
// transaction. Messages of one queue must be in order. Advance waits for other transactions that have advanced the same queues.
//
// Errors: [ErrOvertaken], client.ErrInvalid. After any error, roll the transaction back. After a rollback, pass the same messages again
// before later ones, because a later message marks all earlier ones as handled. Run the transaction with [sqldb.Dialect.Within], which
// detects an ignored MySQL deadlock.
func (p *Progress) Advance(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) ([]*client.Delivery, error) {
	at, last := map[client.Queue]int64{}, map[client.Queue]int64{}
	for _, m := range ms {
		if m.Offset < last[m.Queue] {
			return nil, fmt.Errorf("%w: messages of %v are out of order: offset %d follows %d", client.ErrInvalid, m.Queue, m.Offset, last[m.Queue])
		}
		last[m.Queue] = m.Offset
	}
	order := slices.SortedFunc(maps.Keys(last), func(a, b client.Queue) int { // a fixed lock order prevents deadlocks
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.ID, b.ID))
	})
	for _, q := range order {
		from, err := p.move(ctx, tx, q, last[q]+1)
		switch {
		case sqldb.Conflict(err) && p.d != sqldb.SQLite: // whose lock any writer may have
			return nil, fmt.Errorf("%v: %w: %w", q, ErrOvertaken, err)
		case err != nil:
			return nil, fmt.Errorf("note offset of %v: %w", q, err)
		}
		at[q] = from
	}
	fresh := make([]*client.Delivery, 0, len(ms))
	for _, m := range ms {
		if m.Offset >= at[m.Queue] {
			fresh, at[m.Queue] = append(fresh, m), m.Offset+1
		}
	}
	return fresh, nil
}

// locking is how each dialect ends an INSERT and a SELECT so that the row is locked afterwards, whether it was there or not.
var locking = [...]struct{ insert, read string }{
	sqldb.Postgres: {"ON CONFLICT DO NOTHING", " FOR UPDATE"},
	sqldb.MySQL:    {"ON DUPLICATE KEY UPDATE queue = queue", " FOR UPDATE"}, // INSERT IGNORE takes a shared lock, so two writers would deadlock
	sqldb.SQLite:   {"ON CONFLICT DO NOTHING", ""},
}

// move raises the offset of a queue and returns the previous one. It locks the row before reading it, so that it sees committed data at any
// isolation level, and SQLite waits for other writers.
func (p *Progress) move(ctx context.Context, tx *sql.Tx, q client.Queue, to int64) (from int64, err error) {
	row, lock := p.row(q), locking[p.d]
	if _, err := p.d.Exec(ctx, tx, "INSERT INTO "+p.table+" (consumers, topic, broker, queue, following) VALUES (?, ?, ?, ?, 0) "+lock.insert, row...); err != nil {
		return 0, err
	}
	err = tx.QueryRowContext(ctx, p.d.SQL("SELECT following FROM "+p.table+which+lock.read), row...).Scan(&from)
	if errors.Is(err, sql.ErrNoRows) { // by Forget
		return 0, ErrOvertaken
	}
	if err == nil && from < to {
		_, err = p.d.Exec(ctx, tx, "UPDATE "+p.table+" SET following = ?"+which, append([]any{to}, row...)...)
	}
	return from, err
}
