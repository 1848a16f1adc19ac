package outboxfile

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/metaqio/metaq/client/outbox"
)

// window is how many messages one Search reads.
const window = 5000

// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty.
func (s *Store) Bounds(context.Context) (oldest, newest int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messages).Cursor()
		if first, _ := c.First(); first != nil {
			last, _ := c.Last()
			oldest, newest = parseNumber(first), parseNumber(last)
		} else {
			clear(s.resume) // of dropped messages
		}
		return nil
	})
	return oldest, newest, err
}

// Search finds the first sendable message among the next 5,000.
func (s *Store) Search(ctx context.Context, f outbox.Filter) (outbox.Window, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := outbox.Window{End: f.UpTo}
	err := s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messages).Cursor()
		k, _ := c.Seek(number(f.After + 1))
		for i := 1; i < window && k != nil; i++ {
			k, _ = c.Next()
		}
		if k != nil {
			w.End = min(w.End, parseNumber(k))
		}
		f.UpTo = w.End
		found, err := s.scan(tx, f, 1)
		if len(found) > 0 {
			w.First, w.Topic = found[0].Seq, found[0].Message.Topic
		}
		return err
	})
	if err != nil {
		return w, fmt.Errorf("read outbox: %w", err)
	}
	return w, ctx.Err()
}

// TakeFiltered is [Store.Take] for the messages that pass a filter.
func (s *Store) TakeFiltered(ctx context.Context, token string, n int, lease time.Duration, f outbox.Filter) (taken []outbox.Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Before(s.until) || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err := s.db.View(func(tx *bbolt.Tx) error { taken, err = s.scan(tx, f, n); return err }); err != nil {
		return nil, fmt.Errorf("read outbox: %w", err)
	}
	if len(taken) > 0 {
		s.token, s.until = token, now.Add(lease)
	}
	return taken, nil
}

// scan returns the first n messages that may leave and pass a filter.
func (s *Store) scan(tx *bbolt.Tx, f outbox.Filter, n int) (found []outbox.Entry, err error) {
	now, blocked := time.Now(), map[int64]bool{}
	c := tx.Bucket(messages).Cursor()
	for k, v := c.Seek(number(f.After + 1)); k != nil && len(found) < n && (f.UpTo == 0 || parseNumber(k) <= f.UpTo); k, v = c.Next() {
		lane, topic := laneOf(v), string(topicOf(v))
		if blocked[lane] || slices.Contains(f.Skip, topic) {
			continue
		}
		t, err := troubleOf(tx, k)
		if err != nil {
			return nil, err
		}
		if t.Refused {
			continue
		}
		head, err := headOf(tx, lane)
		if err != nil {
			return nil, err
		}
		resume, failed := s.resume[lane]
		waits := (failed || t.Attempts > 0) && (f.UntriedOnly || slices.Contains(f.SkipRetries, topic) || now.Sub(resume) < f.Overdue[topic])
		if waits || head != 0 && head <= f.After {
			blocked[lane] = true
		} else {
			found = append(found, entry(k, v, t))
		}
	}
	return found, nil
}

// topicOf finds the topic of a stored message without decoding it. Only the ID comes before it, in which JSON escapes each quote.
func topicOf(value []byte) []byte {
	_, rest, _ := bytes.Cut(value, []byte(`,"topic":"`))
	topic, _, _ := bytes.Cut(rest, []byte(`"`))
	return topic
}

// headOf returns the sequence number of a lane's first unsent message, or 0. Only messages with an OrderKey are indexed by lane.
func headOf(tx *bbolt.Tx, lane int64) (int64, error) {
	prefix := number(lane)
	c := tx.Bucket(lanes).Cursor()
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, _ = c.Next() {
		if t, err := troubleOf(tx, k[len(prefix):]); err != nil || !t.Refused {
			return parseNumber(k[len(prefix):]), err
		}
	}
	return 0, nil
}
