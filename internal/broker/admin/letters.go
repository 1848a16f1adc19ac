package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
)

// Letters reads and changes the states of dead letters.
func (a *Admin) Letters() *letters.Ledger { return a.f.Letters }

// ResendStep takes a step of a resend, which the caller has audited.
func (a *Admin) ResendStep(ctx context.Context, group string, step retries.Step) (letters.Progress, error) {
	return a.f.Retries.ResendStep(ctx, group, step)
}

// Dismiss dismisses those of some dead letters that are new, and counts them. The caller audits it.
func (a *Admin) Dismiss(ctx context.Context, group string, list []letters.Letter) (int64, error) {
	n, err := a.f.Letters.Dismiss(ctx, group, list)
	a.f.Meters.Stats.Dismissed.Add(n)
	return n, err
}

// AdmitResend requires an administrator for the refused messages of spools, because they enter any topic past its rules.
func (a *Admin) AdmitResend(group string) error {
	if group != letters.SpoolGroup {
		return nil
	}
	return a.f.Store.Admit(&a.caller.Identity, admission.RecoverShard, admission.Shard.Any())
}
