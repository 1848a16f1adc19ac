package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Puller is a consumer that the application drives by calling Poll in a loop. It either shares the queues of its subscriptions with the
// group, or reads the queues given to [Puller.Assign].
type Puller struct {
	m *groupMember

	mu      sync.Mutex
	ready   []batchWithQueue // fetched batches with messages that Poll has not returned yet
	arrived chan struct{}
	polled  []fetchedRange // messages that Poll has returned and that do not count as consumed yet
}

// fetchedRange identifies the messages with the indexes [from, to) in a fetched batch. Offsets would be ambiguous, because after a seek or
// an offset reset the same offsets are fetched and consumed again.
type fetchedRange struct {
	batchWithQueue
	from, to int
}

// Puller creates a puller, which joins the group if it has a subscription.
func (c *Client) Puller(group string, opts ...ConsumerOption) (*Puller, error) {
	m, err := c.newMember(group, protocol.ConsumeActively, opts)
	if err != nil {
		return nil, err
	}
	p := &Puller{m: m, arrived: make(chan struct{}, 1)}
	m.owner, m.sink = p, p
	if err := m.joinGroup(); err != nil {
		return nil, err
	}
	return p, nil
}

// Queues lists all queues of a topic.
func (p *Puller) Queues(ctx context.Context, topic string) ([]Queue, error) {
	r, err := p.m.c.routes.Fresh(ctx, p.m.c.o.ns.Wrap(topic))
	if err != nil {
		return nil, err
	}
	return toPublicQueues(topic, r.Read), nil
}

// Assign makes the puller read the given queues instead of those assigned before, regardless of other members. Reading starts at the
// group's committed offsets; see [Puller.Seek]. Errors: [ErrNoQueue] or [ErrNoTopic] if a queue does not exist; the assignment is then
// unchanged.
func (p *Puller) Assign(ctx context.Context, queues ...Queue) error {
	m := p.m
	if len(m.subs) > 0 {
		return invalidErrorf("Assign: the Puller subscribes topics, whose queues are shared in the group")
	}
	byTopic, routes := map[string][]Queue{}, map[string]*cluster.Route{}
	for _, q := range queues {
		r, err := p.routeOf(ctx, q)
		if err != nil {
			return fmt.Errorf("assign %v: %w", q, err)
		}
		q.Topic, routes[r.Topic] = r.Topic, r
		byTopic[q.Topic] = append(byTopic[q.Topic], q)
	}
	for _, l := range m.allAssignedQueues() {
		if byTopic[l.location.Key.Topic] == nil {
			m.revokeQueues(l.location.Key.Topic, nil)
		}
	}
	m.fetcher.SetOwned(len(queues))
	for topic, mine := range byTopic {
		m.revokeQueues(topic, mine)
		if err := m.startQueues(ctx, routes[topic], mine); err != nil {
			return err
		}
	}
	return nil
}

// routeOf returns the route of q's topic, or ErrNoQueue if q is not among the topic's readable queues.
func (p *Puller) routeOf(ctx context.Context, q Queue) (*cluster.Route, error) {
	c := p.m.c
	r, err := c.routes.Get(ctx, c.o.ns.Wrap(q.Topic))
	if err == nil && !r.Reads(q.Broker, q.ID) {
		r, err = c.routes.Fresh(ctx, r.Topic) // the queue may be newer than the cached route
	}
	if err == nil && !r.Reads(q.Broker, q.ID) {
		err = fmt.Errorf("%w: %s has no queue %d to read at broker %s", ErrNoQueue, q.Topic, q.ID, q.Broker)
	}
	return r, err
}

func (p *Puller) acceptBatch(l *assignedQueue, b *fetchedBatch) {
	p.mu.Lock()
	p.ready = append(p.ready, batchWithQueue{b, l})
	p.mu.Unlock()
	trySignal(p.arrived)
}

