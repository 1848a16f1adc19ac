package queues

import (
	"context"
	"errors"
	"sync"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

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
