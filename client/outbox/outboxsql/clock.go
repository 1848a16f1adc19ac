package outboxsql

import (
	"context"
	"time"
)

// minClockRewind is how far the database's clock must go back before the stored times are corrected. The correction scans all rows.
const minClockRewind = time.Second

// handleClockRewind checks whether the database's clock was set back. Stored retry times and lease expiries would then block messages until
// the clock catches up. In that case it makes all retries due at once, and shortens each lease to end at most one lease duration from now.
func (s *Store) handleClockRewind(ctx context.Context, lease time.Duration) error {
	var now, added int64
	before, statement := s.clock.Load(), "SELECT {now}, 0"
	if before == 0 { // no earlier clock reading exists yet, so compare the clock with the time of the newest message
		statement = "SELECT {now}, COALESCE(MAX(added), 0) FROM {t}"
	}
	if err := s.query(ctx, s.db, func(scan func(...any) error) error { return scan(&now, &added) }, statement); err != nil {
		return err
	}
	if now < max(before, added)-minClockRewind.Milliseconds() {
		ms := lease.Milliseconds()
		if _, err := s.exec(ctx, s.db, "UPDATE {t}_slots SET until = {now} + ? WHERE until > {now} + ?", ms, ms); err != nil {
			return err
		}
		if _, err := s.exec(ctx, s.db, "UPDATE {t} SET resume = 0 WHERE resume > {now}"); err != nil {
			return err
		}
	}
	s.clock.Store(now)
	return nil
}
