package outboxsql

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/sqldb"
)

// maxLeasedPartitions is how many of the table's 64 partitions one Take leases at most, so that other processes can lease the rest.
const maxLeasedPartitions = 16

// Take leases the table partitions that contain the oldest sendable messages, and returns at most n messages from them.
func (s *Store) Take(ctx context.Context, token string, n int, lease time.Duration) ([]outbox.Entry, error) {
	return s.leaseAndRead(ctx, token, n, lease, func() (sendablePartitions, error) { return s.findPartitionsSkippingUnsendable(ctx, n) })
}

// TakeFiltered leases and returns at most n sendable messages that pass the filter f. In all else it is like [Store.Take].
func (s *Store) TakeFiltered(ctx context.Context, token string, n int, lease time.Duration, f outbox.Filter) ([]outbox.Entry, error) {
	return s.leaseAndRead(ctx, token, n, lease, func() (sendablePartitions, error) {
		return s.findSendablePartitions(ctx, f, min(n, 4*maxLeasedPartitions))
	})
}

func (s *Store) leaseAndRead(ctx context.Context, token string, n int, lease time.Duration, find func() (sendablePartitions, error)) ([]outbox.Entry, error) {
	if err := s.handleClockRewind(ctx, lease); err != nil {
		return nil, fmt.Errorf("search outbox: %w", err)
	}
	seen, err := find()
	if err != nil {
		return nil, fmt.Errorf("search outbox: %w", err)
	}
	if len(seen.partitions) == 0 {
		return nil, nil
	}
	won, err := s.exec(ctx, s.db, "UPDATE {t}_slots SET holder = ?, until = {now} + ? WHERE until <= {now} AND slot IN ("+sqldb.List(len(seen.partitions))+")",
		append([]any{token, lease.Milliseconds()}, seen.partitions...)...)
	if err != nil || won == 0 {
		return nil, err // err is nil if other processes leased all the wanted table partitions first
	}
	entries, err := s.readLeased(ctx, token, n, seen.filter)
	if err != nil || len(entries) == 0 {
		return nil, s.releasePartitionLeases(context.WithoutCancel(ctx), s.db, token, err)
	}
	return entries, nil
}

// readLeased returns at most n messages from the table partitions that are leased with token. The messages are read after the lease
// is taken, because the previous owner of a partition may have sent some in the meantime. The partition numbers are fetched by a separate
// query: with a subquery, PostgreSQL expects few rows and sorts the whole backlog.
func (s *Store) readLeased(ctx context.Context, token string, n int, f outbox.Filter) ([]outbox.Entry, error) {
	var slots []any
	err := s.queryCommitted(ctx, func(scan func(...any) error) error {
		var slot int64
		err := scan(&slot)
		slots = append(slots, slot)
		return err
	}, "SELECT slot FROM {t}_slots WHERE holder = ?", token)
	if err != nil || len(slots) == 0 {
		return nil, err
	}
	c, err := s.translateFilter(ctx, f, checkOrderingPerRow)
	if err != nil {
		return nil, err
	}
	return s.readEntries(ctx, "WHERE m.slot IN ("+sqldb.List(len(slots))+") AND "+c.row+" AND "+c.group+" ORDER BY m.seq LIMIT ?", slices.Concat(slots, c.args, []any{n})...)
}

// releasePartitionLeases ends the lease on the table partitions that are leased with token. It returns the argument err if that is
// not nil, and otherwise the error of its own statement.
func (s *Store) releasePartitionLeases(ctx context.Context, on sqldb.Runner, token string, err error) error {
	_, failed := s.exec(ctx, on, "UPDATE {t}_slots SET holder = '', until = 0 WHERE holder = ?", token)
	if err == nil {
		err = failed
	}
	return err
}

// readEntries returns the messages that the where clause selects. If a message cannot be decoded, its entry has an empty Message, and
// Problem gives the reason.
func (s *Store) readEntries(ctx context.Context, where string, args ...any) (entries []outbox.Entry, err error) {
	err = s.queryCommitted(ctx, func(scan func(...any) error) error {
		var e outbox.Entry
		var added int64
		var refused int
		var data []byte
		if err := scan(&e.Seq, &added, &e.Attempts, &refused, &e.Problem, &data); err != nil {
			return err
		}
		e.Added, e.Refused = time.UnixMilli(added), refused != 0
		var damage error
		if e.Message, damage = outbox.Decode(data); damage != nil {
			e.Problem = damage.Error()
		}
		entries = append(entries, e)
		return nil
	}, "SELECT m.seq, m.added, m.attempts, m.refused, m.problem, m.data FROM {t} m "+where, args...)
	if err != nil {
		return nil, fmt.Errorf("read outbox: %w", err)
	}
	return entries, nil
}

