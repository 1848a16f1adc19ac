package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/message"
)

const (
	causeRemoved = "the server no longer had these messages, probably because of retention"
	causeNoBody  = "the bodies are damaged or gone, so the rows have none"
)

// cursor is the progress in a queue.
type cursor struct {
	queue admin.Queue
	next  int64 // all before is in files, filtered or reported
	ask   int64 // of the next pull: beyond next if the server has skipped offsets
	end   int64
	last  int64 // as in span
	head  int64 // the store time of the message at next, if that waits for a later hour; else 0
	// newest is the store time of the message before end, once a message from the future has made it matter.
	newest int64
	// aborted says that the offsets which the current pull has skipped belong to aborted transactions, so they are no loss.
	aborted bool
}

// read fills a file until it is full or no cursor has more messages for it. Queues alternate, so the server reads its log about once.
func (s *shard) read(ctx context.Context, cursors []*cursor, f *file) error {
	type pulled struct {
		cursor  *cursor
		records admin.Records
		err     error
	}
	var pulling sync.WaitGroup
	defer pulling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := func(c *cursor) bool { return c.next >= c.end || c.head != 0 && !f.takes(c.head) }
	ready, results := slices.DeleteFunc(slices.Clone(cursors), done), make(chan pulled, pullsAtOnce)
	s.left.Store(0)
	for _, c := range cursors {
		s.left.Add(c.end - c.next)
	}
	for pending := 0; !f.full() && pending+len(ready) > 0; pending-- {
		for ; pending < pullsAtOnce && len(ready) > 0; pending, ready = pending+1, ready[1:] {
			c := ready[0]
			pulling.Go(func() {
				records, err := s.pull(ctx, c.queue, c.ask, int(min(c.end-c.ask, pullMessages)))
				results <- pulled{c, records, err}
			})
		}
		p := <-results
		c, before := p.cursor, p.cursor.next
		if p.err == nil {
			p.err = s.consume(ctx, c, p.records, f)
		}
		if p.err != nil {
			return fmt.Errorf("queue %d: %w", c.queue.ID, p.err)
		}
		s.left.Add(before - c.next)
		s.update(func(total *Status) { total.Read += c.next - before })
		if !done(c) {
			ready = append(ready, c)
		}
	}
	return nil
}

// consume moves a cursor over the result of a pull.
func (s *shard) consume(ctx context.Context, c *cursor, pulled admin.Records, f *file) error {
	c.aborted = pulled.Aborted > 0 && c.ask == c.next && pulled.Next-c.ask == pulled.Aborted+countRecords(pulled.Bytes)
	if len(pulled.Bytes) == 0 {
		if pulled.Max < c.end {
			return replaced(c, fmt.Sprintf("ends at offset %d", pulled.Max))
		}
		if c.ask = max(pulled.Next, pulled.Min); c.ask >= c.end || c.aborted {
			s.skip(c, min(c.ask, c.end), s.Now(), f)
		}
		return nil
	}
	var r message.Record
	c.head = 0
	for rest := pulled.Bytes; len(rest) > 0 && c.next < c.end && c.head == 0 && !f.full(); {
		n, err := r.Parse(rest)
		if err == nil && int64(r.QueueOffset) < c.next {
			err = fmt.Errorf("the server answers with offset %d", r.QueueOffset)
		}
		if err == nil {
			err = s.take(ctx, c, overflow.Whole(&r), f)
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", c.next, err)
		}
		rest = rest[n:]
	}
	c.ask = c.next
	if f.rows == 0 {
		return nil
	}
	return f.table.Flush()
}

func countRecords(records []byte) (count int64) {
	for r := new(message.Record); len(records) > 0; count++ {
		n, err := r.Parse(records)
		if err != nil {
			break
		}
		records = records[n:]
	}
	return count
}

// skip moves a cursor over offsets without messages, which were stored before a time.
func (s *shard) skip(c *cursor, to int64, before time.Time, f *file) {
	if !s.sparse && !c.aborted {
		f.addLoss(loss{c.queue.ID, c.next, to, hourOf(earliest(before, s.Now())), causeRemoved})
	}
	c.next, c.ask, c.last = to, to, 0
}

// take adds a record to the file, or makes it the cursor's head.
func (s *shard) take(ctx context.Context, c *cursor, r *message.Record, f *file) error {
	if offset := int64(r.QueueOffset); offset > c.next {
		s.skip(c, min(offset, c.end), time.UnixMilli(r.StoreTime), f)
		if c.next == c.end {
			return nil
		}
	}
	if !f.takes(r.StoreTime) {
		if misdated, err := s.misdated(ctx, c, r.StoreTime); err != nil || !misdated {
			c.head = r.StoreTime
			return err
		}
	}
	if s.filter.MatchProperties(r.Properties) {
		body, err := s.body(ctx, r)
		if errors.Is(err, largebody.ErrLost) {
			f.addLoss(loss{Queue: c.queue.ID, From: c.next, To: c.next + 1, LastHour: s.plan.Hour, Cause: causeNoBody})
		} else if err != nil {
			return err
		}
		if err := f.add(r, body); err != nil {
			return err
		}
	}
	c.next, c.last = c.next+1, r.StoreTime
	return nil
}

// misdated says whether a message was stored while the server's clock was ahead. Waiting for its hour would hold up the queue. If the queue's newest
// message is in the future too, the wrong clock may be this machine's.
func (s *shard) misdated(ctx context.Context, c *cursor, stored int64) (bool, error) {
	now := s.Now()
	future := hourOf(now.Add(s.Grace)).Add(time.Hour).UnixMilli()
	if stored < future {
		return false, nil
	}
	if c.newest == 0 {
		var err error
		if c.newest, _, err = s.storeTime(ctx, c.queue, c.end-1, c.end); err != nil {
			return false, err
		}
	}
	if c.newest >= future {
		return false, fmt.Errorf("the message was stored at %s, but this machine's clock says %s: correct the clock that is wrong. The queue goes on once "+
			"its newest message is not in the future", time.UnixMilli(stored).UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return true, nil
}

// body returns what the producer sent. Errors: [largebody.ErrLost].
func (s *shard) body(ctx context.Context, r *message.Record) ([]byte, error) {
	if err := r.CheckBody(); err != nil {
		return nil, errors.Join(largebody.ErrLost, err)
	}
	body, err := largebody.Reader{Pull: s.pullPiece, Get: s.Bodies}.Open(ctx, r.Body, r.SysFlag, r.Properties)
	if err == nil && body == nil {
		body = []byte{}
	}
	return body, err
}
