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
	maxRowsPerSearch       = 5000 // number of rows that one Search reads
	largeOrderingGroupRows = 10   // an ordering group (lane) is large if it has more than this many of the rows of one search
	// maxRejectedRowsToSkip is how many of the oldest rows Bounds reads to find one that is not permanently rejected.
	maxRejectedRowsToSkip = 1000
)

// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty. For the lowest number it skips permanently
// rejected messages, if one of the oldest 1,000 messages is still to be sent.
func (s *Store) Bounds(ctx context.Context) (oldest, newest int64, err error) {
	waiting := fmt.Sprint("(SELECT MIN(seq) FROM (SELECT seq, refused FROM {t} ORDER BY seq LIMIT ", maxRejectedRowsToSkip, ") m WHERE refused = 0)")
	err = s.queryCommitted(ctx, func(scan func(...any) error) error { return scan(&oldest, &newest) },
		"SELECT COALESCE("+waiting+", (SELECT MIN(seq) FROM {t}), 0), COALESCE((SELECT MAX(seq) FROM {t}), 0)")
	return oldest, newest, err
}

// Search finds the first message that passes f and can be sent now. It reads at most 5,000 messages after the sequence number f.After.
func (s *Store) Search(ctx context.Context, f outbox.Filter) (outbox.Window, error) {
	w := outbox.Window{End: f.UpTo}
	err := s.queryCommitted(ctx, func(scan func(...any) error) error { return scan(&w.End) },
		fmt.Sprint("SELECT seq FROM {t} WHERE seq > ? ORDER BY seq LIMIT 1 OFFSET ", maxRowsPerSearch-1), f.After)
	if err != nil {
		return w, err
	}
	w.End = min(w.End, f.UpTo)
	f.UpTo = w.End
	c, err := s.translateFilter(ctx, f, checkOrderingPerGroup)
	if err != nil {
		return w, err
	}
	// The LIMIT in this subquery makes the database group the rows first, and then check each ordering group (lane) only once.
	lanes := fmt.Sprint("SELECT MIN(m.seq) AS seq, m.lane, m.topic FROM {t} m WHERE ", c.row, " GROUP BY m.lane, m.topic ORDER BY 1 LIMIT ", maxRowsPerSearch)
	err = s.queryCommitted(ctx, func(scan func(...any) error) error { return scan(&w.First, &w.Topic) },
		"SELECT m.seq, m.topic FROM ("+lanes+") m WHERE "+c.group+" ORDER BY m.seq LIMIT 1", c.args...)
	return w, err
}

// sendablePartitions lists the table partitions that contain the oldest messages that can be sent now.
type sendablePartitions struct {
	partitions []any         // numbers of the table partitions to lease
	first      int64         // sequence number of the oldest sendable message, or math.MaxInt64 if there is none
	filter     outbox.Filter // the filter with which to read the messages after leasing their partitions
}

// findSendablePartitions finds the unleased table partitions that contain the oldest n messages that pass f and can be sent now.
func (s *Store) findSendablePartitions(ctx context.Context, f outbox.Filter, n int) (sendablePartitions, error) {
	seen := sendablePartitions{first: math.MaxInt64, filter: f}
	c, err := s.translateFilter(ctx, f, checkOrderingPerRow)
	if err != nil {
		return seen, err
	}
	var seq, slot int64
	err = s.queryCommitted(ctx, func(scan func(...any) error) error {
		if err := scan(&seq, &slot); err != nil {
			return err
		}
		seen.first = min(seen.first, seq)
		if len(seen.partitions) < maxLeasedPartitions && !slices.Contains(seen.partitions, any(slot)) {
			seen.partitions = append(seen.partitions, slot)
		}
		return nil
	}, "SELECT m.seq, m.slot FROM {t} m JOIN {t}_slots s ON s.slot = m.slot WHERE s.until <= {now} AND "+c.row+" AND "+c.group+" ORDER BY m.seq LIMIT ?",
		append(c.args, n)...)
	// Limit the range of the query that later reads the messages. Without an upper bound, that query could scan all unsendable rows in
	// search of a full batch.
	if f.After > 0 && f.UpTo == 0 {
		seen.filter.UpTo = seq + maxRowsPerSearch
	}
	return seen, err
}

// unsendableRange is the range of rows at the start of the table in which the last full scan found nothing to send, for example because
// the messages wait for a retry or are leased. After a slow scan, Take skips the range for nine times the duration of that scan. This
// limits the load on the database, but delays the messages in the range.
type unsendableRange struct {
	to    int64     // sequence number of the last message in the skipped range
	until time.Time // when the skipped range must be scanned again
}

// slowScanThreshold is the duration from which a scan of the table counts as slow. Only after a slow scan does Take temporarily skip the
// oldest rows, in which that scan found nothing to send.
const slowScanThreshold = 10 * time.Millisecond

// findPartitionsSkippingUnsendable is findSendablePartitions without a filter. It skips the oldest rows if a recent slow scan found nothing
// to send among them (s.unsendableRange). Otherwise it scans from the first row, and updates that range.
func (s *Store) findPartitionsSkippingUnsendable(ctx context.Context, n int) (sendablePartitions, error) {
	s.mu.Lock()
	b := s.unsendable
	s.mu.Unlock()
	asked := time.Now()
	if asked.Before(b.until) {
		return s.findSendablePartitions(ctx, outbox.Filter{After: b.to}, n)
	}
	_, newest, err := s.Bounds(ctx)
	if err != nil {
		return sendablePartitions{}, err
	}
	start := time.Now()
	// The duration of the Bounds query estimates the network latency. Latency is no load on the database, so it is subtracted from the scan
	// time.
	roundTrip := start.Sub(asked)
	seen, err := s.findSendablePartitions(ctx, outbox.Filter{}, n)
	if err == nil {
		s.recordUnsendableRange(min(newest, seen.first-1), time.Since(start)-roundTrip)
	}
	return seen, err
}

// recordUnsendableRange records that a full scan found nothing to send up to the sequence number upTo. If the scan was slow, Take skips
// those rows for nine times the scan's duration, took.
func (s *Store) recordUnsendableRange(upTo int64, took time.Duration) {
	if took < slowScanThreshold {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsendable = unsendableRange{to: upTo, until: time.Now().Add(9 * took)}
}
