package queues

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// ErrQueueDeleted is the cause with which the context of a subscription ends when its queue is deleted.
var ErrQueueDeleted = errors.New("the queue was deleted")

// Subscription is one consumer of a queue. One goroutine at a time may call its methods.
type Subscription struct {
	client  *Client
	queue   *Queue
	serial  uint64 // of its use
	end     context.CancelCauseFunc
	turns   turns
	changed chan struct{} // gets a value when the queue's row may have changed
	ended   <-chan struct{}
	closed  chan struct{} // the leader has learnt of the end
	// interrupt ends the latest receive that has not asked for a turn.
	interrupt atomic.Pointer[context.CancelFunc]
}

// Subscribe begins a consumer, which has to be closed. The caller sets its Tag, Prefetch, Priority and Sole. The returned context also ends
// with the queue.
func (c *Client) Subscribe(ctx context.Context, q *Queue, consumer Consumer) (*Subscription, context.Context, error) {
	if err := c.s.opts.Manage.Admit(c.caller, admission.Consume, admission.Consumption(q.Topic, q.Topic)); err != nil {
		return nil, nil, err
	}
	consumer.Protocol, consumer.Address, consumer.User, consumer.Since = c.caller.Protocol, c.caller.Addr.String(), c.caller.User, c.s.now()
	inUse := refusal.New(refusal.NoPermission, "queue '%s' in vhost '%s' in exclusive use", q.Name, q.Host)
	if consumer.Sole && q.Settings.SingleActive {
		return nil, nil, inUse
	}
	var serial uint64
	var err error
	c.outwaitLostHolder(ctx, func() *useKey {
		serial, err = c.s.acquire(ctx, q.consumerKey(), consumer)
		if !refusal.Is(err, refusal.NoPermission) {
			return nil
		}
		return new(q.consumerKey())
	})
	if refusal.Is(err, refusal.NoPermission) {
		return nil, nil, inUse
	} else if err != nil {
		return nil, nil, err
	}
	ctx, end := context.WithCancelCause(ctx)
	sub := &Subscription{client: c, queue: q, serial: serial, end: end, changed: make(chan struct{}, 1), ended: ctx.Done(), closed: make(chan struct{})}
	sub.turns.needed = q.hasTurns() || consumer.Priority != 0
	c.s.subscriptions.add(sub)
	c.countConsumer(q.Topic, 1)
	c.s.subscriptions.endOthers(q.Topic, c.s)
	return sub, ctx, nil
}

// Receive waits for up to limit messages, also while the queue's shard has no leader or a limit applies. It may return none.
func (sub *Subscription) Receive(ctx context.Context, limit int) ([]*Delivery, error) {
	receive := sub.receiveFreely
	if sub.turns.needed {
		receive = sub.receiveInTurn
	}
	list, err := receive(ctx, limit)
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

func (sub *Subscription) receiveFreely(ctx context.Context, limit int) (list []*Delivery, err error) {
	waiting, interrupt := context.WithCancel(ctx)
	defer interrupt()
	sub.interrupt.Store(&interrupt)
	c := sub.client
	if !sub.queueHasTurns() {
		list, _, err = c.receive(waiting, sub.queue, limit, pollTime, c.s.now())
	}
	if sub.queueHasTurns() { // a consumer with a priority has come
		sub.turns.needed = true
		return nil, c.Settle(ctx, Release, list)
	}
	return list, err
}

func (sub *Subscription) queueHasTurns() bool {
	q := sub.client.s.queue(sub.queue.Topic)
	return q != nil && q.ID == sub.queue.ID && q.hasTurns()
}

// Close ends the consumer. Its messages stay leased: those that are to return to their places before another single active consumer
// begins have to be settled first. If it was the last consumer of a queue with AutoDelete, the queue is deleted.
func (sub *Subscription) Close(ctx context.Context) {
	sub.end(nil)
	sub.turns.stop()
	sub.client.countConsumer(sub.queue.Topic, -1)
	sub.client.s.release(ctx, sub.serial)
	sub.client.s.subscriptions.remove(sub)
	close(sub.closed)
}

// AwaitAutoDelete waits until this node's consumers of a queue with AutoDelete are closed, as far as they have ended. A client that has
// connected again would otherwise declare the queue of its former self, and lose it a moment later.
func (c *Client) AwaitAutoDelete(ctx context.Context, name string) {
	q := c.s.queue(TopicOf(c.host, name))
	if q == nil || !q.AutoDelete {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leader.CallTime)
	defer cancel()
	for _, sub := range c.s.subscriptions.ending(q.Topic) {
		select {
		case <-sub.closed:
		case <-ctx.Done():
		}
	}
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

// ending returns the consumers of a topic that have ended, and are not closed yet.
func (ss *subscriptions) ending(topic string) (list []*Subscription) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for sub := range ss.all[topic] {
		select {
		case <-sub.ended:
			list = append(list, sub)
		default:
		}
	}
	return list
}

func (ss *subscriptions) topics() (list []string) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for topic := range ss.all {
		list = append(list, topic)
	}
	return list
}

// endOthers ends the consumers of a topic whose queue is not the topic's current one, and wakes waiting ones whose queue has turns.
func (ss *subscriptions) endOthers(topic string, s *Service) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	current := s.queue(topic)
	for sub := range ss.all[topic] {
		if current == nil || sub.queue.ID != current.ID {
			sub.end(ErrQueueDeleted)
		} else if current.hasTurns() {
			if interrupt := sub.interrupt.Load(); interrupt != nil {
				(*interrupt)()
			}
			select {
			case sub.changed <- struct{}{}:
			default:
			}
		}
	}
}
