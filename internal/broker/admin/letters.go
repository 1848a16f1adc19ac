package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
)

// Letters returns the ledger that tracks the states of dead letters.
func (a *Admin) Letters() *letters.Ledger { return a.f.Letters }

// ResendStep runs one step of a resend of dead letters. The caller has already audited the resend.
func (a *Admin) ResendStep(ctx context.Context, group string, step retries.Step) (letters.Progress, error) {
	return a.f.Retries.ResendStep(ctx, group, step)
}

// Dismiss marks the listed dead letters that are still new as dismissed, and returns their number. The caller audits the change.
func (a *Admin) Dismiss(ctx context.Context, group string, list []letters.Letter) (int64, error) {
	n, err := a.f.Letters.MarkNew(ctx, group, list, letters.Dismissed)
	a.f.Meters.Stats.Dismissed.Add(n)
	return n, err
}

// AdmitResend requires an administrator for resending messages that were refused from a spool or a binding, because such messages
// bypass their topic's rules.
func (a *Admin) AdmitResend(group string) error {
	if !letters.ReturnsToTopics(group) {
		return nil
	}
	return a.f.Store.Admit(&a.caller.Identity, admission.RecoverShard, admission.Shard.Any())
}
