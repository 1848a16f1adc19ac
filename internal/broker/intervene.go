package broker

import (
	"cmp"
	"context"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// EndAsOperator commits or rolls back a transaction on behalf of its producer. It is audited.
func (b *Broker) EndAsOperator(ctx context.Context, c *Caller, r *transactions.EndRequest) error {
	own := *r
	_, err := b.call(ctx, func(l *Loop, to Reply) { l.endTransaction(c, admission.Intervene, &own, to) })
	return err
}

// RecallAsOperator cancels a delayed message on behalf of its producer. It is audited.
func (b *Broker) RecallAsOperator(ctx context.Context, c *Caller, r *timers.RecallRequest) (string, error) {
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.recall(c, admission.Intervene, *r, to) })
	return a.key, err
}

// isAdminTool reports whether a request that producers make too has to be audited as an operator's. The classic protocol has one request code for both.
func (l *Loop) isAdminTool(c *Caller) bool {
	return c.Traits().ServesTools && l.Admission().Policy.Audited() && c.IsTool() &&
		admission.Permits(l.Admission(), &c.Identity, admission.Intervene, admission.Topic.Any())
}

// endAudited ends a transaction on behalf of its producer, and audits that.
func (l *Loop) endAudited(c *Caller, r transactions.EndRequest, to Reply) {
	l.complete(to, func(ctx context.Context) error {
		change := audit.Change{Action: "commit", Kind: "transaction", Name: strconv.FormatInt(int64(r.Half), 10), Before: map[string]string{"group": r.Group}}
		if r.Decision == entry.Rollback {
			change.Action = "roll back"
		}
		return l.b.Audit.Do(ctx, c, &change, func(ctx context.Context) error { return l.b.transactions.End(ctx, &r) })
	})
}

// recallTimer recalls a timed message, and audits that if asked to.
func (b *Broker) recallTimer(ctx context.Context, c *Caller, r *timers.RecallRequest, audited bool) (unique string, err error) {
	defer func() {
		if err != nil && refusal.Of(err).Reason == refusal.IllegalOperation { // a deposed leader lacks its successor's messages
			err = cmp.Or(b.ConfirmLead(ctx), err)
		}
	}()
	if !audited {
		return b.delays.Recall(ctx, r, c.Actor())
	}
	change := audit.Change{Action: "recall", Kind: "timer", Before: map[string]string{"topic": r.Topic}}
	err = b.Audit.Do(ctx, c, &change, func(ctx context.Context) (err error) {
		change.Name, err = b.delays.Recall(ctx, r, c.Actor())
		return err
	})
	return change.Name, err
}
