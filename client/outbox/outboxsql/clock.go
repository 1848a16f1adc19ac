package outboxsql

import (
	"context"
	"time"
)

// minClockRewind is how far the database's clock must go back to justify a scan of all rows.
const minClockRewind = time.Second

// handleClockRewind checks whether the database's clock was set back, which would block messages until the clock catches up. If so, lanes
// that are backing off become due at once, and leases restart.
func (s *Store) handleClockRewind(ctx context.Context, lease time.Duration) error {
	var now, added int64
	before, statement := s.clock.Load(), "SELECT {now}, 0"
	if before == 0 { // on the first call, compare with the time of the newest message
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
