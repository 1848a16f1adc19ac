package outboxfile

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
)

// failureRecord describes the failed attempts to send one message. It is stored as JSON in the bbolt bucket named "troubles".
type failureRecord struct {
	Attempts int    `json:"attempts"`
	Refused  bool   `json:"refused,omitempty"`
	Problem  string `json:"problem"`
}

// Add stores messages. They are synced to disk when it returns.
func (s *Store) Add(ctx context.Context, ms ...*client.Message) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	values := make([][]byte, len(ms))
	size := int64(0)
	for i, m := range ms {
		if err := outbox.Prepare(m); err != nil {
			return fmt.Errorf("put into outbox: %w", err)
		}
		data, err := outbox.Encode(m)
		if err != nil {
			return err
		}
		values[i] = slices.Concat(encodeInt64(time.Now().UnixMilli()), encodeInt64(outbox.Lane(m)), data)
		size += int64(len(values[i]))
	}
	err := s.db.Batch(func(tx *bbolt.Tx) error {
		stored, bytes := readTotal(tx, messageCountKey), readTotal(tx, byteCountKey)
		if stored+int64(len(ms)) > int64(s.maxMessages) || bytes+size > s.maxBytes {
			return fmt.Errorf("%w: it has %d messages with %d bytes (option Max)", outbox.ErrFull, stored, bytes)
		}
		all := tx.Bucket(messagesBucket)
		for i, m := range ms {
			n, err := all.NextSequence()
			if err != nil {
				return err
			}
			if err := all.Put(encodeInt64(int64(n)), values[i]); err != nil {
				return err
			}
			if m.OrderKey != "" {
				if err := tx.Bucket(orderingGroupsBucket).Put(append(encodeInt64(outbox.Lane(m)), encodeInt64(int64(n))...), nil); err != nil {
					return err
				}
			}
		}
		return addToTotals(tx, len(ms), size)
	})
	if err != nil {
		return fmt.Errorf("put into outbox: %w", err)
	}
	return nil
}

// Waiting reports whether an ordering group (see outbox.Lane) has messages, even rejected ones. Only messages with an OrderKey count.
func (s *Store) Waiting(ctx context.Context, lane int64) (waiting bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		head, _, err := headOfOrderingGroup(tx, lane)
		waiting = head != 0
		return err
	})
	return waiting, err
}

func failureRecordOf(tx *bbolt.Tx, key []byte) (t failureRecord, err error) {
	if b := tx.Bucket(failuresBucket).Get(key); b != nil {
		if err = json.Unmarshal(b, &t); err != nil {
			err = fmt.Errorf("message %d: decode its attempts: %w", decodeInt64(key), err)
		}
	}
	return t, err
}

// valueHeaderBytes is the number of bytes before the encoded message in a stored value: 8 for the time at which the message was added, and
// 8 for its ordering group (see outbox.Lane).
const valueHeaderBytes = 16

// orderingGroupOf returns the ordering group (see outbox.Lane) of a stored message, or 0 if the stored value is too short.
func orderingGroupOf(value []byte) int64 {
	if len(value) < valueHeaderBytes {
		return 0
	}
	return decodeInt64(value[8:valueHeaderBytes])
}

// decodeEntry decodes a stored message. If the value is damaged, the entry has an empty Message, and Problem gives the reason.
func decodeEntry(key, value []byte, t failureRecord) outbox.Entry {
	e := outbox.Entry{Seq: decodeInt64(key), Attempts: t.Attempts, Refused: t.Refused, Problem: t.Problem}
	damage := outbox.ErrDamaged
	if len(value) >= valueHeaderBytes {
		e.Added = time.UnixMilli(decodeInt64(value[:8]))
		// Copy the bytes, because a value from bbolt is valid only during its transaction.
		e.Message, damage = outbox.Decode(bytes.Clone(value[valueHeaderBytes:]))
	}
	if damage != nil {
		e.Problem = damage.Error()
	}
	return e
}

// Take leases and returns at most n of the oldest messages that can be sent now. It skips permanently rejected messages, and the ordering
// groups (see outbox.Lane) that have one or wait for a retry.
func (s *Store) Take(ctx context.Context, token string, n int, lease time.Duration) (taken []outbox.Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Before(s.leaseEnd) || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for lane, at := range s.retryAt {
		if !at.After(now) {
			delete(s.retryAt, lane)
		}
	}
	if !now.Before(s.unsendable.until) {
		s.unsendable = unsendableRange{until: now.Add(time.Hour)}
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messagesBucket).Cursor()
		for k, v := c.Seek(encodeInt64(s.unsendable.to + 1)); k != nil && len(taken) < n; k, v = c.Next() {
			resume, backingOff := s.retryAt[orderingGroupOf(v)]
			if !backingOff {
				t, err := failureRecordOf(tx, k)
				if err != nil {
					return err
				}
				_, held, err := headOfOrderingGroup(tx, orderingGroupOf(v))
				if err != nil {
					return err
				}
				if !t.Refused && !held {
					taken = append(taken, decodeEntry(k, v, t))
					continue
				}
			}
			if len(taken) == 0 {
				s.unsendable.to = decodeInt64(k)
				if backingOff && resume.Before(s.unsendable.until) {
					s.unsendable.until = resume
				}
			}
		}
		return nil
	})
	if err != nil {
		s.unsendable = unsendableRange{}
		return nil, fmt.Errorf("read outbox: %w", err)
	}
	if len(taken) > 0 {
		s.token, s.leaseEnd = token, now.Add(lease)
	}
	return taken, nil
}

