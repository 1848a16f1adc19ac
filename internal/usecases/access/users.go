package access

import (
	"context"
	"errors"
	"net/mail"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	maxUsers        = 10_000
	maxName         = 64
	namePunctuation = "._@-" // characters that a name may contain after its first character
	maxEmail        = 254
)

// User is a person, or a program, with a role.
type User struct {
	Name     string      `json:"name"`
	Role     broker.Role `json:"role" enum:"service,viewer,developer,operator,administrator"`
	Email    string      `json:"email,omitempty" doc:"For alarms about what the user owns."`
	Disabled bool        `json:"disabled,omitempty"`
	Created  time.Time   `json:"created"`
	Owner    string      `json:"owner,omitempty" doc:"Of a service: the person who manages its keys, and whose approved applications count for it."`
	SignOn   bool        `json:"sign_on,omitempty" doc:"Signs in through the OpenID provider, which sets the role at each sign-in."`

	Limit limitconfig.Rate `json:"limit,omitzero" doc:"For the user's sends, and separately for the user's reads."`
}

// Former returns the name under which a removed user stays the owner of something. No user can have it.
func Former(name string) string { return name + " (removed)" }

// IsService reports whether the user is a program, which has keys and no password.
func (u User) IsService() bool { return u.Role == admission.Service }

// NewUser describes a user to create.
type NewUser struct {
	Name     string      `json:"name"`
	Role     broker.Role `json:"role" enum:"service,viewer,developer,operator,administrator"`
	Email    string      `json:"email,omitempty"`
	Password string      `json:"password,omitempty" doc:"Generated if it is absent. A service has none."`
	Owner    string      `json:"owner,omitempty" doc:"Of a service. Default: none for a caller who manages all services, otherwise the caller."`
}

// UserChange is a partial update of a user. Nil fields stay unchanged.
type UserChange struct {
	Role     *broker.Role `json:"role,omitempty" enum:"service,viewer,developer,operator,administrator"`
	Email    *string      `json:"email,omitempty"`
	Disabled *bool        `json:"disabled,omitempty" doc:"Ends the user's sessions and suspends the tokens and keys."`
	Owner    *string      `json:"owner,omitempty" doc:"Of a service; empty for none."`
}

// CheckName returns an error if a lower-case name is not a valid user name.
func CheckName(name string) error {
	if name == "" || len(name) > maxName || strings.Contains(namePunctuation, name[:1]) || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789"+namePunctuation) != "" {
		return invalid("%.100q is no name for a user: that has 1 to %d ASCII letters, digits and, behind the first, any of %s", name, maxName, namePunctuation)
	}
	return nil
}

func (u *User) check() error {
	if err := CheckName(u.Name); err != nil {
		return err
	}
	if a, err := mail.ParseAddress(u.Email); u.Email != "" && (err != nil || a.Address != u.Email || len(u.Email) > maxEmail) {
		return invalid("%.100q is not an e-mail address like team-shop@example.com, of at most %d bytes", u.Email, maxEmail)
	}
	if u.IsService() {
		return nil
	}
	if u.Owner != "" {
		return invalid("only a service has an owner, and %s has the role %.100s", u.Name, u.Role)
	}
	return checkRole(u.Role)
}

// personRoles are the roles of people and the scopes of tokens.
var personRoles = []broker.Role{admission.Viewer, admission.Developer, admission.Operator, admission.Administrator}

func checkRole(r broker.Role) error {
	if !slices.Contains(personRoles, r) {
		return invalid("%.100q is not one of the roles %v", r, personRoles)
	}
	return nil
}

// Lookup returns a user by name. It is for internal use by the server, and checks no role.
func (s *Service) Lookup(name string) (User, bool) {
	r, ok := accounts.Get(s.records, canonical(name))
	return r.Value.User, ok
}

// Users lists all users by name. Only administrators see the e-mail addresses of other users.
func (s *Service) Users(c *broker.Caller) (list []User, err error) {
	if err := s.broker.Admit(c, admission.View, admission.User.Any()); err != nil {
		return nil, err
	}
	all := s.managesUsers(c)
	for r := range accounts.Ascend(s.records, "") {
		if r.Key != c.User && !all {
			r.Value.Email = ""
		}
		list = append(list, r.Value.User)
	}
	return list, nil
}

var errHasUsers = refusal.New(refusal.Conflict, "this server has users already: sign in, or see `metaq access recover --help` if no administrator can")

// Init makes the first administrator and returns the password.
func (s *Service) Init(ctx context.Context, c *broker.Caller, name string) (password string, err error) {
	if s.Enabled() {
		return "", errHasUsers
	}
	return s.add(ctx, c, NewUser{Name: name, Role: admission.Administrator}, true)
}

// AddUser adds a user, and returns the password if it was generated. A service is added without a key.
func (s *Service) AddUser(ctx context.Context, c *broker.Caller, n NewUser) (password string, err error) {
	if n.Role == admission.Service {
		if n.Password != "" {
			return "", errServicePassword(n.Name)
		}
		return "", s.addService(ctx, c, NewService{Name: n.Name, Owner: n.Owner, Email: n.Email}, nil)
	}
	return s.add(ctx, c, n, false)
}

