package queues

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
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

// Forget drops the content of a message that has been written to its consumer, unless a dead letter may need it.
func (d *Delivery) Forget() {
	if d.Queue.Settings.DeadLetters == nil {
		d.Message = Message{}
	}
}

func popRequest(q *Queue, limit int) *popping.Request {
	name := []byte(q.Topic)
	return &popping.Request{Group: name, Topic: name, QueueID: -1, Max: int32(min(limit, MaxReceive)), WorkQueue: true}
}

func (s *Service) now() int64 { return s.control.Records.Now().UnixMilli() }

// receive leases messages, and discards those that may not be delivered. again says that it has discarded all.
func (c *Client) receive(ctx context.Context, q *Queue, limit int, wait time.Duration) (list []*Delivery, again bool, _ error) {
	r, began := popRequest(q, limit), c.s.now()
	r.Renew, r.Wait = true, wait
	got, err := c.session().Receive(ctx, "", r)
	if !c.s.exists(q) { // the messages may be those of a later queue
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
	list = slices.DeleteFunc(deliveriesOf(q, &got), func(d *Delivery) bool {
		at := now
		if wait > 0 && d.Attempts == 0 { // a message that has arrived for a waiting consumer has not waited itself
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
		switch list, again, err := c.receive(ctx, q, 1, 0); {
		case len(list) > 0:
			rest, _ = c.s.ready(ctx, q) // the message is worth more than the count
			return list[0], rest, nil
		case !again:
			return nil, 0, err
		}
	}
}

// ErrQueueDeleted is the cause with which the context of a subscription ends when its queue is deleted.
var ErrQueueDeleted = errors.New("the queue was deleted")

// Subscription is one consumer of a queue.
type Subscription struct {
	client *Client
	queue  *Queue
	end    context.CancelCauseFunc
}

// Subscribe begins a consumer, which has to be closed. A sole consumer excludes all others. The returned context also ends with the queue.
func (c *Client) Subscribe(ctx context.Context, q *Queue, sole bool) (*Subscription, context.Context, error) {
	if err := c.s.opts.Manage.Admit(c.caller, admission.Consume, admission.Consumption(q.Topic, q.Topic)); err != nil {
		return nil, nil, err
	}
	switch err := c.s.acquire(ctx, q.consumerKey(), sole); {
	case refusal.Is(err, refusal.NoPermission):
		return nil, nil, refusal.New(refusal.NoPermission, "queue '%s' in vhost '%s' in exclusive use", q.Name, q.Host)
	case err != nil:
		return nil, nil, err
	}
	ctx, end := context.WithCancelCause(ctx)
	sub := &Subscription{c, q, end}
	c.s.subscriptions.add(sub)
	c.s.subscriptions.endOthers(q.Topic, c.s)
	return sub, ctx, nil
}

// Receive waits for up to limit messages, also while the queue's shard has no leader or a limit applies. It may return none.
func (sub *Subscription) Receive(ctx context.Context, limit int) ([]*Delivery, error) {
	list, _, err := sub.client.receive(ctx, sub.queue, limit, pollTime)
	switch {
	case refusal.Is(err, refusal.NotFound):
		return nil, ErrQueueDeleted
	case ctx.Err() != nil: // the caller decides whether that is an error
	case IsTemporary(err), refusal.Is(err, refusal.TopicNotFound): // a new topic may not have reached its shard
		period.Sleep(ctx, retryPause)
	default:
		return list, err
	}
	return list, nil
}

// Close ends the consumer. Its messages stay leased. If it was the last one of a queue with AutoDelete, the queue is deleted.
func (sub *Subscription) Close(ctx context.Context) {
	sub.end(nil)
	sub.client.s.subscriptions.remove(sub)
	sub.client.s.release(ctx, sub.queue.consumerKey())
}

// subscriptions has the consumers of this node by topic.
type subscriptions struct {
	mu  sync.Mutex // guards all
	all map[string]map[*Subscription]bool
}

func (ss *subscriptions) add(sub *Subscription) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.all == nil {
		ss.all = map[string]map[*Subscription]bool{}
	}
	if ss.all[sub.queue.Topic] == nil {
		ss.all[sub.queue.Topic] = map[*Subscription]bool{}
	}
	ss.all[sub.queue.Topic][sub] = true
}

func (ss *subscriptions) remove(sub *Subscription) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.all[sub.queue.Topic], sub)
	if len(ss.all[sub.queue.Topic]) == 0 {
		delete(ss.all, sub.queue.Topic)
	}
}

func (ss *subscriptions) topics() (list []string) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for topic := range ss.all {
		list = append(list, topic)
	}
	return list
}

// endOthers ends the consumers of a topic whose queue is not the topic's current one.
func (ss *subscriptions) endOthers(topic string, s *Service) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	current := s.queue(topic)
	for sub := range ss.all[topic] {
		if current == nil || sub.queue.ID != current.ID {
			sub.end(ErrQueueDeleted)
		}
	}
}

// Outcome is what a consumer has decided about a message.
type Outcome uint8

// The outcomes.
const (
	Acknowledge Outcome = iota
	Reject              // the message becomes a dead letter
	Requeue             // it comes again, and the delivery has counted
	Release             // it comes again, and the consumer has not seen it
)

// Settle stores an outcome for some messages. It waits for a missing leader until ctx ends. A message whose queue is deleted, or whose lease
// has ended, is skipped. After an error, the messages that are left come again.
func (c *Client) Settle(ctx context.Context, outcome Outcome, list []*Delivery) (first error) {
	for len(list) > 0 {
		q := list[0].Queue
		n := slices.IndexFunc(list, func(d *Delivery) bool { return d.Queue.ID != q.ID })
		if n < 0 {
			n = len(list)
		}
		first, list = cmp.Or(first, c.settleQueue(ctx, outcome, q, list[:n])), list[n:]
	}
	return first
}

func (c *Client) settleQueue(ctx context.Context, outcome Outcome, q *Queue, list []*Delivery) (err error) {
	session, receipts := c.session(), receiptsOf(list)
	var rejected []discarded
	for i := 0; i < len(list) && outcome == Reject; i++ {
		rejected = append(rejected, discarded{list[i], Rejected})
	}
	for c.s.exists(q) {
		switch outcome {
		case Acknowledge:
			err = session.Ack(ctx, receipts...)
		case Reject:
			rejected, err = c.s.discard(ctx, session, rejected)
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
	if refusal.Is(err, refusal.BadReceipt) || !c.s.exists(q) {
		return nil
	}
	return err
}