// Settle stores the results of sending leased messages: it deletes the sent messages, records the failures, and ends the lease.
func (s *Store) Settle(_ context.Context, token string, outcomes []outbox.Outcome) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	retryAt := map[int64]time.Time{}
	err := s.db.Update(func(tx *bbolt.Tx) error {
		for _, o := range outcomes {
			key := encodeInt64(o.Seq)
			value := tx.Bucket(messagesBucket).Get(key)
			if value == nil {
				continue // the message was deleted from the outbox while it was being sent
			}
			if o.Pending {
				retryAt[orderingGroupOf(value)] = time.Now().Add(o.Wait)
				continue
			}
			if _, paused := s.retryAt[orderingGroupOf(value)]; paused {
				delete(s.retryAt, orderingGroupOf(value))
				s.unsendable = unsendableRange{}
			}
			if o.Sent {
				if err := deleteMessage(tx, key, value); err != nil {
					return err
				}
				continue
			}
			t, err := failureRecordOf(tx, key)
			if err != nil {
				return err
			}
			text, err := json.Marshal(failureRecord{Attempts: t.Attempts + 1, Refused: o.Refused, Problem: o.Problem})
			if err != nil {
				return err
			}
			if err := tx.Bucket(failuresBucket).Put(key, text); err != nil {
				return err
			}
			if !o.Refused {
				retryAt[orderingGroupOf(value)] = time.Now().Add(o.Wait)
			}
		}
		return nil
	})
	if s.token == token {
		s.leaseEnd = time.Time{}
	}
	if err != nil {
		return fmt.Errorf("write outbox: %w", err)
	}
	maps.Copy(s.retryAt, retryAt)
	return nil
}

// deleteMessage deletes a message, its failure record and its entry in the index of ordering groups. It also updates the file's counters.
func deleteMessage(tx *bbolt.Tx, key, value []byte) error {
	size := int64(len(value))
	// Only a message with an OrderKey is in the index of ordering groups (lanes). Deleting a missing key is not an error.
	if err := tx.Bucket(orderingGroupsBucket).Delete(append(encodeInt64(orderingGroupOf(value)), key...)); err != nil {
		return err
	}
	if err := tx.Bucket(failuresBucket).Delete(key); err != nil {
		return err
	}
	if err := tx.Bucket(messagesBucket).Delete(key); err != nil {
		return err
	}
	return addToTotals(tx, -1, -size)
}

// Stats returns the size and age of the backlog.
func (s *Store) Stats(context.Context) (stats outbox.Stats, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(failuresBucket).Cursor()
		for k, _ := c.First(); k != nil; k, _ = c.Next() {
			t, err := failureRecordOf(tx, k)
			if err != nil {
				return err
			}
			if t.Refused {
				stats.Refused++
			}
		}
		if stats.Waiting = int(readTotal(tx, messageCountKey)) - stats.Refused; stats.Waiting == 0 {
			return nil
		}
		c = tx.Bucket(messagesBucket).Cursor()
		for k, v := c.First(); k != nil; k, v = c.Next() {
			t, err := failureRecordOf(tx, k)
			if err != nil {
				return err
			}
			if !t.Refused && len(v) >= 8 {
				stats.Oldest = time.UnixMilli(decodeInt64(v[:8]))
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return outbox.Stats{}, fmt.Errorf("read outbox: %w", err)
	}
	return stats, nil
}

// List returns, in order, at most n messages whose sequence numbers are greater than after.
func (s *Store) List(_ context.Context, after int64, n int) (list []outbox.Entry, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messagesBucket).Cursor()
		for k, v := c.Seek(encodeInt64(after + 1)); k != nil && len(list) < n; k, v = c.Next() {
			t, err := failureRecordOf(tx, k)
			if err != nil {
				return err
			}
			list = append(list, decodeEntry(k, v, t))
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read outbox: %w", err)
	}
	return list, nil
}

// Drop deletes messages by sequence number, and returns how many existed.
func (s *Store) Drop(_ context.Context, seqs ...int64) (int, error) {
	n, err := s.updateMessages("drop from outbox", seqs, deleteMessage)
	s.mu.Lock()
	s.unsendable = unsendableRange{} // a rejected message may have held others
	s.mu.Unlock()
	return n, err
}

// Retry makes the given messages due at once, even if they were permanently rejected or are waiting after a failed send. It returns how
// many of the messages existed.
func (s *Store) Retry(_ context.Context, seqs ...int64) (int, error) {
	n, err := s.updateMessages("retry messages of outbox", seqs, func(tx *bbolt.Tx, key, _ []byte) error { return tx.Bucket(failuresBucket).Delete(key) })
	s.mu.Lock()
	clear(s.retryAt)
	s.unsendable = unsendableRange{}
	s.mu.Unlock()
	return n, err
}

// updateMessages calls do, in one write transaction, for each message with one of the given sequence numbers. It returns how many of the
// messages existed. what names the action for error messages.
func (s *Store) updateMessages(what string, seqs []int64, do func(tx *bbolt.Tx, key, value []byte) error) (n int, err error) {
	err = s.db.Update(func(tx *bbolt.Tx) error {
		for _, seq := range seqs {
			value := tx.Bucket(messagesBucket).Get(encodeInt64(seq))
			if value == nil {
				continue
			}
			if err := do(tx, encodeInt64(seq), value); err != nil {
				return err
			}
			n++
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("%s: %w", what, err)
	}
	return n, nil
}