// Settle stores the results of sending leased messages: it deletes the sent messages, records the failures, and ends the lease.
func (s *Store) Settle(ctx context.Context, token string, outcomes []outbox.Outcome) error {
	err := s.storeOutcomes(ctx, token, outcomes, toValidUTF8)
	if err != nil && slices.ContainsFunc(outcomes, func(o outbox.Outcome) bool { return toASCII(o.Problem) != o.Problem }) {
		// The statement may have failed because the table's character set cannot store the text of a send error. Retry with ASCII texts;
		// otherwise the results would never be stored, and the whole batch would be resent forever.
		return s.storeOutcomes(ctx, token, outcomes, toASCII)
	}
	return err
}

// storeOutcomes implements Settle. sanitize converts an error text to the form that is stored in the problem column.
func (s *Store) storeOutcomes(ctx context.Context, token string, outcomes []outbox.Outcome, sanitize func(string) string) error {
	return s.inTransaction(ctx, func(tx *sql.Tx) error {
		var sent []int64
		for _, o := range outcomes {
			if o.Sent {
				sent = append(sent, o.Seq)
				continue
			}
			// The send has no response yet. A retry time in the column resume keeps every process, even of an earlier release, from sending
			// more messages of the same ordering group meanwhile.
			if o.Pending {
				if _, err := s.exec(ctx, tx, "UPDATE {t} SET resume = {now} + ? WHERE seq = ?", o.Wait.Milliseconds(), o.Seq); err != nil {
					return err
				}
				continue
			}
			refused := 0
			if o.Refused {
				refused = 1
			}
			_, err := s.exec(ctx, tx, "UPDATE {t} SET attempts = attempts + 1, problem = ?, refused = ?, resume = {now} + ? WHERE seq = ?",
				truncate(sanitize(o.Problem), maxErrorTextLength), refused, o.Wait.Milliseconds(), o.Seq)
			if err != nil {
				return err
			}
		}
		if _, err := s.execForSeqs(ctx, tx, s.deleteStatement, sent); err != nil {
			return err
		}
		return s.releasePartitionLeases(ctx, tx, token, nil)
	})
}

// deleteStatement returns the statement that deletes n messages by sequence number.
func (s *Store) deleteStatement(n int) string { return s.d.DeleteByKey(s.table, "seq", n) }

// execForSeqs runs a statement for the messages with the given sequence numbers, in chunks of 500, and returns the number of changed rows.
// statement returns the SQL for a chunk of n numbers.
func (s *Store) execForSeqs(ctx context.Context, on sqldb.Runner, statement func(n int) string, seqs []int64) (all int, err error) {
	for len(seqs) > 0 {
		chunk := seqs[:min(len(seqs), 500)]
		seqs = seqs[len(chunk):]
		args := make([]any, len(chunk))
		for i, seq := range chunk {
			args[i] = seq
		}
		n, err := s.exec(ctx, on, statement(len(chunk)), args...)
		if err != nil {
			return all, err
		}
		all += int(n)
	}
	return all, nil
}

// Stats returns the size and age of the backlog.
func (s *Store) Stats(ctx context.Context) (outbox.Stats, error) {
	var stats outbox.Stats
	err := s.queryCommitted(ctx, func(scan func(...any) error) error {
		var refused, n int
		var oldest int64
		if err := scan(&refused, &n, &oldest); err != nil {
			return err
		}
		if refused != 0 {
			stats.Refused = n
		} else {
			stats.Waiting, stats.Oldest = n, time.UnixMilli(oldest)
		}
		return nil
	}, "SELECT refused, COUNT(*), MIN(added) FROM {t} GROUP BY refused")
	if err != nil {
		return outbox.Stats{}, fmt.Errorf("count outbox: %w", err)
	}
	return stats, nil
}

// List returns, in order, at most n messages whose sequence numbers are greater than after.
func (s *Store) List(ctx context.Context, after int64, n int) ([]outbox.Entry, error) {
	return s.readEntries(ctx, "WHERE m.seq > ? ORDER BY m.seq LIMIT ?", after, n)
}

// Drop deletes messages by sequence number, and returns how many existed.
func (s *Store) Drop(ctx context.Context, seqs ...int64) (int, error) {
	n, err := s.execForSeqs(ctx, s.db, s.deleteStatement, seqs)
	if err != nil {
		return n, fmt.Errorf("drop from outbox: %w", err)
	}
	return n, nil
}

// Retry makes the given messages due at once, even if they were permanently rejected or are waiting after a failed send. It returns how
// many of the messages existed.
func (s *Store) Retry(ctx context.Context, seqs ...int64) (int, error) {
	n, err := s.execForSeqs(ctx, s.db, func(n int) string {
		return "UPDATE {t} SET attempts = 0, refused = 0, resume = {now} WHERE seq IN (" + sqldb.List(n) + ")"
	}, seqs)
	s.mu.Lock()
	s.unsendable = unsendableRange{}
	s.mu.Unlock()
	if err != nil {
		return n, fmt.Errorf("retry messages of outbox: %w", err)
	}
	return n, nil
}
