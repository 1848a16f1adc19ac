package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client/internal/origin"
	"github.com/metaqio/metaq/client/internal/pop"
	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Receiver is a member of a consumer group that leases individual messages on request. A received message is hidden from the rest of the
// group for a limited time ([Invisible]). Unless it is acknowledged in that time, it is redelivered, also after a crash. Queues have no
// owner, so there may be more receivers than queues, and a slow message does not block others.
//
//	for {
//		ds, err := r.Receive(ctx, 10)
//		…
//		err = r.Ack(ctx, ds...)
//	}
//
// RocketMQ calls this pop consumption. MetaQ and Apache RocketMQ 5 support it. A group should not mix receivers with a [Consumer] or
// [Puller]. A Receiver is safe for concurrent use.
type Receiver struct {
	m   *groupMember
	pop *pop.Receiver
}

// Receiver creates a receiver and joins the group. It needs [Subscribe] or [SubscribeSQL]. A group that has never received messages starts
// at the oldest message if [FromFirst] is set, or if the server considers the topic new because its first message is still near the end of
// the log. Otherwise the group starts at the newest message.
func (c *Client) Receiver(group string, opts ...ConsumerOption) (*Receiver, error) {
	m, err := c.newMember(group, protocol.ConsumePop, opts)
	if err != nil {
		return nil, err
	}
	r := &Receiver{m: m, pop: pop.New(m.ctx, m.remote, pop.Options{
		Subscriptions: m.subs, Ordered: m.o.ordered, FromFirst: m.o.start.at == origin.First, Invisible: m.o.invisible, Renew: m.o.renew, Buffer: m.o.buffer,
		Found: m.markReady, Ended: m.stats.countResult, ErrBusy: ErrBusy, ErrExpired: ErrExpired,
	})}
	m.owner, m.discover = r, r.pop.Find
	if err := m.joinGroup(); err != nil {
		return nil, err
	}
	m.running.Go(r.pop.Run)
	return r, nil
}

// Receive waits for at least one message and returns at most n, and never more than 32. Temporary failures are retried until ctx ends, and
// are then included in the error. A permanent failure, such as an invalid filter condition, is returned at once. Receive also waits while
// the number of messages that are neither acknowledged nor postponed is at the [Buffer] limit.
func (r *Receiver) Receive(ctx context.Context, n int) ([]*Delivery, error) {
	if n <= 0 {
		return nil, invalidErrorf("Receive: %d messages are not more than 0", n)
	}
	if err := r.m.awaitReady(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.m.ctx, cancel)()
	for {
		leases, err := r.pop.Receive(ctx, n)
		if err != nil {
			return nil, err
		}
		if got, err := r.toDeliveries(ctx, leases); len(got) > 0 || err != nil {
			return r.trackDeliveries(ctx, got), err
		}
	}
}

// toDeliveries converts leased messages to deliveries with their original bodies. A message whose body is temporarily unreadable is omitted
// and redelivered later, as after a handler's failure; its error is returned if no other message is left. A message whose body is
// permanently lost is omitted too, and is redelivered until it has used up its attempts.
func (r *Receiver) toDeliveries(ctx context.Context, leases []*pop.Lease) ([]*Delivery, error) {
	ds, readable := make([]Delivery, len(leases)), make([]*Delivery, 0, len(leases))
	var problem error
	for i, l := range leases {
		d := &ds[i]
		d.fillFromRecord(&l.Record)
		d.Topic, d.Broker, d.Attempt, d.lease = r.m.c.o.ns.Unwrap(l.Topic()), l.Broker(), l.Attempt, l
		err := d.restoreBody(ctx, r.m.c)
		switch {
		case err == nil:
			readable = append(readable, d)
		case errors.Is(err, ErrNoBody):
			r.m.stats.failed.Add(1)
			r.m.c.o.log.Error("a message is left out", "message", d.ID(), "queue", d.Queue, "offset", d.Offset, "error", err)
		default:
			problem = fmt.Errorf("message %s at %v, offset %d: %w", d.ID(), d.Queue, d.Offset, err)
			r.pop.GiveBack(l, retry.Levels[min(d.Attempt+1, len(retry.Levels)-1)])
		}
	}
	if len(readable) > 0 {
		return readable, nil
	}
	return nil, problem
}

