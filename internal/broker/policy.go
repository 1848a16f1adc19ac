package broker

import (
	"context"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/broker/timers"
	"github.com/metaqio/metaq/internal/broker/transactions"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// AdmitAdministrator refuses a caller that may not administer by a protocol without a login.
func (l *Loop) AdmitAdministrator(c *Caller) error {
	return l.pass.tx.Policy.AdmitAdministrator(c.Addr.Addr(), l.pass.tx.Config.AdminNetworks)
}

// AdmitAdministrator is [Loop.AdmitAdministrator] outside a pass.
func (b *Broker) AdmitAdministrator(c *Caller) error {
	return b.store.Policy().AdmitAdministrator(c.Addr.Addr(), b.Config().AdminNetworks)
}

// Secured says whether there are users. It may be called in a pass.
func (b *Broker) Secured() bool { return b.store.Secured() }

// byHand says whether a request that producers make too is an operator's, and so is audited.
func (l *Loop) byHand(c *Caller) bool {
	return c.Role != "" || l.pass.tx.Policy.Audited() && c.IsTool() && l.AdmitAdministrator(c) == nil
}

// endByHand ends a transaction in the place of its producer.
func (l *Loop) endByHand(c *Caller, r transactions.EndRequest, to Reply) {
	l.complete(to, func(ctx context.Context) error {
		change := audit.Change{Action: "commit", Kind: "transaction", Name: strconv.FormatInt(int64(r.Half), 10), Before: map[string]string{"group": r.Group}}
		if r.Decision == entry.Rollback {
			change.Action = "roll back"
		}
		return l.b.Audit.Do(ctx, c, &change, func(ctx context.Context) error { return l.b.transactions.End(ctx, &r) })
	})
}

// recall recalls a timed message, and audits that unless a producer does it.
func (b *Broker) recall(ctx context.Context, c *Caller, r *timers.RecallRequest, byHand bool) (unique string, err error) {
	if !byHand {
		return b.delays.Recall(ctx, r, c.Actor())
	}
	change := audit.Change{Action: "recall", Kind: "timer", Before: map[string]string{"topic": r.Topic}}
	err = b.Audit.Do(ctx, c, &change, func(ctx context.Context) (err error) {
		change.Name, err = b.delays.Recall(ctx, r, c.Actor())
		return err
	})
	return change.Name, err
}
