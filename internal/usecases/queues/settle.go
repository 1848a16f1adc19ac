package queues

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// maxRejected is how many rejected messages are read again, and are in memory, at a time.
const maxRejected = 32

// Outcome is what a consumer has decided about a message.
type Outcome uint8

// The outcomes.
const (
	Acknowledge Outcome = iota
	Reject              // the message becomes a dead letter
	Requeue             // it comes again, and the delivery has counted
	Release             // it comes again, and the consumer has not seen it
)

// Settle stores an outcome for some messages. It waits for a missing leader until ctx ends. A message whose queue is deleted is skipped.
// So is one whose lease has ended, but its acknowledgement is an error: the client must not take it for stored. After an error, the messages
// that are left come again.
func (c *Client) Settle(ctx context.Context, outcome Outcome, list []*Delivery) (first error) {
	for len(list) > 0 {
		q, shard, n := list[0].Queue, list[0].receipt.Broker, len(list)
		if outcome == Reject && q.Settings.DeadLetters != nil {
			n = min(n, maxRejected)
		}
		if other := slices.IndexFunc(list[:n], func(d *Delivery) bool { return d.Queue.ID != q.ID || !bytes.Equal(d.receipt.Broker, shard) }); other >= 0 {
			n = other
		}
		first, list = cmp.Or(first, c.settleQueue(ctx, outcome, q, list[:n])), list[n:]
	}
	return first
}

func (c *Client) settleQueue(ctx context.Context, outcome Outcome, q *Queue, list []*Delivery) (err error) {
	session, receipts := c.session(), receiptsOf(list)
	for c.s.exists(q) {
		switch outcome {
		case Acknowledge:
			err = session.Ack(ctx, receipts...)
		case Reject:
			err = c.reject(ctx, q, list)
		case Requeue:
			err = session.Requeue(ctx, receipts...)
		case Release:
			err = session.Release(ctx, receipts...)
		}
		if err == nil {
			if outcome == Requeue && q.Settings.dropsHead() {
				_ = c.s.trim(ctx, q) // the queue's watcher tries again
			}
			return nil
		}
		if !IsTemporary(err) || !period.Sleep(ctx, retryPause) {
			break
		}
	}
	session.StopRenewing(receipts...)
	switch ended := refusal.Is(err, refusal.BadReceipt); {
	case !c.s.exists(q), ended && outcome != Acknowledge:
		return nil
	case ended:
		return refusal.New(refusal.BadReceipt, "a message of queue '%s' in vhost '%s' may come again despite its acknowledgement, because its lease has ended", q.Name, q.Host)
	}
	return err
}

// reject discards those of some messages of one shard that are still leased.
func (c *Client) reject(ctx context.Context, q *Queue, list []*Delivery) error {
	session, receipts := c.session(), receiptsOf(list)
	if q.Settings.DeadLetters == nil {
		return session.Ack(ctx, receipts...)
	}
	records, err := session.Reread(ctx, string(receipts[0].Broker), receipts)
	if err != nil {
		return err
	}
	var rejected []discarded
	for i, r := range records[:min(len(records), len(list))] {
		if r != nil {
			d := *list[i]
			d.Message = messageOf(q, r)
			rejected = append(rejected, discarded{&d, Rejected})
		}
	}
	_, err = c.s.discard(ctx, session, rejected)
	return err
}
