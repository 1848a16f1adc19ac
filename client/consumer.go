package client

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/protocol"
)

// Handler consumes a message. Nil says that it is done. After an error, or a panic, it comes again later: see [Later], [Suspend], [DeadLetter] and
// [MaxAttempts]. ctx ends when the queue is lost, or Close does not wait any longer.
type Handler func(ctx context.Context, d *Delivery) error

// Consumer is a member of a consumer group whose handler gets the messages of the queues that are its own.
type Consumer struct {
	m      *member
	handle Handler
}

// Consumer joins a group and begins to consume, in the background: see [Consumer.Ready]. It needs no server, and waits for one only to
// learn where the queues end ([FromLast], [Broadcast]).
func (c *Client) Consumer(group string, handle Handler, opts ...ConsumerOption) (*Consumer, error) {
	if handle == nil {
		return nil, invalid("the handler is nil")
	}
	m, err := c.newMember(group, protocol.ConsumePassively, opts)
	if err != nil {
		return nil, err
	}
	k := &Consumer{m: m, handle: handle}
	m.owner = k
	if !m.o.broadcast {
		m.subscribeRetries()
	}
	if m.o.ordered {
		m.sink = &orderly{c: k, room: make(chan struct{}, m.o.workers)}
	} else {
		m.sink = &crowd{c: k}
	}
	if err := m.join(); err != nil {
		return nil, err
	}
	return k, nil
}

// Ready waits until the consumer's queues were assigned for the first time. The error says what is in the way.
func (k *Consumer) Ready(ctx context.Context) error { return k.m.ready(ctx) }

// Close leaves the group. Handlers that run may finish, for as long as [Grace] says, and what they did is committed. An error says that something could
// not be committed, so that it comes again.
func (k *Consumer) Close() error { return k.m.close() }

// Queues lists the queues that are the consumer's own now.
func (k *Consumer) Queues() []Queue { return k.m.queues() }

// Pause stops fetching, also of queues that become ours later: whatever arrives from now on waits for Resume. What was fetched before is still
// handled.
func (k *Consumer) Pause() { k.m.pause(true) }

// Resume goes on after Pause.
func (k *Consumer) Resume() { k.m.pause(false) }

// Seek goes on from another offset of a queue, and has that committed. Errors: [ErrLost] when the queue is not ours, [ErrInvalid] for an offset
// below 0 or beyond its end.
func (k *Consumer) Seek(q Queue, offset int64) error { return k.m.seek(q, offset) }

// Lag tells for each own queue how many messages are still to be consumed.
func (k *Consumer) Lag(ctx context.Context) (map[Queue]int64, error) { return k.m.lag(ctx) }

// consume has one message handled, and tells what became of it.
func (k *Consumer) consume(l *lane, d *Delivery) error {
	err := d.open(l.ctx, k.m.c)
	if errors.Is(err, ErrNoBody) {
		return DeadLetter(err)
	}
	if err != nil {
		return err
	}
	return k.observed(l.ctx, d)
}

// complain logs why a message failed.
func (k *Consumer) complain(d *Delivery, err error) {
	k.m.stats.failed.Add(1)
	if _, ok := errors.AsType[*postponed](err); ok {
		return
	}
	k.m.c.o.log.Warn("a message was not consumed", "message", d.ID(), "queue", d.Queue, "offset", d.Offset, "attempt", d.Attempt, "error", err)
}
