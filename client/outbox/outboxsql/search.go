package outboxsql

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/outbox"
)

const (
	window     = 5000 // the rows that one Search reads
	longLane   = 10   // a long lane has more rows in a window
	fewRefused = 1000 // fewer refused rows are not worth a cursor
)

// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty. A few refused messages before the first
// waiting one do not count.
func (s *Store) Bounds(ctx context.Context) (oldest, newest int64, err error) {
	waiting := fmt.Sprint("(SELECT MIN(seq) FROM (SELECT seq, refused FROM {t} ORDER BY seq LIMIT ", fewRefused, ") m WHERE refused = 0)")
	err = s.committed(ctx, func(scan func(...any) error) error { return scan(&oldest, &newest) },
		"SELECT COALESCE("+waiting+", (SELECT MIN(seq) FROM {t}), 0), COALESCE((SELECT MAX(seq) FROM {t}), 0)")
	return oldest, newest, err
}

// Search finds the first sendable message among the next 5,000.
func (s *Store) Search(ctx context.Context, f outbox.Filter) (outbox.Window, error) {
	w := outbox.Window{End: f.UpTo}
	err := s.committed(ctx, func(scan func(...any) error) error { return scan(&w.End) },
		fmt.Sprint("SELECT seq FROM {t} WHERE seq > ? ORDER BY seq LIMIT 1 OFFSET ", window-1), f.After)
	if err != nil {
		return w, err
	}
	w.End = min(w.End, f.UpTo)
	f.UpTo = w.End
	c, err := s.conditions(ctx, f, eachLane)
	if err != nil {
		return w, err
	}
	// The inner LIMIT has the database check each lane only once.
	lanes := fmt.Sprint("SELECT MIN(m.seq) AS seq, m.lane, m.topic FROM {t} m WHERE ", c.row, " GROUP BY m.lane, m.topic ORDER BY 1 LIMIT ", window)
	err = s.committed(ctx, func(scan func(...any) error) error { return scan(&w.First, &w.Topic) },
		"SELECT m.seq, m.topic FROM ("+lanes+") m WHERE "+c.lane+" ORDER BY m.seq LIMIT 1", c.args...)
	return w, err
}

// sighting is where the oldest messages are that may leave.
type sighting struct {
	slots  []any
	first  int64         // the lowest number, or math.MaxInt64
	filter outbox.Filter // for reading them
}

// look finds the slots of the oldest n messages that may leave.
func (s *Store) look(ctx context.Context, f outbox.Filter, n int) (sighting, error) {
	seen := sighting{first: math.MaxInt64, filter: f}
	c, err := s.conditions(ctx, f, eachRow)
	if err != nil {
		return seen, err
	}
	var seq, slot int64
	err = s.committed(ctx, func(scan func(...any) error) error {
		if err := scan(&seq, &slot); err != nil {
			return err
		}
		seen.first = min(seen.first, seq)
		if len(seen.slots) < atOnce && !slices.Contains(seen.slots, any(slot)) {
			seen.slots = append(seen.slots, slot)
		}
		return nil
	}, "SELECT m.seq, m.slot FROM {t} m JOIN {t}_slots s ON s.slot = m.slot WHERE s.until <= {now} AND "+c.row+" AND "+c.lane+" ORDER BY m.seq LIMIT ?",
		append(c.args, n)...)
	if f.After > 0 && f.UpTo == 0 { // a full batch is not worth a search through all rows that cannot leave
		seen.filter.UpTo = seq + window
	}
	return seen, err
}

// skippedPrefix is a prefix of the table that had nothing to send at the last scan, because its lanes are backing off or leased. If the
// scan was slow, the prefix is skipped for nine times its duration, to limit the load on the database. Its messages are delayed
// accordingly.
type skippedPrefix struct {
	to    int64 // number of its last message
	until time.Time
}

// Looks that take less are repeated.
const slowLook = 10 * time.Millisecond

// lookPastBlind is the look for callers that keep no cursor of their own.
func (s *Store) lookPastBlind(ctx context.Context, n int) (sighting, error) {
	s.mu.Lock()
	b := s.skippedPrefix
	s.mu.Unlock()
	asked := time.Now()
	if asked.Before(b.until) {
		return s.look(ctx, outbox.Filter{After: b.to}, n)
	}
	_, newest, err := s.Bounds(ctx)
	if err != nil {
		return sighting{}, err
	}
	start := time.Now()
	way := start.Sub(asked) // to the database and back: that is no reason to look less often
	seen, err := s.look(ctx, outbox.Filter{}, n)
	if err == nil {
		s.recordEmptyScan(min(newest, seen.first-1), time.Since(start)-way)
	}
	return seen, err
}

// recordEmptyScan records that a full scan found nothing to send up to a sequence number, and how long the scan took.
func (s *Store) recordEmptyScan(nothingTo int64, took time.Duration) {
	if took < slowLook {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skippedPrefix = skippedPrefix{to: nothingTo, until: time.Now().Add(9 * took)}
}