// Poll waits for at least one message and returns at most n. The messages from earlier calls then count as consumed, unless [ManualCommit]
// is set.
func (p *Puller) Poll(ctx context.Context, n int) ([]*Delivery, error) {
	if n <= 0 {
		return nil, invalidErrorf("Poll: %d messages are not more than 0", n)
	}
	if !p.m.o.manualCommit {
		p.markPolledAsConsumed()
	}
	for {
		if ranges, count := p.takeBufferedMessages(make([]fetchedRange, 0, 4), n); count > 0 {
			if got, err := p.prepareDeliveries(ctx, ranges, count); len(got) > 0 || err != nil {
				return got, err
			}
			continue
		}
		select {
		case <-p.arrived:
		case <-p.m.ctx.Done():
			return nil, fmt.Errorf("puller: %w", ErrClosed)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// takeBufferedMessages takes at most n fetched messages for Poll. It appends their ranges to the given slice, and returns the slice and the
// number of messages.
func (p *Puller) takeBufferedMessages(ranges []fetchedRange, n int) (_ []fetchedRange, count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.ready) > 0 && count < n {
		b := p.ready[0]
		if !b.assigned.fetched.Stopped() && !b.assigned.fetched.IsStale(b.fetchedBatch) {
			from, to := b.TakeUpTo(n - count)
			ranges, count = append(ranges, fetchedRange{b, from, to}), count+to-from
			if to < len(b.Messages) {
				break
			}
		}
		p.ready[0] = batchWithQueue{}
		p.ready = p.ready[1:]
	}
	return ranges, count
}

// prepareDeliveries returns the messages in ranges with their original bodies, and records the ranges as returned by Poll. A message whose
// body is permanently lost is omitted. If a body is temporarily unreadable, prepareDeliveries returns an error, and all the messages are
// fetched again.
func (p *Puller) prepareDeliveries(ctx context.Context, ranges []fetchedRange, count int) ([]*Delivery, error) {
	deliveries := make([]*Delivery, 0, count)
	for _, s := range ranges {
		var plain *Delivery // the last message whose body is stored as it was sent
		for i := s.from; i < s.to; i++ {
			d := &s.Messages[i]
			if plain != nil && d.sharesProperties(plain) {
				deliveries = append(deliveries, d)
				continue
			}
			switch err := d.restoreBody(ctx, p.m.c); {
			case err == nil:
				deliveries = append(deliveries, d)
				if d.raw == nil {
					plain = d
				}
			case errors.Is(err, ErrNoBody):
				p.m.stats.failed.Add(1)
				p.m.c.o.log.Error("a message is left out", "message", d.ID(), "queue", d.Queue, "offset", d.Offset, "error", err)
			default:
				refetchRanges(ranges)
				return nil, fmt.Errorf("message %s at %v, offset %d: %w", d.ID(), d.Queue, d.Offset, err)
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.polled = append(p.polled, ranges...)
	return deliveries, nil
}

// refetchRanges rewinds the queues of the given ranges, so that messages which were taken from the buffer but not returned by Poll are
// fetched again.
func refetchRanges(ranges []fetchedRange) {
	for _, s := range ranges { // only the first range of each queue has an effect: Rewind ignores batches fetched before a rewind
		s.assigned.fetched.Rewind(s.fetchedBatch, s.from)
	}
}

// markPolledAsConsumed marks the messages that Poll has returned as consumed, and returns their queues.
func (p *Puller) markPolledAsConsumed() (assignedQueues []*assignedQueue) {
	p.mu.Lock()
	out := p.polled
	p.polled = nil
	p.mu.Unlock()
	for _, s := range out {
		p.m.stats.consumed.Add(int64(s.to - s.from))
		s.assigned.fetched.Done(s.fetchedBatch, s.from, s.to)
		if !slices.Contains(assignedQueues, s.assigned) {
			assignedQueues = append(assignedQueues, s.assigned)
		}
	}
	return assignedQueues
}

// Commit commits all messages that Poll has returned, and the offsets set by Seek. Errors: [ErrLost] if some queues were reassigned or reset;
// their messages may be redelivered, and the other queues are still committed.
func (p *Puller) Commit(ctx context.Context) error {
	var errs []error
	polled := p.markPolledAsConsumed()
	for _, l := range polled {
		errs = append(errs, l.commitOffset(ctx))
	}
	for _, l := range p.m.allAssignedQueues() {
		if !slices.Contains(polled, l) {
			errs = append(errs, l.commitOffset(ctx))
		}
	}
	return errors.Join(append(errs, p.m.progress.Flush())...)
}

// Seek makes the puller continue reading an assigned queue at the given offset. The errors are those of [Consumer.Seek].
func (p *Puller) Seek(q Queue, offset int64) error {
	err := p.m.seek(q, offset)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.polled = slices.DeleteFunc(p.polled, func(s fetchedRange) bool {
		// If the seek failed because the queue was reassigned, forget the polled messages that the caller wants to read again, so that the
		// queue's final commit does not skip them.
		wanted := errors.Is(err, ErrLost) && s.assigned.queue == q && s.Messages[s.to-1].Offset >= offset
		// Also forget batches that were fetched before a seek. A puller that never commits would otherwise keep them forever.
		return wanted || s.assigned.fetched.IsStale(s.fetchedBatch)
	})
	return err
}

// SeekTime makes the puller continue reading an assigned queue at the first message stored at or after t.
func (p *Puller) SeekTime(ctx context.Context, q Queue, t time.Time) error {
	l, err := p.m.findAssignedQueue(q)
	if err != nil {
		return err
	}
	at, err := l.location.At(ctx, t)
	if err != nil {
		return err
	}
	return p.Seek(q, at)
}

// Ready waits until queues have been assigned to the puller for the first time.
func (p *Puller) Ready(ctx context.Context) error { return p.m.awaitReady(ctx) }

// Lag returns the number of unconsumed messages in each assigned queue.
func (p *Puller) Lag(ctx context.Context) (map[Queue]int64, error) { return p.m.lag(ctx) }

// Close leaves the group. The messages from the last Poll count as consumed, unless [ManualCommit] is set.
func (p *Puller) Close() error {
	if !p.m.o.manualCommit {
		p.markPolledAsConsumed()
	}
	return p.m.close()
}
