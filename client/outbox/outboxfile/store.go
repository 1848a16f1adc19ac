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

// trouble records the failed attempts to send a message.
type trouble struct {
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
		values[i] = slices.Concat(number(time.Now().UnixMilli()), number(outbox.Lane(m)), data)
		size += int64(len(values[i]))
	}
	err := s.db.Batch(func(tx *bbolt.Tx) error {
		there, bytes := total(tx, totalCount), total(tx, totalBytes)
		if there+int64(len(ms)) > int64(s.most) || bytes+size > s.mostSize {
			return fmt.Errorf("%w: it has %d messages with %d bytes (option Max)", outbox.ErrFull, there, bytes)
		}
		all := tx.Bucket(messages)
		for i, m := range ms {
			n, err := all.NextSequence()
			if err != nil {
				return err
			}
			if err := all.Put(number(int64(n)), values[i]); err != nil {
				return err
			}
			if m.OrderKey != "" {
				if err := tx.Bucket(lanes).Put(append(number(outbox.Lane(m)), number(int64(n))...), nil); err != nil {
					return err
				}
			}
		}
		return count(tx, len(ms), size)
	})
	if err != nil {
		return fmt.Errorf("put into outbox: %w", err)
	}
	return nil
}

// Waiting reports whether a lane (see outbox.Lane) has unsent messages. Only messages with an OrderKey count.
func (s *Store) Waiting(ctx context.Context, lane int64) (there bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		head, err := headOf(tx, lane)
		there = head != 0
		return err
	})
	return there, err
}

func troubleOf(tx *bbolt.Tx, key []byte) (t trouble, err error) {
	if b := tx.Bucket(troubles).Get(key); b != nil {
		if err = json.Unmarshal(b, &t); err != nil {
			err = fmt.Errorf("message %d: what came of its attempts: %w", parseNumber(key), err)
		}
	}
	return t, err
}

// A stored value begins with the time at which the message was added, and its lane.
const valueHead = 16

// laneOf is the lane of a message as it is stored.
func laneOf(value []byte) int64 {
	if len(value) < valueHead {
		return 0
	}
	return parseNumber(value[8:valueHead])
}

// entry reads a message. One that is damaged comes with the reason and without its message.
func entry(key, value []byte, t trouble) outbox.Entry {
	e := outbox.Entry{Seq: parseNumber(key), Attempts: t.Attempts, Refused: t.Refused, Problem: t.Problem}
	damage := outbox.ErrDamaged
	if len(value) >= valueHead {
		e.Added = time.UnixMilli(parseNumber(value[:8]))
		e.Message, damage = outbox.Decode(bytes.Clone(value[valueHead:])) // the file's memory is valid only now
	}
	if damage != nil {
		e.Problem = damage.Error()
	}
	return e
}

// Take leases and returns the oldest messages whose lanes (see outbox.Lane) are not backing off.
func (s *Store) Take(ctx context.Context, token string, n int, lease time.Duration) (taken []outbox.Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Before(s.until) || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for lane, at := range s.resume {
		if !at.After(now) {
			delete(s.resume, lane)
		}
	}
	if !now.Before(s.skippedPrefix.until) {
		s.skippedPrefix = skippedPrefix{until: now.Add(time.Hour)}
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(messages).Cursor()
		for k, v := c.Seek(number(s.skippedPrefix.to + 1)); k != nil && len(taken) < n; k, v = c.Next() {
			resume, later := s.resume[laneOf(v)]
			if !later {
				t, err := troubleOf(tx, k)
				if err != nil {
					return err
				}
				if !t.Refused {
					taken = append(taken, entry(k, v, t))
					continue
				}
			}
			if len(taken) == 0 {
				s.skippedPrefix.to = parseNumber(k)
				if later && resume.Before(s.skippedPrefix.until) {
					s.skippedPrefix.until = resume
				}
			}
		}
		return nil
	})
	if err != nil {
		s.skippedPrefix = skippedPrefix{}
		return nil, fmt.Errorf("read outbox: %w", err)
	}
	if len(taken) > 0 {
		s.token, s.until = token, now.Add(lease)
	}
	return taken, nil
}

