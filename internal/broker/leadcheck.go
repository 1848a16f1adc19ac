package broker

import (
	"context"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// A deposed leader lacks the messages of its successor. If it corrected an offset beyond its end, the consumer would skip messages: RocketMQ's
// clients drop those that they have fetched, and Kafka's may go on at the newest offset. So a leader first confirms that it still leads.

// leadChecks lets concurrent requests share the entry that confirms a leader.
type leadChecks struct {
	begun  atomic.Uint64
	lock   chan struct{} // held during a check
	passed uint64        // the number of the last successful check; guarded by lock
}

// leadCheck returns a function that succeeds if this replica has all entries that were committed before the call of leadCheck.
func (b *Broker) leadCheck() func(context.Context) error {
	checks := &b.replica.checks
	earlier := checks.begun.Load()
	return func(ctx context.Context) error {
		select {
		case checks.lock <- struct{}{}:
			defer func() { <-checks.lock }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if checks.passed > earlier {
			return nil
		}
		number := checks.begun.Add(1)
		err := b.store.ConfirmTerm(ctx)
		if err == nil {
			checks.passed = number
		}
		return err
	}
}

// ConfirmLead returns [refusal.ErrFollower] unless this node still leads. Call it before a change that a deposed leader might refuse or
// find unnecessary because of its stale state. A leader that cannot write passes, so that an administrator can free a full disk.
func (b *Broker) ConfirmLead(ctx context.Context) error {
	if !b.store.Replicated() {
		return nil
	}
	if err := b.leadCheck()(ctx); refusal.NotExecuted(err) || refusal.OutcomeUnknown(err) || ctx.Err() != nil {
		return refusal.ErrFollower
	}
	return nil
}
