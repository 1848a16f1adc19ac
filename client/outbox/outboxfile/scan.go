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

// maxMessagesPerSearch is how many messages one Search reads.
const maxMessagesPerSearch = 5000

// Bounds returns the lowest and the highest sequence number, or zeros if the store is empty.
func (s *Store) Bounds(context.Context) (oldest, newest int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messagesBucket).Cursor()
		if first, _ := c.First(); first != nil {
			last, _ := c.Last()
			oldest, newest = decodeInt64(first), decodeInt64(last)
		} else {
			clear(s.retryAt) // the file is empty, so any remaining retry times belong to deleted messages
		}
		return nil
	})
	return oldest, newest, err
}

// Search finds the first message that passes f and can be sent now. It reads at most 5,000 messages after the sequence number f.After.
func (s *Store) Search(ctx context.Context, f outbox.Filter) (outbox.Window, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := outbox.Window{End: f.UpTo}
	err := s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messagesBucket).Cursor()
		k, _ := c.Seek(encodeInt64(f.After + 1))
		for i := 1; i < maxMessagesPerSearch && k != nil; i++ {
			k, _ = c.Next()
		}
		if k != nil {
			w.End = min(w.End, decodeInt64(k))
		}
		f.UpTo = w.End
		found, err := s.findSendable(tx, f, 1)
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

// TakeFiltered leases and returns at most n sendable messages that pass the filter f. In all else it is like [Store.Take].
func (s *Store) TakeFiltered(ctx context.Context, token string, n int, lease time.Duration, f outbox.Filter) (taken []outbox.Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Before(s.leaseEnd) || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err := s.db.View(func(tx *bbolt.Tx) error { taken, err = s.findSendable(tx, f, n); return err }); err != nil {
		return nil, fmt.Errorf("read outbox: %w", err)
	}
	if len(taken) > 0 {
		s.token, s.leaseEnd = token, now.Add(lease)
	}
	return taken, nil
}

// findSendable returns the first n messages that can be sent now and pass the filter.
func (s *Store) findSendable(tx *bbolt.Tx, f outbox.Filter, n int) (found []outbox.Entry, err error) {
	now, blocked := time.Now(), map[int64]bool{}
	c := tx.Bucket(messagesBucket).Cursor()
	for k, v := c.Seek(encodeInt64(f.After + 1)); k != nil && len(found) < n && (f.UpTo == 0 || decodeInt64(k) <= f.UpTo); k, v = c.Next() {
		lane, topic := orderingGroupOf(v), string(topicOf(v))
		if blocked[lane] || slices.Contains(f.Skip, topic) {
			continue
		}
		t, err := failureRecordOf(tx, k)
		if err != nil {
			return nil, err
		}
		head, held, err := headOfOrderingGroup(tx, lane)
		if err != nil {
			return nil, err
		}
		resume, failed := s.retryAt[lane]
		waits := (failed || t.Attempts > 0) && (f.UntriedOnly || slices.Contains(f.SkipRetries, topic) || now.Sub(resume) < f.Overdue[topic])
		if waits || held || t.Refused || head != 0 && head <= f.After {
			blocked[lane] = true
		} else {
			found = append(found, decodeEntry(k, v, t))
		}
	}
	return found, nil
}

// topicOf extracts the topic from a stored message by searching its JSON header for `,"topic":"`, which is faster than decoding the header.
// The only field before the topic is the ID, and the ID cannot contain that text because JSON escapes quotes.
func topicOf(value []byte) []byte {
	_, rest, _ := bytes.Cut(value, []byte(`,"topic":"`))
	topic, _, _ := bytes.Cut(rest, []byte(`"`))
	return topic
}

// headOfOrderingGroup returns the sequence number of the oldest message of an ordering group (see outbox.Lane), or 0 if there is none. held
// says that this message was permanently rejected. Messages without an OrderKey are not in the index of groups.
func headOfOrderingGroup(tx *bbolt.Tx, lane int64) (seq int64, held bool, err error) {
	prefix := encodeInt64(lane)
	k, _ := tx.Bucket(orderingGroupsBucket).Cursor().Seek(prefix)
	if !bytes.HasPrefix(k, prefix) {
		return 0, false, nil
	}
	t, err := failureRecordOf(tx, k[len(prefix):])
	return decodeInt64(k[len(prefix):]), t.Refused, err
}
