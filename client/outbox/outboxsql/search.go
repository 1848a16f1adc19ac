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
	rowsPerSearch         = 5000 // number of rows that one Search reads
	longLaneRows          = 10   // a lane with more rows than this in one search window counts as long
	maxIgnoredRefusedRows = 1000 // Bounds ignores fewer leading refused rows than this, because rereading them is cheap
)

// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty. A few refused messages before the first
// waiting one do not count.
func (s *Store) Bounds(ctx context.Context) (oldest, newest int64, err error) {
	waiting := fmt.Sprint("(SELECT MIN(seq) FROM (SELECT seq, refused FROM {t} ORDER BY seq LIMIT ", maxIgnoredRefusedRows, ") m WHERE refused = 0)")
	err = s.queryCommitted(ctx, func(scan func(...any) error) error { return scan(&oldest, &newest) },
		"SELECT COALESCE("+waiting+", (SELECT MIN(seq) FROM {t}), 0), COALESCE((SELECT MAX(seq) FROM {t}), 0)")
	return oldest, newest, err
}

// Search finds the first sendable message among the next 5,000.
func (s *Store) Search(ctx context.Context, f outbox.Filter) (outbox.Window, error) {
	w := outbox.Window{End: f.UpTo}
	err := s.queryCommitted(ctx, func(scan func(...any) error) error { return scan(&w.End) },
		fmt.Sprint("SELECT seq FROM {t} WHERE seq > ? ORDER BY seq LIMIT 1 OFFSET ", rowsPerSearch-1), f.After)
	if err != nil {
		return w, err
	}
	w.End = min(w.End, f.UpTo)
	f.UpTo = w.End
	c, err := s.translateFilter(ctx, f, checkLaneOnce)
	if err != nil {
		return w, err
	}
	// The inner LIMIT makes the database check each lane only once.
	lanes := fmt.Sprint("SELECT MIN(m.seq) AS seq, m.lane, m.topic FROM {t} m WHERE ", c.row, " GROUP BY m.lane, m.topic ORDER BY 1 LIMIT ", rowsPerSearch)
	err = s.queryCommitted(ctx, func(scan func(...any) error) error { return scan(&w.First, &w.Topic) },
		"SELECT m.seq, m.topic FROM ("+lanes+") m WHERE "+c.lane+" ORDER BY m.seq LIMIT 1", c.args...)
	return w, err
}

// sendableSlots describes where the oldest sendable messages are.
type sendableSlots struct {
	slots  []any         // the slots to lease
	first  int64         // lowest sequence number found, or math.MaxInt64 if there is none
	filter outbox.Filter // the filter for reading the messages once their slots are leased
}

// findSendableSlots finds the slots of the oldest n messages that can be sent now.
func (s *Store) findSendableSlots(ctx context.Context, f outbox.Filter, n int) (sendableSlots, error) {
	seen := sendableSlots{first: math.MaxInt64, filter: f}
	c, err := s.translateFilter(ctx, f, checkLanePerRow)
	if err != nil {
		return seen, err
	}
	var seq, slot int64
	err = s.queryCommitted(ctx, func(scan func(...any) error) error {
		if err := scan(&seq, &slot); err != nil {
			return err
		}
		seen.first = min(seen.first, seq)
		if len(seen.slots) < maxSlotsPerTake && !slices.Contains(seen.slots, any(slot)) {
			seen.slots = append(seen.slots, slot)
		}
		return nil
	}, "SELECT m.seq, m.slot FROM {t} m JOIN {t}_slots s ON s.slot = m.slot WHERE s.until <= {now} AND "+c.row+" AND "+c.lane+" ORDER BY m.seq LIMIT ?",
		append(c.args, n)...)
	if f.After > 0 && f.UpTo == 0 { // bound the read, which could otherwise scan all blocked rows to fill its batch
		seen.filter.UpTo = seq + rowsPerSearch
	}
	return seen, err
}

// unsendablePrefix is a prefix of the table that had nothing to send at the last scan, because its lanes are backing off or leased. If the
// scan was slow, the prefix is skipped for nine times its duration, to limit the load on the database. Its messages are delayed
// accordingly.
type unsendablePrefix struct {
	to    int64     // sequence number of the prefix's last message
	until time.Time // when the prefix must be scanned again
}

// slowScanThreshold is the duration from which a scan counts as slow. After a faster scan, no prefix of the table is skipped.
const slowScanThreshold = 10 * time.Millisecond

// findSendableSlotsAfterPrefix is findSendableSlots for callers without a cursor of their own. It uses and updates s.unsendablePrefix.
func (s *Store) findSendableSlotsAfterPrefix(ctx context.Context, n int) (sendableSlots, error) {
	s.mu.Lock()
	b := s.unsendablePrefix
	s.mu.Unlock()
	asked := time.Now()
	if asked.Before(b.until) {
		return s.findSendableSlots(ctx, outbox.Filter{After: b.to}, n)
	}
	_, newest, err := s.Bounds(ctx)
	if err != nil {
		return sendableSlots{}, err
	}
	start := time.Now()
	roundTrip := start.Sub(asked) // network latency is no load on the database, so it does not count as scan time
	seen, err := s.findSendableSlots(ctx, outbox.Filter{}, n)
	if err == nil {
		s.recordUnsendablePrefix(min(newest, seen.first-1), time.Since(start)-roundTrip)
	}
	return seen, err
}

// recordUnsendablePrefix records that a full scan found nothing to send up to a sequence number, and how long the scan took.
func (s *Store) recordUnsendablePrefix(upTo int64, took time.Duration) {
	if took < slowScanThreshold {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsendablePrefix = unsendablePrefix{to: upTo, until: time.Now().Add(9 * took)}
}
