package dedupsql

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/sqldb"
)

// Expired rows are deleted in batches: once a second, or with each message while more remain.
const (
	cleanRows    = 500
	cleanEvery   = time.Second
	cleanTimeout = time.Minute // timeout of a deletion in the background
)

// DeleteExpired deletes all expired rows. Handlers and [Store.OnceFor] do that automatically while messages arrive.
func (s *Store) DeleteExpired(ctx context.Context) error {
	for {
		more, err := s.deleteBatch(ctx, s.db)
		if err != nil {
			return fmt.Errorf("delete expired rows of %s: %w", s.table, err)
		}
		if !more {
			return nil
		}
	}
}

// cleanupDue reports whether the time in next has come, and if so advances it. Only one of several concurrent callers gets true.
func (s *Store) cleanupDue(next *atomic.Int64) bool {
	at, now := next.Load(), time.Since(s.created)
	return int64(now) >= at && next.CompareAndSwap(at, int64(now+cleanEvery))
}

// cleanIfDue deletes one batch of expired rows, if a deletion is due.
func (s *Store) cleanIfDue(ctx context.Context, on sqldb.Runner) error {
	if !s.cleanupDue(&s.cleanAt) {
		return nil
	}
	more, err := s.deleteBatch(ctx, on)
	if more {
		s.cleanAt.Store(0)
	}
	return err
}

// cleanDuringTx deletes expired rows for a caller that has written in tx. With SQLite it uses tx, which has the only write lock. With other
// databases it starts a goroutine: deleting in tx would add locks and a snapshot to tx, and waiting for a second connection would deadlock
// if the pool is full.
func (s *Store) cleanDuringTx(ctx context.Context, tx *sql.Tx) error {
	if s.d == sqldb.SQLite {
		return s.cleanIfDue(ctx, tx)
	}
	if s.cleanupDue(&s.backgroundAt) && s.cleaning.CompareAndSwap(false, true) {
		go func() {
			defer s.cleaning.Store(false)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
			defer cancel()
			_ = s.DeleteExpired(ctx) // a later message tries again
		}()
	}
	return nil
}

// deleteBatch deletes at most cleanRows expired rows, and reports whether more may remain.
func (s *Store) deleteBatch(ctx context.Context, on sqldb.Runner) (more bool, err error) {
	// Select the keys first, without locks. A range delete in MySQL would lock neighbouring rows too.
	var expired []any
	err = s.d.Query(ctx, on, func(scan func(...any) error) error {
		var work string
		err := scan(&work)
		expired = append(expired, work)
		return err
	}, "SELECT work FROM "+s.table+" WHERE until <= {now} ORDER BY until LIMIT ?", cleanRows)
	if err != nil || len(expired) == 0 {
		return false, err
	}
	// Check the expiry again, because a row may have been claimed since the query.
	n, err := s.exec(ctx, on, s.d.DeleteByKey(s.table, "work", len(expired))+" AND until <= {now}", expired...)
	return n > 0 && len(expired) == cleanRows, err
}
