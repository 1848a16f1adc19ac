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
	cleanRows  = 500
	cleanEvery = time.Second
	cleanLimit = time.Minute // for a deletion in the background
)

// DeleteExpired deletes all expired rows. Handlers and [Store.OnceFor] do that automatically while messages arrive.
func (s *Store) DeleteExpired(ctx context.Context) error {
	for {
		more, err := s.deleteSome(ctx, s.db)
		if err != nil {
			return fmt.Errorf("delete expired rows of %s: %w", s.table, err)
		}
		if !more {
			return nil
		}
	}
}

// due tells one caller when it is time to delete rows.
func (s *Store) due(next *atomic.Int64) bool {
	at, now := next.Load(), time.Since(s.made)
	return int64(now) >= at && next.CompareAndSwap(at, int64(now+cleanEvery))
}

// clean deletes some expired rows if that is due.
func (s *Store) clean(ctx context.Context, on sqldb.Runner) error {
	if !s.due(&s.cleanAt) {
		return nil
	}
	more, err := s.deleteSome(ctx, on)
	if more {
		s.cleanAt.Store(0)
	}
	return err
}

// cleanBeside is clean for a caller that has written in a transaction. With SQLite that transaction has the only write lock, and does the work.
// On a server the work would add locks and a snapshot to it, and a caller that waits for a second connection deadlocks a full pool.
func (s *Store) cleanBeside(ctx context.Context, tx *sql.Tx) error {
	if s.d == sqldb.SQLite {
		return s.clean(ctx, tx)
	}
	if s.due(&s.backgroundAt) && s.cleaning.CompareAndSwap(false, true) {
		go func() {
			defer s.cleaning.Store(false)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanLimit)
			defer cancel()
			_ = s.DeleteExpired(ctx) // a later message tries again
		}()
	}
	return nil
}

func (s *Store) deleteSome(ctx context.Context, on sqldb.Runner) (more bool, err error) {
	var old []any // are found first, without locks: MySQL would lock the neighbours too
	err = s.d.Query(ctx, on, func(scan func(...any) error) error {
		var work string
		err := scan(&work)
		old = append(old, work)
		return err
	}, "SELECT work FROM "+s.table+" WHERE until <= {now} ORDER BY until LIMIT ?", cleanRows)
	if err != nil || len(old) == 0 {
		return false, err
	}
	// The time is looked at again, because the row may have been claimed anew.
	n, err := s.exec(ctx, on, s.d.DeleteByKey(s.table, "work", len(old))+" AND until <= {now}", old...)
	return n > 0 && len(old) == cleanRows, err
}
