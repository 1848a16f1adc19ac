package access

import (
	"context"
	"errors"
	"reflect"

	"github.com/metaqio/metaq/internal/base/weaksecret"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// AccountChange creates or changes a user as RocketMQ sees one: with a single secret, and either an administrator (Super) or not (Normal).
type AccountChange struct {
	Name   string
	Create bool // the user must not exist yet; otherwise it must exist
	// Administrator is nil to keep the role. Unless it is true, a new user or a former administrator becomes a service; other people keep
	// their role.
	Administrator *bool
	Disabled      *bool  // nil keeps the state
	Secret        string // replaces all keys; empty keeps them, and is refused with Create
}

var errFirstUser = refusal.New(refusal.Conflict, "this server has no users yet, and the first must be an enabled administrator (userType Super): "+
	"create that one first, or run `metaq access init`")

// PutAccount applies an account change atomically. A new user has no password. The server's first user must be an administrator. The error
// has the reason Conflict if a user to be created exists, and NotFound if a user to be changed does not.
func (s *Service) PutAccount(ctx context.Context, c *broker.Caller, change AccountChange) error {
	on := admission.User.Named(change.Name)
	if err := s.broker.Admit(c, admission.ManageServices, on); err != nil {
		return err
	}
	err := s.upsert(ctx, c, change.Name, func(a *account) (*audit.Change, error) {
		if a.Name != "" && !a.IsService() || change.Administrator != nil && *change.Administrator {
			if err := s.broker.Admit(c, admission.ManageUsers, on); err != nil {
				return nil, err
			}
		}
		return s.applyAccountChange(a, change)
	})
	if warning := weaksecret.OfKey(change.Secret); err == nil && warning != "" { // mqadmin shows nothing of a successful answer
		s.opts.Log.Warn("a key has a very short secret", "user", canonical(change.Name), "warning", warning)
	}
	return err
}

// InitWithKey makes the first administrator, with a key and without a password. It does nothing if there are users. It is for the server itself, and
// checks no role.
func (s *Service) InitWithKey(ctx context.Context, name, secret string) (created bool, err error) {
	err = s.upsert(ctx, broker.ServerCaller(), name, func(a *account) (*audit.Change, error) {
		if s.Enabled() {
			return nil, errHasUsers
		}
		return s.applyAccountChange(a, AccountChange{Name: name, Create: true, Administrator: new(true), Secret: secret})
	})
	if errors.Is(err, errHasUsers) {
		return false, nil
	}
	return err == nil, err
}

// applyAccountChange changes a copy of an account, and returns the audit event; nil if nothing has changed.
func (s *Service) applyAccountChange(a *account, change AccountChange) (*audit.Change, error) {
	event, first := &audit.Change{Action: "update", Before: a.summary()}, !s.Enabled()
	switch {
	case change.Create && change.Secret == "":
		return nil, invalid("a new user needs a secret, with which its clients sign")
	case change.Create:
		if err := s.checkCanAddUser(a, first); err != nil {
			return nil, err
		}
		event, *a = &audit.Change{Action: "create"}, account{User: User{Name: canonical(change.Name), Created: s.records.Now()}}
		a.setAdministrator(false)
	case a.Name == "":
		return nil, errNoSuchUser(change.Name)
	}
	if change.Administrator != nil {
		a.setAdministrator(*change.Administrator)
	}
	if change.Disabled != nil {
		a.Disabled = *change.Disabled
	}
	if a.Disabled {
		a.Sessions = nil
	}
	if err := a.check(); err != nil {
		return nil, err
	}
	if first && !a.administers() {
		return nil, errFirstUser
	}
	if err := s.replaceKeys(a, change.Secret); err != nil {
		return nil, err
	}
	if event.After = a.summary(); reflect.DeepEqual(event.Before, event.After) {
		return nil, nil
	}
	return event, nil
}

// replaceKeys leaves an account only the key with a secret, and adds that key if it is missing. An empty secret changes nothing.
func (s *Service) replaceKeys(a *account, secret string) error {
	if secret == "" {
		return nil
	}
	if i := a.keyWith(secret); i >= 0 {
		a.keys = a.keys[i : i+1]
		return nil
	}
	a.keys = nil
	_, err := s.addKey(a, secret)
	return err
}
