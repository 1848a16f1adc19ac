package importing

import (
	"context"
	"math"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Copy stores the source's records at their offsets, with host as their store host. A record that the shard has already must be the same.
func (s *Service) Copy(ctx context.Context, raw []byte, host netip.AddrPort) error {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := s.checkCopying(); err != nil {
		return err
	}
	if why := s.Store.Refusing.Load(); why != nil {
		return why
	}
	if err := s.Store.Allow(entry.KindBackdate); err != nil {
		return err
	}
	c := copier{Service: s, host: host}
	c.begin(len(raw))
	for rec, err := range parse(raw) {
		if err == nil {
			err = c.add(ctx, rec)
		}
		if err != nil {
			return err
		}
	}
	return c.flush(ctx)
}

// copier fills batches with records.
type copier struct {
	*Service
	host   netip.AddrPort
	batch  *shard.Batch
	next   map[*queue.Queue]message.QueueOffset // of the queues in the batch
	oldest int64                                // store time in the batch
}

func (c *copier) begin(size int) {
	c.batch = &shard.Batch{KeepsTimes: true, Records: make([]byte, 0, min(size, c.Store.Shard.MaxBatch()))}
	c.next, c.oldest = map[*queue.Queue]message.QueueOffset{}, math.MaxInt64
}

func (c *copier) flush(ctx context.Context) error {
	if len(c.batch.Msgs) > 0 {
		c.batch.Command(&entry.Backdate{Oldest: c.oldest})
	}
	err := c.Store.Submit(ctx, c.batch)
	c.begin(0)
	return err
}

// locate finds the queue of a record, and the offset that its next message gets.
func (c *copier) locate(rec *message.Record) (q *queue.Queue, next message.QueueOffset, err error) {
	c.Store.Shard.RLock()
	defer c.Store.Shard.RUnlock()
	if q, err = c.queue(rec.Topic, rec.QueueID); err != nil {
		return nil, 0, err
	}
	return q, max(q.End(), c.next[q]), nil
}

func (c *copier) add(ctx context.Context, rec *message.Record) error {
	q, next, err := c.locate(rec)
	switch {
	case err != nil:
		return err
	case rec.QueueOffset < next:
		return c.checkCopied(ctx, q, rec)
	case rec.QueueOffset > next && !q.Compacted():
		return refusal.New(refusal.Conflict, "%s does not follow the copied ones, which end at %d", describe(rec), next)
	case rec.QueueOffset > next: // commands are applied after the messages of their entry
		c.batch.Command(&entry.SkipOffsets{Topic: string(rec.Topic), Items: []entry.QueueAt{{Queue: rec.QueueID, Offset: rec.QueueOffset}}})
		err = c.flush(ctx)
	case c.isFull(c.batch, rec):
		err = c.flush(ctx)
	}
	if err != nil {
		return err
	}
	rec.StoreHost = c.host
	sending.AppendVerbatim(c.batch, q, rec)
	c.next[q], c.oldest = rec.QueueOffset+1, min(c.oldest, rec.StoreTime)
	return nil
}

// checkCopied compares a record with its copy. They differ if the source has lost messages and has used their offsets again.
func (c *copier) checkCopied(ctx context.Context, q *queue.Queue, rec *message.Record) error {
	if c.next[q] > 0 {
		if err := c.flush(ctx); err != nil {
			return err
		}
	}
	if rec.QueueOffset < q.Min() {
		return nil
	}
	what, err := c.differenceAt(q, rec)
	if err == nil && what != "" {
		err = &refusal.Error{
			Reason: refusal.IllegalOperation, Text: describe(rec) + " is not what was copied: " + what + ". The source has lost messages, or the topic was made anew",
			Next: "delete the topic on this shard, so that it is copied again",
		}
	}
	return err
}
