package dedupsql

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/sqldb"
)

// Expired rows are deleted in batches. One batch is deleted per second, or one per handled message while more expired rows remain.
const (
	cleanupBatchRows         = 500
	cleanupInterval          = time.Second
	backgroundCleanupTimeout = time.Minute // limits the run time of the goroutine that deletes expired rows
)

// DeleteExpired deletes all expired rows. Handlers and [Store.OnceFor] do that automatically while messages arrive.
func (s *Store) DeleteExpired(ctx context.Context) error {
	for {
		more, err := s.deleteExpiredBatch(ctx, s.db)
		if err != nil {
			return fmt.Errorf("delete expired rows of %s: %w", s.table, err)
		}
		if !more {
			return nil
		}
	}
}

// tryStartCleanup reports whether the caller should delete expired rows now. next is the time of the next cleanup, in ns since the store
// was created. If that time has come, exactly one caller gets true, and next moves to cleanupInterval from now.
func (s *Store) tryStartCleanup(next *atomic.Int64) bool {
	at, now := next.Load(), time.Since(s.created)
	return int64(now) >= at && next.CompareAndSwap(at, int64(now+cleanupInterval))
}

// deleteExpiredIfDue deletes one batch of expired rows, if a deletion is due.
func (s *Store) deleteExpiredIfDue(ctx context.Context, on sqldb.Runner) error {
	if !s.tryStartCleanup(&s.nextCleanup) {
		return nil
	}
	more, err := s.deleteExpiredBatch(ctx, on)
	if more {
		s.nextCleanup.Store(0)
	}
	return err
}

// deleteExpiredDuringTx deletes expired rows while the application's transaction tx is open and has already written. With SQLite it deletes
// inside tx, because tx has the database's only write lock. With other databases it deletes in a new goroutine, for two reasons: deleting
// inside tx would add locks and a snapshot to tx, and waiting for a second connection would deadlock if the pool is full.
func (s *Store) deleteExpiredDuringTx(ctx context.Context, tx *sql.Tx) error {
	if s.d == sqldb.SQLite {
		return s.deleteExpiredIfDue(ctx, tx)
	}
	if s.tryStartCleanup(&s.nextBackgroundCleanup) && s.cleaning.CompareAndSwap(false, true) {
		go func() {
			defer s.cleaning.Store(false)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), backgroundCleanupTimeout)
			defer cancel()
			_ = s.DeleteExpired(ctx) // after a failure, a later call of OnceFor starts another cleanup
		}()
	}
	return nil
}

// deleteExpiredBatch deletes at most cleanupBatchRows expired rows, and reports whether more may remain.
func (s *Store) deleteExpiredBatch(ctx context.Context, on sqldb.Runner) (more bool, err error) {
	// Select the keys first, without locks. A range delete in MySQL would lock neighbouring rows too.
	var expired []any
	err = s.d.Query(ctx, on, func(scan func(...any) error) error {
		var work string
		err := scan(&work)
		expired = append(expired, work)
		return err
	}, "SELECT work FROM "+s.table+" WHERE until <= {now} ORDER BY until LIMIT ?", cleanupBatchRows)
	if err != nil || len(expired) == 0 {
		return false, err
	}
	// Check the expiry again, because a row may have been claimed since the query.
	n, err := s.exec(ctx, on, s.d.DeleteByKey(s.table, "work", len(expired))+" AND until <= {now}", expired...)
	return n > 0 && len(expired) == cleanupBatchRows, err
}
