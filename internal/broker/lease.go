package broker

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The methods in this file block. Each of their receipts names one message.

// DeadLetter moves a leased message to its group's dead letters; see [popping.Service.DeadLetter].
func (b *Broker) DeadLetter(ctx context.Context, c *Caller, r popping.Receipt) error {
	if err := b.admitReceipts(c, r); err != nil {
		return err
	}
	if r.Lite != "" {
		return b.lite.DeadLetter(ctx, &r)
	}
	return b.popping.DeadLetter(ctx, r)
}

// Release makes leased messages available again at once; see [popping.Service.Release].
func (b *Broker) Release(ctx context.Context, c *Caller, receipts ...popping.Receipt) error {
	if err := b.admitReceipts(c, receipts...); err != nil {
		return err
	}
	return b.release(ctx, receipts)
}

// Requeue is Release, but the deliveries count as attempts; see [popping.Service.Requeue].
func (b *Broker) Requeue(ctx context.Context, c *Caller, receipts ...popping.Receipt) error {
	if err := b.admitReceipts(c, receipts...); err != nil {
		return err
	}
	return b.popping.Requeue(ctx, receipts)
}

// Renew extends the leases of messages; see [popping.Service.Renew].
func (b *Broker) Renew(ctx context.Context, c *Caller, receipts []popping.Receipt, d time.Duration) ([]bool, error) {
	if err := b.admitReceipts(c, receipts...); err != nil {
		return nil, err
	}
	return b.popping.Renew(ctx, receipts, d.Milliseconds())
}

// Reread reads the records of leased messages again; see [popping.Service.Reread].
func (b *Broker) Reread(c *Caller, receipts []popping.Receipt) ([]*message.Record, error) {
	if err := b.admitReceipts(c, receipts...); err != nil {
		return nil, err
	}
	return b.popping.Reread(receipts)
}

// Postpone is like ChangeInvisible, but the next delivery does not count as an attempt.
func (b *Broker) Postpone(ctx context.Context, c *Caller, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	if err := b.admitReceipts(c, r); err != nil {
		return popping.Receipt{}, err
	}
	if err := b.store.Allow(entry.KindPostponePop); err != nil {
		return popping.Receipt{}, err
	}
	a, err := b.call(ctx, func(l *Loop, to Reply) {
		a, err := l.pass.pop.Postpone(&r, d.Milliseconds())
		l.awaitChange(to, a, err)
	})
	if err != nil {
		return popping.Receipt{}, err
	}
	r.Time, r.Invisible = a.popped, a.invisible
	return r, nil
}

func (b *Broker) admitReceipts(c *Caller, receipts ...popping.Receipt) error {
	for i := range receipts {
		if err := b.Admit(c, admission.Consume, admission.Consumption(receipts[i].Group, receipts[i].Topic)); err != nil {
			return err
		}
	}
	return nil
}

// Receipts lists the receipts of the messages.
func (r *Received) Receipts() []popping.Receipt {
	list := make([]popping.Receipt, len(r.Messages))
	for i := range r.Messages {
		list[i] = r.Messages[i].Receipt
	}
	return list
}

// ErrCallerLost is in the cause with which a request's context ends when the connection to the caller's node breaks.
var ErrCallerLost = errors.New("the connection to the calling node has ended")

// releaseCancelled gives back what a cancelled receive has taken. If that fails, the messages come again after their invisible time.
// A work queue's consumer whose request was lost goes on with later messages, so these must not come as first deliveries.
func (b *Broker) releaseCancelled(ctx context.Context, r *popping.Request, got *Received) {
	giveBack := b.release
	if r.WorkQueue && errors.Is(context.Cause(ctx), ErrCallerLost) {
		giveBack = b.popping.Requeue
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), taskTime)
	defer cancel()
	_ = giveBack(ctx, got.Receipts())
}

// LastSettled returns the index of the last receipt whose lease cannot be renewed, or -1; see [popping.Service.LastSettled].
func (b *Broker) LastSettled(receipts []popping.Receipt) int { return b.popping.LastSettled(receipts) }

// TopicsOf lists the topics that a member of the caller's group subscribes.
func (b *Broker) TopicsOf(c *Caller, group, clientID string) ([]string, error) {
	if err := b.Admit(c, admission.Consume, admission.Group.Named(group)); err != nil {
		return nil, err
	}
	return b.Clients.TopicsOf(group, clientID), nil
}
