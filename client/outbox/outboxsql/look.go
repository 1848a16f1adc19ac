package outboxsql

import (
	"context"
	"slices"
	"time"
)

// blind is a front part of the table that had nothing to be sent when we looked: its lanes wait, or others have them. When it is so long that a look takes
// time, it is not looked at again for nine times as long: the database has other work. What is in it leaves that much later.
type blind struct {
	to    int64 // number of its last message
	until time.Time
}

// Looks that take less are repeated.
const slowLook = 10 * time.Millisecond

// seen is the condition for a message to be outside of the blind part. One whose lane has an earlier message in there has to wait for it.
func (s *Store) seen() (condition string, args []any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !time.Now().Before(s.blind.until) {
		return "", nil
	}
	return " AND m.seq > ? AND NOT EXISTS (SELECT 1 FROM {t} e WHERE e.lane = m.lane AND e.refused = 0 AND e.seq <= ?)", []any{s.blind.to, s.blind.to}
}

// look finds the slots of the oldest messages that may leave.
func (s *Store) look(ctx context.Context, n int) (slots []any, err error) {
	seen, args := s.seen()
	first := int64(0) // if none may leave: the number that comes next
	asked := time.Now()
	err = s.committed(ctx, func(scan func(...any) error) error { return scan(&first) }, "SELECT COALESCE(MAX(seq), 0) + 1 FROM {t}")
	if err != nil {
		return nil, err
	}
	start := time.Now()
	way := start.Sub(asked) // to the database and back: that is no reason to look less often
	err = s.committed(ctx, func(scan func(...any) error) error {
		var seq, slot int64
		if err := scan(&seq, &slot); err != nil {
			return err
		}
		first = min(first, seq)
		if len(slots) < atOnce && !slices.Contains(slots, any(slot)) {
			slots = append(slots, slot)
		}
		return nil
	}, "SELECT m.seq, m.slot FROM {t} m JOIN {t}_slots s ON s.slot = m.slot WHERE s.until <= {now} AND "+free+seen+" ORDER BY m.seq LIMIT ?", append(args, n)...)
	if err == nil && seen == "" {
		s.looked(first-1, time.Since(start)-way)
	}
	return slots, err
}

// looked notes that a look at the whole table found nothing up to a message, and how long it took.
func (s *Store) looked(nothingTo int64, took time.Duration) {
	if took < slowLook {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blind = blind{to: nothingTo, until: time.Now().Add(9 * took)}
}
