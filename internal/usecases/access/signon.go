package access

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/broker/refusal"
)

// Person is somebody whom the OpenID provider has authenticated.
type Person struct {
	Subject     string // the issuer and its permanent ID of the person
	Name, Email string
	Role        broker.Role // by the person's groups; empty if none has a role
}

// SignOn begins a session for a person. It makes the account at the first sign-in, and sets its role and e-mail address at each.
func (s *Service) SignOn(ctx context.Context, c *broker.Caller, p Person) (Session, error) {
	if !s.Enabled() {
		return Session{}, errNoUsers
	}
	by := &broker.Caller{Identity: broker.Identity{Protocol: c.Protocol, Addr: c.Addr, User: canonical(p.Name)}}
	if p.Role == "" {
		return Session{}, s.turnAway(ctx, by, p)
	}
	u := User{Name: by.User, Role: p.Role, SignOn: true, Created: s.records.Now()}
	if err := u.check(); err != nil {
		return Session{}, &refusal.Error{Reason: refusal.NoPermission, Text: err.Error(), Setting: "oidc-name-claim", Next: "Ask an administrator to name another claim."}
	}
	if u.Email = p.Email; u.check() != nil { // an unusable address must not keep the person out
		u.Email = ""
	}
	if err := s.broker.RequireFormat(ctx, DataFormat); err != nil { // an older node would drop the subject
		return Session{}, err
	}
	x := Session{newSecret(u.Name), s.records.Now().Add(sessionTime)}
	return x, s.upsert(ctx, by, u.Name, func(a *account) (*audit.Change, error) {
		change, err := s.adopt(a, u, p.Subject)
		if err == nil {
			a.addSession(x, c)
		}
		return change, err
	})
}

// adopt brings an account up to date with what the provider says.
func (s *Service) adopt(a *account, u User, subject string) (*audit.Change, error) {
	switch {
	case a.Name == "" && accounts.Len(s.records) >= maxUsers:
		return nil, refusal.New(refusal.Conflict, "there are %d users, which is the limit: an administrator has to remove one", maxUsers)
	case a.Name == "":
		*a = account{User: u, Subject: subject}
		return &audit.Change{Action: "create", After: u.audited()}, nil
	case !a.SignOn || a.Subject != subject:
		return nil, &refusal.Error{
			Reason: refusal.Conflict, Text: fmt.Sprintf("the name %s belongs to another account, which single sign-on does not take over", u.Name),
			Next: "Sign in with its password if it is yours, or ask an administrator to remove it.",
		}
	case a.Disabled:
		return nil, &refusal.Error{Reason: refusal.NoPermission, Text: "the user " + u.Name + " is disabled", Next: "Ask an administrator."}
	}
	before := a.User
	if a.setRole(u.Role); u.Email != "" {
		a.Email = u.Email
	}
	if a.User == before {
		return nil, nil
	}
	return &audit.Change{Action: "update", Before: before.audited(), After: a.audited()}, nil
}

// turnAway refuses a person without a role, and ends the sessions, tokens and keys that remain from an earlier one.
func (s *Service) turnAway(ctx context.Context, by *broker.Caller, p Person) error {
	refused := &refusal.Error{
		Reason: refusal.NoPermission, Text: fmt.Sprintf("%.100s is in no group that has a role here", by.User), Setting: "oidc-roles",
		Next: "Ask to be added to such a group, or have an administrator check the settings oidc-roles and oidc-groups-claim.",
	}
	if r, _ := accounts.Get(s.records, by.User); r.Value.Subject != p.Subject {
		return refused
	}
	err := s.update(ctx, by, by.User, func(a *account) (*audit.Change, error) {
		if a.Subject != p.Subject || len(a.Sessions)+len(a.Tokens)+len(a.keys) == 0 {
			return nil, refused
		}
		before := map[string]int{"sessions": len(a.Sessions), "tokens": len(a.Tokens), "keys": len(a.keys)}
		a.Sessions, a.Tokens, a.keys = nil, nil, nil
		return &audit.Change{Action: "sign out everywhere", Before: before}, nil
	})
	if err != nil {
		return err
	}
	return refused
}
