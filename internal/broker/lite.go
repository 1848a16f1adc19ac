package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// SyncLite changes a client's subscriptions to lite topics; see [lite.Service.Sync].
func (b *Broker) SyncLite(ctx context.Context, c *Caller, r *lite.Request) error {
	if !b.Leader().Here {
		return refusal.ErrFollower
	}
	return asRefusal(ctx, b.lite.Sync(ctx, c, r))
}

// ConsumesLite reports whether a group appears to receive the lite topics of a topic; see [lite.Service.Consumes].
func (b *Broker) ConsumesLite(c *Caller, group, topic string) (bool, error) {
	if err := b.Admit(c, admission.Consume, admission.Consumption(group, topic)); err != nil {
		return false, err
	}
	return b.lite.Consumes(group, topic), nil
}

// LiteQueues lists the light queues of the lite topics that the clients of a group subscribe, in order.
func (b *Broker) LiteQueues(group string) []string {
	_, queues := b.lite.Subscribed(group)
	return queues
}

// receiveLite is Receive for a subscriber of lite topics.
func (b *Broker) receiveLite(ctx context.Context, c *Caller, r *popping.Request) (Received, error) {
	if err := b.awaitCapacity(ctx, false); err != nil {
		return Received{}, err
	}
	if r.Only == popping.Take {
		b.Stats.Pops.Add(1)
	}
	r.Wait = min(r.Wait, maxWait)
	var result lite.Result
	var err error
	if r.Only != popping.Ask && b.store.Budget.Owes(r.Group) {
		err = b.popping.AwaitDiskPermit(ctx, r)
	}
	if err == nil {
		result, err = b.lite.Receive(ctx, c, r)
	}
	if errors.Is(err, diskbudget.ErrLimited) {
		result.More, err = true, nil
	}
	all := Received{More: result.More, Crowded: result.Crowded}
	for _, got := range result.Popped {
		one, failed := receivedOf(got)
		if errors.Is(failed, store.ErrCold) {
			if failed = b.popping.Load(context.WithoutCancel(ctx), got); failed == nil { // the receipts are needed for a release
				one, failed = receivedOf(got)
			}
		}
		if failed != nil { // these messages come again when their time is over
			err = failed
		}
		all.Messages, all.Rest = append(all.Messages, one.Messages...), all.Rest+one.Rest
	}
	for i := range all.Messages {
		d := &all.Messages[i]
		d.Record.QueueID, d.Record.QueueOffset = 0, d.Receipt.Base // as in a pull of the light queue
	}
	switch {
	case len(all.Messages) == 0:
		return all, asRefusal(ctx, err)
	case ctx.Err() != nil:
		b.releaseCancelled(ctx, r, &all)
		return Received{}, context.Cause(ctx)
	}
	return all, nil
}

// release is [popping.Service.Release] for receipts of which some may be of lite topics.
func (b *Broker) release(ctx context.Context, receipts []popping.Receipt) error {
	isLite := func(r popping.Receipt) bool { return r.Lite != "" }
	if !slices.ContainsFunc(receipts, isLite) {
		return b.popping.Release(ctx, receipts)
	}
	lite := slices.DeleteFunc(slices.Clone(receipts), func(r popping.Receipt) bool { return !isLite(r) })
	return cmp.Or(b.lite.Release(ctx, lite), b.popping.Release(ctx, slices.DeleteFunc(slices.Clone(receipts), isLite)))
}

// asRefusal returns an error as the blocking methods do.
func asRefusal(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return refusal.Of(err)
}
