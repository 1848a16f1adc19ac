package access

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// maxServices is the limit for one owner, so that no owner can use up maxUsers.
const maxServices = 200

// NewService describes a service account to create, with its first key.
type NewService struct {
	Name   string `json:"name" doc:"Also its access key."`
	Owner  string `json:"owner,omitempty" doc:"Default: none for a caller who manages all services, otherwise the caller."`
	Email  string `json:"email,omitempty"`
	Secret string `json:"secret,omitempty" doc:"Of the first key. Generated if it is absent."`
	Rules  []Rule `json:"rules,omitempty" doc:"Only for a caller who manages all services."`
}

// AddService adds a service with one key and its rules, atomically.
func (s *Service) AddService(ctx context.Context, c *broker.Caller, n NewService) (created CreatedKey, err error) {
	err = s.addService(ctx, c, n, func(a *account) (err error) {
		created, err = s.addKey(a, n.Secret)
		return err
	})
	return created, err
}

// addService adds a service. complete, if it is not nil, changes the new account before it is stored.
func (s *Service) addService(ctx context.Context, c *broker.Caller, n NewService, complete func(*account) error) error {
	u := User{Name: canonical(n.Name), Role: admission.Service, Owner: canonical(n.Owner), Email: strings.TrimSpace(n.Email), Created: s.records.Now()}
	err := s.broker.Admit(c, admission.ManageServices, admission.User.Named(u.Name))
	if err != nil && len(n.Rules) == 0 && (u.Owner == "" || u.Owner == c.User) {
		u.Owner = c.User
		err = s.admitKeys(c, u)
	}
	if err != nil {
		return err
	}
	if err := u.check(); err != nil {
		return err
	}
	return s.upsert(ctx, c, u.Name, func(a *account) (*audit.Change, error) {
		if err := s.checkCanAddUser(a, false); err != nil {
			return nil, err
		}
		*a = account{User: u}
		_, _, err := s.putRules(a, n.Rules)
		if err == nil && complete != nil {
			err = complete(a)
		}
		return &audit.Change{Action: "create", After: a.summary()}, err
	})
}

// checkOwnership keeps the owner of every service an existing person. Otherwise a later user of the same name would inherit the services.
func (s *Service) checkOwnership(before, after *User) error {
	if before.Name != "" && !before.IsService() && (after.Name == "" || after.IsService()) {
		if owned := s.servicesOf(before.Name); len(owned) > 0 {
			return refusal.New(refusal.Conflict, "%s owns the services %.500s: remove them, or hand them over with `metaq access user update SERVICE --owner USER`",
				before.Name, strings.Join(owned, ", "))
		}
	}
	if after.Owner == "" || after.Owner == before.Owner {
		return nil
	}
	if owner, ok := s.Lookup(after.Owner); !ok || owner.IsService() || owner.Name == after.Name {
		return invalid("the owner of a service is a person with an account, and %.100q is not: see `metaq access user list`", after.Owner)
	}
	if len(s.servicesOf(after.Owner)) >= maxServices {
		return refusal.New(refusal.Conflict, "%s owns %d services, which is the limit: remove one first", after.Owner, maxServices)
	}
	return nil
}

func (s *Service) servicesOf(owner string) (names []string) {
	for r := range principals.Ascend(s.records, "") {
		if r.Value.Owner == owner {
			names = append(names, r.Key)
		}
	}
	return names
}

// updateAdmitted is like update, but authorizes the caller with admit: once before waiting for other changes, and again for the account
// that is changed.
func (s *Service) updateAdmitted(ctx context.Context, c *broker.Caller, name string, admit func(*broker.Caller, User) error, f func(*account) (*audit.Change, error)) error {
	u, ok := s.Lookup(name)
	if !ok {
		u = User{Name: canonical(name), Role: admission.Service} // so that whoever manages all services learns that it is missing
	}
	if err := admit(c, u); err != nil {
		return err
	}
	return s.update(ctx, c, name, func(a *account) (*audit.Change, error) {
		if err := admit(c, a.User); err != nil {
			return nil, err
		}
		return f(a)
	})
}

// MayRemove reports whether a caller may remove a user, who must be neither the last administrator nor the owner of a service.
func (s *Service) MayRemove(c *broker.Caller, u User) bool {
	last := u.IsAdministrator() && !u.Disabled && !s.hasOtherAdministrator(u.Name)
	return s.admitRemoval(c, u) == nil && !last && s.checkOwnership(&u, &User{}) == nil
}

// admitRemoval lets whoever manages the keys of a service remove it. Only administrators remove people.
func (s *Service) admitRemoval(c *broker.Caller, u User) error {
	if u.IsService() {
		return s.admitKeys(c, u)
	}
	return s.broker.Admit(c, admission.ManageUsers, admission.User.Named(u.Name))
}

func errServicePassword(name string) error {
	return invalid("%.100s is a service, which has keys and no password: see `metaq access key create --help`", name)
}

// summary is a user in an audit event, with the IDs of the keys and the rules.
type summary struct {
	User
	Keys  []string `json:"keys,omitempty"`
	Rules []Rule   `json:"rules,omitempty"`
}

func (a *account) summary() summary {
	out := summary{User: a.audited(), Rules: slices.Clone(a.rules)}
	for _, k := range a.keys {
		out.Keys = append(out.Keys, k.ID)
	}
	return out
}
