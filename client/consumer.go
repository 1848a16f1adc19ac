package client

import (
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Consumer is a member of a consumer group. It passes the messages of its assigned queues to a handler.
type Consumer struct {
	m           *groupMember
	handle      Handler
	handleBatch BatchHandler // nil unless created by BatchConsumer
}

// Consumer creates a consumer that joins a group and starts consuming in the background; see [Consumer.Ready]. The call succeeds even if no
// server is reachable. It waits for a server only to read the end offsets of the queues (with [FromLast] or [Broadcast]) and to check that
// the group allows [ProgressOnServer].
func (c *Client) Consumer(group string, handle Handler, opts ...ConsumerOption) (*Consumer, error) {
	return c.startConsumer(group, &Consumer{handle: handle}, opts)
}

// BatchConsumer is [Client.Consumer] for a handler that takes several messages at a time: see [BatchSize].
func (c *Client) BatchConsumer(group string, handle BatchHandler, opts ...ConsumerOption) (*Consumer, error) {
	k := &Consumer{handleBatch: handle}
	// An administrator can ask a consumer to handle a single message, so a batch consumer needs a single-message handler too.
	if handle != nil {
		k.handle = func(ctx context.Context, d *Delivery) error {
			return handle.callForPerMessageErrors(ctx, []*Delivery{d})[0]
		}
	}
	return c.startConsumer(group, k, append(slices.Clip(opts), func(o *consumerOptions) { o.batched = true }))
}

func (c *Client) startConsumer(group string, k *Consumer, opts []ConsumerOption) (*Consumer, error) {
	if k.handle == nil {
		return nil, invalidErrorf("the handler is nil")
	}
	m, err := c.newMember(group, protocol.ConsumePassively, opts)
	if err != nil {
		return nil, err
	}
	k.m, m.owner = m, k
	if !m.o.broadcast {
		m.subscribeRetryTopic()
	}
	switch {
	case m.o.batched:
		m.sink = &batchDispatcher{c: k, permits: make(chan struct{}, m.o.workers)}
	case m.o.ordered:
		m.sink = &orderedDispatcher{c: k, permits: make(chan struct{}, m.o.workers)}
	default:
		m.sink = &workerPool{c: k}
	}
	if err := m.joinGroup(); err != nil {
		return nil, err
	}
	return k, nil
}

// Ready waits until queues have been assigned to the consumer for the first time. If ctx ends first, the error includes the cause.
func (k *Consumer) Ready(ctx context.Context) error { return k.m.awaitReady(ctx) }

// Close leaves the group. Running handlers get the [Grace] period to finish, and their results are committed. An error means that some
// offsets could not be committed, so those messages will be redelivered.
//
// When called from the consumer's own handler, Close returns nil at once. No new handler starts, and the consumer leaves the group after
// the running handlers have returned; their results still count. A goroutine that a handler starts and waits for must not call Close.
func (k *Consumer) Close() error { return k.m.close() }

// Queues returns the queues that are currently assigned to the consumer.
func (k *Consumer) Queues() []Queue { return k.m.queues() }

// Pause stops fetching until Resume, also for queues that are assigned later. Messages that were already fetched are still handled.
func (k *Consumer) Pause() { k.m.setPaused(true) }

// Resume restarts fetching after Pause.
func (k *Consumer) Resume() { k.m.setPaused(false) }

// Seek makes the consumer continue reading q at the given offset, and commits that offset. Errors: [ErrLost] if the queue is not assigned
// to this consumer, [ErrInvalid] if the offset is negative or beyond the end of the queue.
func (k *Consumer) Seek(q Queue, offset int64) error { return k.m.seek(q, offset) }

// Lag returns the number of unconsumed messages in each assigned queue.
func (k *Consumer) Lag(ctx context.Context) (map[Queue]int64, error) { return k.m.lag(ctx) }

// restoreBodyAndHandle restores the original body of one message, calls the handler with the message, and returns the result.
func (k *Consumer) restoreBodyAndHandle(l *assignedQueue, d *Delivery) error {
	if err := k.restoreBody(l, d); err != nil {
		return err
	}
	return k.callHandler(l.ctx, d)
}

// restoreBody decompresses the body of a message, and first downloads the body if it is stored separately. The caller treats an error as a
// failure of the handler. If the body is permanently lost, the error makes the message a dead letter.
func (k *Consumer) restoreBody(l *assignedQueue, d *Delivery) error {
	err := d.restoreBody(l.ctx, k.m.c)
	if errors.Is(err, ErrNoBody) {
		return DeadLetter(err)
	}
	return err
}

// recordHandlerFailure counts a failed message and logs the error. It logs nothing if the handler only asked for a later retry without
// giving a cause, as with Later.
func (k *Consumer) recordHandlerFailure(d *Delivery, err error) {
	k.m.stats.failed.Add(1)
	if p, ok := errors.AsType[*retryLaterError](err); ok && p.cause == nil {
		return
	}
	k.m.c.o.log.Warn("a message was not consumed", "message", d.ID(), "queue", d.Queue, "offset", d.Offset, "attempt", d.Attempt, "error", err)
}
