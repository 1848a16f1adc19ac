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

// The methods in this file serve one request for a goroutine, by the code of [Loop], and wait for the answer. Their errors are *refusal.Error, or the
// cause for which ctx has ended: then a change may have been made all the same. Results belong to the caller.

// Send is [Loop.Send].
func (b *Broker) Send(ctx context.Context, c *Caller, r *sending.Request) (sending.Sent, error) {
	if err := b.awaitRoom(ctx, true); err != nil {
		return sending.Sent{}, err
	}
	own := *r
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Send(c, &own, to) })
	return a.sent, err
}

// SendReply is [Loop.SendReply].
func (b *Broker) SendReply(ctx context.Context, c *Caller, r *replies.Request) (sending.Sent, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.SendReply(c, r, to) })
	return a.sent, err
}

// End is [Loop.End].
func (b *Broker) End(ctx context.Context, c *Caller, r *transactions.EndRequest) error {
	own := *r
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.End(c, &own, to) })
	return err
}

// Pull is [Loop.Pull].
func (b *Broker) Pull(ctx context.Context, c *Caller, r *pulling.Request) (pulling.Result, []message.Record, error) {
	own := *r
	a, err := b.poll(ctx, c, r.Suspend, func(l *Loop, to Reply) { l.Pull(c, &own, to) })
	return a.pulled, a.records, err
}

// Commit is [Loop.Commit].
func (b *Broker) Commit(ctx context.Context, c *Caller, r *pulling.CommitRequest) (pulling.Committed, error) {
	own := *r
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Commit(c, &own, to) })
	return a.outcome, err
}

// Offset is [Loop.Offset].
func (b *Broker) Offset(ctx context.Context, c *Caller, r *OffsetRequest) (message.QueueOffset, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Offset(c, r, to) })
	return a.offset, err
}

// Bound is [Loop.Bound].
func (b *Broker) Bound(ctx context.Context, c *Caller, topic string, queue int32, end bool) (message.QueueOffset, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Bound(c, []byte(topic), queue, end, to) })
	return a.offset, err
}

// Received is what Receive gives.
type Received struct {
	Messages []Delivery
	Rest     int64 // messages that are left for the group in the queues that were looked at
	More     bool  // it makes sense to ask again at once
	Full     bool  // the group has as many messages of a queue as it may (max-popped)
	Crowded  bool  // the request could not wait, because too many do (max-waiters)
}

// Delivery is a message that a group has for a while.
type Delivery struct {
	Record   message.Record // with the topic that was asked for, also when it comes again
	Receipt  popping.Receipt
	Attempts int32 // how often the group has got it before
}

// Receive is [Loop.Receive]. If ctx ends, the messages that the request has taken come again at once.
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
			b.releaseCancelled(ctx, &a.received)
		}
		return Received{}, context.Cause(ctx)
	}
	return a.received, err
}

// Ack is [Loop.AckAll].
func (b *Broker) Ack(ctx context.Context, c *Caller, receipts ...popping.Receipt) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.AckAll(c, slices.Values(receipts), to) })
	return err
}

// ChangeInvisible is [Loop.ChangeInvisible]. It returns the new receipt.
func (b *Broker) ChangeInvisible(ctx context.Context, c *Caller, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.ChangeInvisible(c, &r, d.Milliseconds(), to) })
	if err != nil {
		return popping.Receipt{}, err
	}
	r.Time, r.Invisible = a.popped, a.invisible
	return r, nil
}

// Heartbeat is [Loop.Heartbeat] with its rest.
func (b *Broker) Heartbeat(ctx context.Context, c *Caller, h *clients.Heartbeat) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.complete(to, l.Heartbeat(c, h, to.Conn)) })
	return err
}

// Unregister is [Loop.Unregister].
func (b *Broker) Unregister(ctx context.Context, c *Caller, clientID, producer, consumer string) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { b.finish(to, l.Unregister(c, clientID, producer, consumer, to.Conn)) })
	return err
}

// Lock is [Loop.Lock] with its rest.
func (b *Broker) Lock(ctx context.Context, c *Caller, group, clientID string, queues []clients.QueueID) (held []clients.QueueID, err error) {
	_, err = b.call(ctx, func(l *Loop, to Reply) {
		var rest Rest
		held, rest = l.Lock(c, group, clientID, queues)
		l.complete(to, rest)
	})
	if err != nil {
		return nil, err
	}
	return held, nil
}

// Unlock is [Loop.Unlock].
func (b *Broker) Unlock(ctx context.Context, c *Caller, group, clientID string, queues []clients.QueueID) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { b.finish(to, l.Unlock(c, group, clientID, queues)) })
	return err
}

// Partners is [Loop.Partners].
func (b *Broker) Partners(ctx context.Context, c *Caller, group string) (ids []string, err error) {
	_, err = b.call(ctx, func(l *Loop, to Reply) {
		var refused error
		ids, refused = l.Partners(c, group)
		b.finish(to, refused)
	})
	return ids, err
}

// Recall is [Loop.Recall]. It returns the message's unique key.
func (b *Broker) Recall(ctx context.Context, c *Caller, r *timers.RecallRequest) (string, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.Recall(c, *r, to) })
	return a.key, err
}

// SendBack is [Loop.SendBack].
func (b *Broker) SendBack(ctx context.Context, c *Caller, r *retries.Request) error {
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.SendBack(c, *r, to) })
	return err
}