// trackDeliveries counts the messages that Receive is about to return, notifies the observers, and starts tracking the leases. It returns
// the same messages.
func (r *Receiver) trackDeliveries(ctx context.Context, got []*Delivery) []*Delivery {
	r.m.stats.received.Add(int64(len(got)))
	for _, d := range got {
		_, d.lease.Done = r.m.notifyObserversOfDelivery(ctx, d)
	}
	r.pop.Track(leasesOf(got))
	return got
}

// leasesOf returns the lease of each message. The function is inlined, so a result of up to pop.MaxMessages leases needs no heap
// allocation.
func leasesOf(ds []*Delivery) []*pop.Lease {
	leases := make([]*pop.Lease, 0, pop.MaxMessages)
	for _, d := range ds {
		leases = append(leases, d.lease)
	}
	return leases
}

// Ack acknowledges messages, so that they are not redelivered, and waits for the server's confirmation. It is safe to repeat. Errors:
// [ErrExpired] if the invisibility time of some messages had passed; the others are still acknowledged.
func (r *Receiver) Ack(ctx context.Context, ds ...*Delivery) error {
	if err := r.checkOpenAndOwnsDeliveries(ds); err != nil {
		return err
	}
	return r.pop.Ack(ctx, leasesOf(ds))
}

// Later postpones a message: it is redelivered as a new attempt after d, or at once if d is 0. Until then it can still be acknowledged.
// Errors: [ErrExpired].
func (r *Receiver) Later(ctx context.Context, m *Delivery, d time.Duration) error {
	err := r.changeInvisibility(ctx, m, d, failure.Report{})
	if err == nil {
		r.pop.End(m.lease, Later(d))
	}
	return err
}

// Fail rejects a message, as a [Handler] does by returning cause. The message is redelivered after the usual retry delay, unless cause
// comes from [RetryAfter], [Later] or [DeadLetter]. The text of cause is attached to the retry and to the dead letter. Errors:
// [ErrExpired].
func (r *Receiver) Fail(ctx context.Context, m *Delivery, cause error) error {
	if m == nil || cause == nil {
		return invalidErrorf("Fail needs a message and an error")
	}
	report, level := failureReportOf(cause), int(delayLevelOf(cause))
	if level < 0 {
		report.After = failure.GiveUp
	}
	if level <= 0 {
		level = m.Attempt + 2 // the delay level that a server chooses when a Consumer's handler fails this attempt
	}
	pause := retry.Levels[min(level, len(retry.Levels))-1]
	if report.After > 0 {
		pause = time.Duration(report.After) * time.Millisecond
	}
	err := r.changeInvisibility(ctx, m, pause, report)
	if err == nil {
		r.pop.End(m.lease, cause)
	}
	return err
}

// Extend sets the remaining invisibility time of a message to d. [Renew] does this automatically. Errors: [ErrExpired].
func (r *Receiver) Extend(ctx context.Context, m *Delivery, d time.Duration) error {
	return r.changeInvisibility(ctx, m, d, failure.Report{})
}

// changeInvisibility makes a message invisible for d from now. report tells the server why the attempt has failed, and may be empty.
func (r *Receiver) changeInvisibility(ctx context.Context, m *Delivery, d time.Duration, report failure.Report) error {
	if d < 0 {
		return invalidErrorf("%v is less than 0", d)
	}
	if err := r.checkOpenAndOwnsDeliveries([]*Delivery{m}); err != nil {
		return err
	}
	if err := r.pop.Hide(ctx, m.lease, d, report); err != nil {
		return fmt.Errorf("change the time of message %s: %w", m.ID(), err)
	}
	return nil
}

// checkOpenAndOwnsDeliveries returns an error if the receiver is closed, or if one of the messages did not come from this receiver.
func (r *Receiver) checkOpenAndOwnsDeliveries(ds []*Delivery) error {
	if r.m.ctx.Err() != nil {
		return fmt.Errorf("receiver: %w", ErrClosed)
	}
	for i, d := range ds {
		if d == nil || !r.pop.Owns(d.lease) {
			return invalidErrorf("message %d did not come from this Receiver", i)
		}
	}
	return nil
}

// Close leaves the group and interrupts calls of Receive. Unacknowledged messages are redelivered when their invisibility time ends.
func (r *Receiver) Close() error {
	err := r.m.close()
	r.pop.Abandon(fmt.Errorf("receiver: %w", ErrClosed))
	return err
}
