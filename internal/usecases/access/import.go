package access

import (
	"context"
	"reflect"
	"slices"

	"github.com/metaqio/metaq/internal/base/weaksecret"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// ImportedAccount is an account of another broker.
type ImportedAccount struct {
	Name          string `json:"name"`
	Secret        string `json:"secret" minLength:"1"`
	Administrator bool   `json:"administrator,omitempty" doc:"Otherwise it becomes a service."`
	Rules         []Rule `json:"rules,omitempty"`
	DryRun        bool   `json:"dry_run,omitempty"`
}

// ImportResult says what an import has done, or would do.
type ImportResult struct {
	Outcome string `json:"outcome" enum:"created,updated,unchanged"`
	Other   []Rule `json:"other,omitempty" doc:"Rules that the user has besides the imported ones. They stay."`
	Warning string `json:"warning,omitempty" doc:"If the secret is very short."`
}

// Import creates a user with a key and rules, atomically. It can be repeated: a user who has a key with this secret gets the role and the rules again.
// Any other user of that name is refused, because that may be somebody else, or the key may have been revoked.
func (s *Service) Import(ctx context.Context, c *broker.Caller, in ImportedAccount) (result ImportResult, err error) {
	if err := s.broker.Admit(c, admission.ManageUsers, admission.User.Named(in.Name)); err != nil {
		return result, err
	}
	if in.DryRun {
		_, result, err = s.applyImport(s.copyOf(in.Name), in)
		return result, err
	}
	err = s.upsert(ctx, c, in.Name, func(a *account) (event *audit.Change, err error) {
		event, result, err = s.applyImport(a, in)
		return event, err
	})
	return result, err
}

// applyImport changes a copy of an account, and returns the audit event; nil if nothing has changed.
func (s *Service) applyImport(a *account, in ImportedAccount) (event *audit.Change, result ImportResult, err error) {
	event, result.Outcome = &audit.Change{Action: "update", Before: a.summary()}, "updated"
	switch {
	case !s.Enabled():
		return nil, result, errNoUsers
	case a.Name == "":
		event, err = s.applyAccountChange(a, AccountChange{Name: in.Name, Create: true, Secret: in.Secret})
		result.Outcome = "created"
	case a.keyWith(in.Secret) < 0:
		err = refusal.New(refusal.Conflict, "the user %s exists, and has no key with this secret: if it is the same account, add the secret with "+
			"`metaq access key create %[1]s --secret-stdin`, and import again", a.Name)
	}
	if err != nil {
		return nil, result, err
	}
	a.setAdministrator(in.Administrator)
	if _, _, err = s.putRules(a, in.Rules); err != nil {
		return nil, result, err
	}
	result.Warning = weaksecret.OfKey(in.Secret)
	var imported account
	_, _, _ = imported.mergeRules(in.Rules) // they were valid above
	for _, r := range a.rules {
		if _, found := slices.BinarySearchFunc(imported.rules, r, compareRules); !found {
			result.Other = append(result.Other, r)
		}
	}
	if event.After = a.summary(); reflect.DeepEqual(event.Before, event.After) {
		event, result.Outcome = nil, "unchanged"
	}
	return event, result, nil
}