// Settle removes the sent messages and records the failures of the others.
func (s *Store) Settle(_ context.Context, token string, outcomes []outbox.Outcome) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	later := map[int64]time.Time{}
	err := s.db.Update(func(tx *bbolt.Tx) error {
		for _, o := range outcomes {
			key := number(o.Seq)
			value := tx.Bucket(messages).Get(key)
			if value == nil {
				continue // dropped meanwhile
			}
			if o.Pending {
				later[laneOf(value)] = time.Now().Add(o.Wait)
				continue
			}
			if _, paused := s.resume[laneOf(value)]; paused {
				delete(s.resume, laneOf(value))
				s.skippedPrefix = skippedPrefix{}
			}
			if o.Sent {
				if err := remove(tx, key, value); err != nil {
					return err
				}
				continue
			}
			t, err := troubleOf(tx, key)
			if err != nil {
				return err
			}
			text, err := json.Marshal(trouble{Attempts: t.Attempts + 1, Refused: o.Refused, Problem: o.Problem})
			if err != nil {
				return err
			}
			if err := tx.Bucket(troubles).Put(key, text); err != nil {
				return err
			}
			if !o.Refused {
				later[laneOf(value)] = time.Now().Add(o.Wait)
			}
		}
		return nil
	})
	if s.token == token {
		s.until = time.Time{}
	}
	if err != nil {
		return fmt.Errorf("write outbox: %w", err)
	}
	maps.Copy(s.resume, later)
	return nil
}

// remove removes a message and what belongs to it.
func remove(tx *bbolt.Tx, key, value []byte) error {
	size := int64(len(value))
	if err := tx.Bucket(lanes).Delete(append(number(laneOf(value)), key...)); err != nil { // it is there when the message has an OrderKey
		return err
	}
	if err := tx.Bucket(troubles).Delete(key); err != nil {
		return err
	}
	if err := tx.Bucket(messages).Delete(key); err != nil {
		return err
	}
	return count(tx, -1, -size)
}

// Stats returns the size and age of the backlog.
func (s *Store) Stats(context.Context) (stats outbox.Stats, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(troubles).Cursor()
		for k, _ := c.First(); k != nil; k, _ = c.Next() {
			t, err := troubleOf(tx, k)
			if err != nil {
				return err
			}
			if t.Refused {
				stats.Refused++
			}
		}
		if stats.Waiting = int(total(tx, totalCount)) - stats.Refused; stats.Waiting == 0 {
			return nil
		}
		c = tx.Bucket(messages).Cursor()
		for k, v := c.First(); k != nil; k, v = c.Next() {
			t, err := troubleOf(tx, k)
			if err != nil {
				return err
			}
			if !t.Refused && len(v) >= 8 {
				stats.Oldest = time.UnixMilli(parseNumber(v[:8]))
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
		c := tx.Bucket(messages).Cursor()
		for k, v := c.Seek(number(after + 1)); k != nil && len(list) < n; k, v = c.Next() {
			t, err := troubleOf(tx, k)
			if err != nil {
				return err
			}
			list = append(list, entry(k, v, t))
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
	return s.each("drop from outbox", seqs, remove)
}

// Retry makes refused or backed-off messages due again, and returns how many existed.
func (s *Store) Retry(_ context.Context, seqs ...int64) (int, error) {
	n, err := s.each("retry messages of outbox", seqs, func(tx *bbolt.Tx, key, _ []byte) error { return tx.Bucket(troubles).Delete(key) })
	s.mu.Lock()
	clear(s.resume)
	s.skippedPrefix = skippedPrefix{}
	s.mu.Unlock()
	return n, err
}

// each applies a function to the messages with the given sequence numbers, and returns how many existed.
func (s *Store) each(what string, seqs []int64, do func(tx *bbolt.Tx, key, value []byte) error) (n int, err error) {
	err = s.db.Update(func(tx *bbolt.Tx) error {
		for _, seq := range seqs {
			value := tx.Bucket(messages).Get(number(seq))
			if value == nil {
				continue
			}
			if err := do(tx, number(seq), value); err != nil {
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
