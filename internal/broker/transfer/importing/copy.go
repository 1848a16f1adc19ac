package importing

import (
	"bytes"
	"context"
	"math"
	"net/netip"
	"sync"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Copy stores the source's records at their offsets, with host as their store host. A record that the shard has already must be the same.
func (s *Service) Copy(ctx context.Context, raw []byte, host netip.AddrPort) error {
	ctx, transfer, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer transfer.End()
	if err := s.checkCopying(); err != nil {
		return err
	}
	if why := s.Store.Refusing.Load(); why != nil {
		return why
	}
	if err := s.Store.Allow(entry.KindBackdate); err != nil {
		return err
	}
	c := copier{Service: s, host: host, batch: batches.Get().(*shard.Batch), next: map[*queue.Queue]*message.QueueOffset{}} //nolint:forcetypeassert // see New
	c.transfer, transfer.Tx.Batch = transfer, c.batch                                                                       // the queues' ends are the progress, so the pooled batch needs no record
	c.begin()
	for rec, err := range parse(raw) {
		if err == nil {
			err = c.add(ctx, rec)
		}
		if err != nil {
			return err
		}
	}
	if err = c.flush(ctx); err == nil { // after an error the shard may still have the batch
		batches.Put(c.batch)
	}
	return err
}

var batches = sync.Pool{New: func() any { return new(shard.Batch) }}

// copier fills batches with records.
type copier struct {
	*Service
	host     netip.AddrPort
	transfer *records.Transfer
	batch    *shard.Batch
	next     map[*queue.Queue]*message.QueueOffset // of the queues that were located since the batch began
	oldest   int64                                 // store time in the batch

	// The queue that was located last. Records come in runs of one queue.
	topic []byte
	queue *queue.Queue
	end   *message.QueueOffset
}

func (c *copier) begin() {
	c.batch.Reset()
	c.batch.KeepsTimes, c.batch.Done, c.oldest, c.queue = true, nil, math.MaxInt64, nil
	clear(c.next)
}

func (c *copier) flush(ctx context.Context) error {
	if len(c.batch.Msgs) > 0 {
		c.batch.Command(&entry.Backdate{Oldest: c.oldest})
	}
	err := c.Store.Submit(ctx, c.batch)
	if err == nil {
		c.begin()
	}
	return err
}

// locate finds the queue of a record, and the offset that its next message gets.
func (c *copier) locate(rec *message.Record) (err error) {
	if c.queue != nil && c.queue.ID() == rec.QueueID && bytes.Equal(c.topic, rec.Topic) {
		return nil
	}
	c.Store.Shard.RLock()
	defer c.Store.Shard.RUnlock()
	if c.queue, err = c.Service.queue(rec.Topic, rec.QueueID); err != nil {
		return err
	}
	if c.topic, c.end = rec.Topic, c.next[c.queue]; c.end == nil {
		c.end = new(c.queue.End())
		c.next[c.queue] = c.end
	}
	return nil
}

func (c *copier) add(ctx context.Context, rec *message.Record) error {
	if err := c.locate(rec); err != nil {
		return err
	}
	switch next := *c.end; {
	case rec.QueueOffset < next:
		return c.checkCopied(ctx, c.queue, rec)
	case rec.QueueOffset > next && !c.queue.Topic().CreatedCompacted():
		return refusal.New(refusal.Conflict, "%s does not follow the copied ones, which end at %d", describe(rec), next)
	case rec.QueueOffset > next: // commands are applied after the messages of their entry
		c.batch.Command(&entry.SkipOffsets{Topic: string(rec.Topic), Items: []entry.QueueAt{{Queue: rec.QueueID, Offset: rec.QueueOffset}}})
		fallthrough
	case c.transfer.Full(sizeOf(rec)):
		if err := c.flush(ctx); err != nil {
			return err
		}
		if err := c.locate(rec); err != nil {
			return err
		}
	}
	rec.StoreHost = c.host
	sending.AppendVerbatim(c.batch, c.queue, rec)
	*c.end, c.oldest = rec.QueueOffset+1, min(c.oldest, rec.StoreTime)
	return nil
}

// checkCopied compares a record with its copy. They differ if the source has lost messages and has used their offsets again.
func (c *copier) checkCopied(ctx context.Context, q *queue.Queue, rec *message.Record) error {
	c.Store.Shard.RLock()
	isInBatch := rec.QueueOffset >= q.End()
	c.Store.Shard.RUnlock()
	if isInBatch {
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
