package broker

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/replies"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/message"
)

// The methods in this file are the blocking forms of the methods of [Loop]: each serves one request and waits for the answer. An error is a
// *refusal.Error, or the cause for which ctx has ended; in that case the change may still have been made. The caller owns the results.

// Send stores a message or a batch. It is the blocking form of [Loop.Send].
func (b *Broker) Send(ctx context.Context, c *Caller, r *sending.Request) (sending.Sent, error) {
	if err := b.awaitCapacity(ctx, true); err != nil {
		return sending.Sent{}, err
	}
	own := *r
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Send(c, &own, to) })
	return a.sent, err
}

// SendReply delivers a reply to the requesting client. It is the blocking form of [Loop.SendReply].
func (b *Broker) SendReply(ctx context.Context, c *Caller, r *replies.Request) (sending.Sent, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.SendReply(c, r, to) })
	return a.sent, err
}

// End commits or rolls back a transaction. It is the blocking form of [Loop.End].
func (b *Broker) End(ctx context.Context, c *Caller, r *transactions.EndRequest) error {
	own := *r
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.End(c, &own, to) })
	return err
}

// Pull reads messages from a queue. It is the blocking form of [Loop.Pull].
func (b *Broker) Pull(ctx context.Context, c *Caller, r *pulling.Request) (pulling.Result, []message.Record, error) {
	own := *r
	a, err := b.poll(ctx, c, r.Suspend, func(l *Loop, to Reply) { l.Pull(c, &own, to) })
	return a.pulled, a.records, err
}

// Commit stores a group's offset. It is the blocking form of [Loop.Commit].
func (b *Broker) Commit(ctx context.Context, c *Caller, r *pulling.CommitRequest) (pulling.Committed, error) {
	own := *r
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Commit(c, &own, to) })
	return a.outcome, err
}

// Offset returns a group's committed offset. It is the blocking form of [Loop.Offset].
func (b *Broker) Offset(ctx context.Context, c *Caller, r *OffsetRequest) (message.QueueOffset, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Offset(c, r, to) })
	return a.offset, err
}

// Bound returns the first or the end offset of a queue. It is the blocking form of [Loop.Bound].
func (b *Broker) Bound(ctx context.Context, c *Caller, topic string, queue int32, end bool) (message.QueueOffset, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Bound(c, []byte(topic), queue, end, to) })
	return a.offset, err
}

// Received is the result of Receive.
type Received struct {
	Messages []Delivery
	Rest     int64 // messages that are left for the group in the queues that were looked at
	More     bool  // it makes sense to ask again at once
	Full     bool  // the group has reached its limit of leased messages in a queue (max-popped)
	Crowded  bool  // the request could not wait, because max-waiters is reached
}

// Delivery is a message that is leased to a group.
type Delivery struct {
	Record   message.Record // has the requested topic, also in a redelivery
	Receipt  popping.Receipt
	Attempts int32 // number of earlier deliveries to the group
}

// Receive leases messages to a group. It is the blocking form of [Loop.Receive]. If ctx ends, the leased messages are released at once.
func (b *Broker) Receive(ctx context.Context, c *Caller, r *popping.Request) (Received, error) {
	own := *r
	if r.Subscriber != "" {
		return b.receiveLite(ctx, c, &own)
	}
	a, err := b.poll(ctx, c, r.Wait, func(l *Loop, to Reply) {
		if own.Only == popping.Take {
			to.Conn.(*call).outlastContext()
		}
		l.Receive(c, &own, to)
	})
	if err == nil && ctx.Err() != nil {
		if own.Only == popping.Take && len(a.received.Messages) > 0 {
			b.releaseCancelled(ctx, r, &a.received)
		}
		return Received{}, context.Cause(ctx)
	}
	return a.received, err
}

// Ack acknowledges received messages. It is the blocking form of [Loop.AckAll].
func (b *Broker) Ack(ctx context.Context, c *Caller, receipts ...popping.Receipt) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.AckAll(c, slices.Values(receipts), to) })
	return err
}

// ChangeInvisible changes when a message is redelivered, and returns the new receipt. It is the blocking form of [Loop.ChangeInvisible].
func (b *Broker) ChangeInvisible(ctx context.Context, c *Caller, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.ChangeInvisible(c, &r, d.Milliseconds(), to) })
	if err != nil {
		return popping.Receipt{}, err
	}
	r.Time, r.Invisible = a.popped, a.invisible
	return r, nil
}

// Heartbeat registers a client and creates its groups. It is the blocking form of [Loop.Heartbeat].
func (b *Broker) Heartbeat(ctx context.Context, c *Caller, h *clients.Heartbeat) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.complete(to, l.Heartbeat(c, h, to.Conn)) })
	return err
}

// Unregister removes a client from its groups. It is the blocking form of [Loop.Unregister].
func (b *Broker) Unregister(ctx context.Context, c *Caller, clientID, producer, consumer string) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { b.finish(to, l.Unregister(c, clientID, producer, consumer, to.Conn)) })
	return err
}

// Lock locks queues for a client, and stores changes of their owners. It is the blocking form of [Loop.Lock].
func (b *Broker) Lock(ctx context.Context, c *Caller, group, clientID string, queues []clients.QueueID) (locked []clients.QueueID, err error) {
	_, err = b.call(ctx, func(l *Loop, to Reply) {
		var rest Rest
		locked, rest = l.Lock(c, group, clientID, queues)
		l.complete(to, rest)
	})
	if err != nil {
		return nil, err
	}
	return locked, nil
}

// Unlock releases queue locks. It is the blocking form of [Loop.Unlock].
func (b *Broker) Unlock(ctx context.Context, c *Caller, group, clientID string, queues []clients.QueueID) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { b.finish(to, l.Unlock(c, group, clientID, queues)) })
	return err
}

// Partners lists the clients with which the caller divides a group's queues. It is the blocking form of [Loop.Partners].
func (b *Broker) Partners(ctx context.Context, c *Caller, group string) (ids []string, err error) {
	_, err = b.call(ctx, func(l *Loop, to Reply) {
		var refused error
		ids, refused = l.Partners(c, group)
		b.finish(to, refused)
	})
	return ids, err
}

// Recall cancels a delayed message, and returns its unique key. It is the blocking form of [Loop.Recall].
func (b *Broker) Recall(ctx context.Context, c *Caller, r *timers.RecallRequest) (string, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Recall(c, *r, to) })
	return a.key, err
}

// SendBack schedules a failed message for a retry. It is the blocking form of [Loop.SendBack].
func (b *Broker) SendBack(ctx context.Context, c *Caller, r *retries.Request) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.SendBack(c, *r, to) })
	return err
}
