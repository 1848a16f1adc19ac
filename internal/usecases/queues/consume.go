package queues

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
)

const (
	// MaxReceive is the most messages that one receive returns.
	MaxReceive = popping.MaxWorkQueuePop

	pollTime   = 20 * time.Second
	retryPause = 100 * time.Millisecond
)

// Delivery is a leased message of a queue.
type Delivery struct {
	Message
	Queue    *Queue
	Attempts int32 // earlier deliveries

	receipt popping.Receipt
	expires int64 // ms
}

func deliveriesOf(q *Queue, got *broker.Received) []*Delivery {
	all, list := make([]Delivery, len(got.Messages)), make([]*Delivery, len(got.Messages))
	for i := range got.Messages {
		m, d := &got.Messages[i], &all[i]
		*d = Delivery{Message: messageOf(q, &m.Record), Queue: q, Attempts: m.Attempts, receipt: m.Receipt, expires: math.MaxInt64}
		for _, ttl := range []*int64{q.Settings.MessageTTL, d.Expiration} {
			if ttl != nil {
				d.expires = min(d.expires, m.Record.StoreTime+milliseconds(*ttl).Milliseconds())
			}
		}
		list[i] = d
	}
	return list
}

// mustLeave returns why a message may not be delivered at a time, or "".
func (d *Delivery) mustLeave(ms int64) Reason {
	switch limit := d.Queue.Settings.DeliveryLimit; {
	case limit != nil && int64(d.Attempts) > *limit:
		return DeliveryLimit
	case d.expires <= ms:
		return Expired
	}
	return ""
}

// AckTimeout returns how long a consumer may keep a message of a queue unsettled. The protocol enforces it.
func (c *Client) AckTimeout(q *Queue) time.Duration {
	if ms := q.Settings.AckTimeout; ms != nil {
		return milliseconds(*ms)
	}
	return c.s.opts.AckTimeout()
}

// Forget drops the content of a message that has been written to its consumer, so that unsettled messages take little memory.
func (d *Delivery) Forget() { d.Message = Message{} }

func popRequest(q *Queue, limit int) *popping.Request {
	name := []byte(q.Topic)
	return &popping.Request{Group: name, Topic: name, QueueID: -1, Max: int32(min(limit, MaxReceive)), WorkQueue: true}
}

func (s *Service) now() int64 { return s.control.Records.Now().UnixMilli() }

// receive leases messages, and discards those that may not be delivered. again says that it has discarded all. began is when a consumer has
// begun to wait, or 0.
func (c *Client) receive(ctx context.Context, q *Queue, limit int, wait time.Duration, began int64) (list []*Delivery, again bool, _ error) {
	r := popRequest(q, limit)
	r.Renew, r.Wait = true, wait
	got, err := c.session().Receive(ctx, "", r)
	current := c.s.queue(q.Topic)             // its policy may have changed
	if current == nil || current.ID != q.ID { // the messages may be those of a later queue
		_ = c.session().Release(ctx, got.Receipts()...) // else they come again when their leases end
		return nil, false, noQueue(q.Host, q.Name)
	}
	if err == nil {
		err = got.Limit(q.Topic, c.s.control.Config())
	}
	if err != nil {
		return nil, false, err
	}
	var leaving []discarded
	now := c.s.now()
	list = slices.DeleteFunc(deliveriesOf(current, &got), func(d *Delivery) bool {
		at := now
		if began > 0 && d.Attempts == 0 { // a message that has arrived for a waiting consumer has not waited itself
			at = began - 1
		}
		reason := d.mustLeave(at)
		if reason != "" {
			leaving = append(leaving, discarded{d, reason})
		}
		return reason != ""
	})
	if len(leaving) == 0 {
		return list, false, nil
	}
	left, err := c.s.discard(ctx, c.session(), leaving)
	_ = c.session().Release(ctx, receiptsOf(left)...) // else they come again when their leases end
	if len(list) > 0 {
		return list, false, nil
	}
	return nil, err == nil, err
}

func receiptsOf[D interface{ leased() popping.Receipt }](list []D) []popping.Receipt {
	receipts := make([]popping.Receipt, len(list))
	for i, d := range list {
		receipts[i] = d.leased()
	}
	return receipts
}

func (d *Delivery) leased() popping.Receipt { return d.receipt }

// Get leases the first message of a queue, or returns nil. rest is the number of messages that still wait.
func (c *Client) Get(ctx context.Context, q *Queue) (_ *Delivery, rest int64, _ error) {
	if q.Settings.Expires != nil {
		if _, err := c.Consumers(ctx, q); err != nil {
			return nil, 0, err
		}
	}
	for {
		switch list, again, err := c.receive(ctx, q, 1, 0, 0); {
		case len(list) > 0:
			rest, _ = c.Ready(ctx, q) // the message is worth more than the count
			return list[0], rest, nil
		case !again:
			return nil, 0, err
		}
	}
}