func (s *Service) add(ctx context.Context, c *broker.Caller, n NewUser, first bool) (string, error) {
	if err := s.broker.Admit(c, admission.ManageUsers, admission.User.Named(n.Name)); err != nil {
		return "", err
	}
	u := User{Name: canonical(n.Name), Role: n.Role, Email: strings.TrimSpace(n.Email), Owner: n.Owner, Created: s.records.Now()}
	if err := u.check(); err != nil {
		return "", err
	}
	generated, hash, err := s.hasher.choose(ctx, n.Password)
	if err != nil {
		return "", err
	}
	return generated, s.upsert(ctx, c, u.Name, func(a *account) (*audit.Change, error) {
		if err := s.checkCanAddUser(a, first); err != nil {
			return nil, err
		}
		*a = account{User: u, Password: hash}
		return &audit.Change{Action: "create", After: u.audited()}, nil
	})
}

// Capacity returns the number of users with its limit.
func (s *Service) Capacity() sample.Capacity {
	return sample.Capacity{Name: "users", Used: int64(accounts.Len(s.records)), Limit: maxUsers}
}

// checkCanAddUser refuses a new user in place of an existing account or beyond the limit. first says whether it is to be the server's
// first user.
func (s *Service) checkCanAddUser(existing *account, first bool) error {
	switch users := accounts.Len(s.records); {
	case first && users > 0:
		return errHasUsers
	case !first && users == 0:
		return errNoUsers
	case existing.Name != "":
		return refusal.New(refusal.Conflict, "the user %s exists already", existing.Name)
	case users >= maxUsers:
		return refusal.New(refusal.Conflict, "there are %d users, which is the limit: remove one first", maxUsers)
	}
	return nil
}

// audited returns the user without the fields that readers of the audit trail may not see.
func (u User) audited() User {
	if at := strings.LastIndexByte(u.Email, '@'); at > 0 {
		u.Email = string([]rune(u.Email)[0]) + "…" + u.Email[at:]
	}
	return u
}

// UpdateUser changes a user, with effect on the next request. Users may change their own e-mail address.
func (s *Service) UpdateUser(ctx context.Context, c *broker.Caller, name string, change UserChange) (u User, err error) {
	err = s.admitAccount(c, name)
	if change.Role != nil || change.Disabled != nil || change.Owner != nil {
		err = s.broker.Admit(c, admission.ManageUsers, admission.User.Named(name))
	}
	if err != nil {
		return u, err
	}
	err = s.update(ctx, c, name, func(a *account) (*audit.Change, error) {
		before := a.User
		if change.Role != nil {
			a.setRole(*change.Role)
		}
		if change.Owner != nil {
			a.Owner = canonical(*change.Owner)
		}
		if change.Email != nil {
			a.Email = strings.TrimSpace(*change.Email)
		}
		if change.Disabled != nil {
			a.Disabled = *change.Disabled
		}
		if a.Disabled {
			a.Sessions = nil
		}
		if u = a.User; u == before {
			return nil, nil
		}
		return &audit.Change{Action: "update", Before: before.audited(), After: u.audited()}, u.check()
	})
	return u, err
}

// SetPassword sets a password, or generates and returns one, and ends the user's sessions. Users who change their own password must give
// the old one, except an administrator who so far has only a key.
func (s *Service) SetPassword(ctx context.Context, c *broker.Caller, name, old, password string) (generated string, err error) {
	if err := s.admitAccount(c, name); err != nil {
		return "", err
	}
	var verified string
	if stored, _ := accounts.Get(s.records, canonical(name)); c.User == stored.Key && (c.Key == "" || stored.Value.Password != "") {
		if verified, err = s.verify(ctx, c, c.User, old); errors.Is(err, errWrongPassword) {
			return "", invalid("the old password is wrong") // the caller stays signed in
		} else if err != nil {
			return "", err
		}
	}
	generated, hash, err := s.hasher.choose(ctx, password)
	if err != nil {
		return "", err
	}
	return generated, s.update(ctx, c, name, func(a *account) (*audit.Change, error) {
		switch {
		case a.SignOn:
			return nil, invalid("%s signs in through the OpenID provider and has no password", a.Name)
		case a.IsService():
			return nil, errServicePassword(a.Name)
		case verified != "" && verified != a.Password:
			return nil, errWrongPassword
		}
		a.Password, a.Sessions = hash, nil
		s.guesses.forget(a.Name)
		return &audit.Change{Action: "set password"}, nil
	})
}

// RemoveUser removes a user with all sessions, tokens, keys and rules. The last administrator stays, and so does the owner of a service.
func (s *Service) RemoveUser(ctx context.Context, c *broker.Caller, name string) error {
	return s.updateAdmitted(ctx, c, name, s.admitRemoval, func(a *account) (*audit.Change, error) {
		before := a.summary()
		*a = account{}
		return &audit.Change{Action: "delete", Before: before}, nil
	})
}

// IsAdministrator reports whether the user has that role.
func (u User) IsAdministrator() bool { return u.Role == admission.Administrator }

// setAdministrator grants or removes the administrator role. An account that loses the role, or is new and does not get it, becomes a
// service.
func (a *account) setAdministrator(yes bool) {
	if yes {
		a.setRole(admission.Administrator)
	} else if a.Role == "" || a.IsAdministrator() {
		a.setRole(admission.Service)
	}
}
