package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Person is a user whom the OpenID provider has authenticated.
type Person struct {
	Subject     string // the issuer and its permanent ID of the person
	Name, Email string
	Role        broker.Role // by the person's groups; empty if none has a role
	// GroupsUnknown is the reason why the provider did not report the person's groups. Role is then the default role, and must not be used
	// to take rights away.
	GroupsUnknown string
}

// SignOn begins a session for a person. It makes the account at the first sign-in, and sets its role and e-mail address at each.
func (s *Service) SignOn(ctx context.Context, c *broker.Caller, p Person) (Session, error) {
	if !s.Enabled() {
		return Session{}, errNoUsers
	}
	known := s.accountsOf(p)
	u := User{Name: s.nameFor(p, known), Role: p.Role, SignOn: true, Created: s.records.Now()}
	by := &broker.Caller{Identity: broker.Identity{Protocol: c.Protocol, Addr: c.Addr, User: u.Name}}
	switch {
	case p.GroupsUnknown != "" && (p.Role == "" || slices.ContainsFunc(known, func(k User) bool { return !p.Role.Includes(k.Role) })):
		return Session{}, &refusal.Error{
			Reason: refusal.NoPermission, Text: fmt.Sprintf("the groups of %s are unknown: %s", u.Name, p.GroupsUnknown), Setting: "oidc-groups-claim",
			Next: "Ask an administrator to check oidc-groups-claim and oidc-scopes or, if you are in no group any more, to lower your role.",
		}
	case p.Role == "":
		return Session{}, s.refuseWithoutRole(ctx, by, known)
	}
	u.Email = p.Email
	if u.check() != nil { // an unusable address must not keep the person out
		u.Email = ""
	}
	if err := s.broker.RequireFormat(ctx, DataFormat); err != nil { // an older node would drop the subject
		return Session{}, err
	}
	for _, earlier := range known { // older releases have made an account for each name of a person
		if earlier.Name == u.Name || earlier.Disabled || u.Role.Includes(earlier.Role) {
			continue
		}
		if err := s.update(ctx, by, earlier.Name, func(a *account) (*audit.Change, error) { return s.adopt(a, u, p.Subject) }); err != nil {
			return Session{}, err
		}
	}
	x := Session{newSecret(u.Name), s.records.Now().Add(sessionTime)}
	return x, s.upsert(ctx, by, u.Name, func(a *account) (*audit.Change, error) {
		change, err := s.adopt(a, u, p.Subject)
		if err == nil {
			a.addSession(x, c)
			a.SignedOn = s.records.Now()
		}
		return change, err
	})
}

// accountsOf lists those that are bound to a person.
func (s *Service) accountsOf(p Person) (known []User) {
	for row := range accounts.Ascend(s.records, "") {
		if row.Value.SignOn && row.Value.Subject == p.Subject {
			known = append(known, row.Value.User)
		}
	}
	return known
}

// nameFor returns the name of a person's account. The name stays when the provider renames the person, because other records refer to it.
// For a new account, a name that is taken or invalid gets a suffix derived from the subject.
func (s *Service) nameFor(p Person, known []User) string {
	name := canonical(p.Name)
	_, taken := accounts.Get(s.records, name)
	switch {
	case slices.ContainsFunc(known, func(u User) bool { return u.Name == name }), known == nil && !taken && CheckName(name) == nil:
		return name
	case known != nil:
		return known[0].Name
	}
	end := fmt.Sprintf("-%.4x", sha256.Sum256([]byte(p.Subject)))
	name = strings.Trim(notInNames.ReplaceAllString(name, "-"), namePunctuation)
	return cmp.Or(name[:min(len(name), maxName-len(end))], "user") + end
}

var notInNames = regexp.MustCompile(`[^a-z0-9` + namePunctuation + `]+`)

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
			Next: "Sign in again.",
		}
	case a.Disabled:
		return nil, &refusal.Error{Reason: refusal.NoPermission, Text: "the user " + u.Name + " is disabled", Next: "Ask an administrator."}
	}
	before := a.User
	a.setRole(u.Role)
	if u.Email != "" {
		a.Email = u.Email
	}
	if a.User == before {
		return nil, nil
	}
	return &audit.Change{Action: "update", Before: before.audited(), After: a.audited()}, nil
}

// refuseWithoutRole refuses a person who has no role, and revokes the sessions, tokens and keys that remain from an earlier role.
func (s *Service) refuseWithoutRole(ctx context.Context, by *broker.Caller, known []User) error {
	refused := &refusal.Error{
		Reason: refusal.NoPermission, Text: by.User + " is in no group that has a role here", Setting: "oidc-roles",
		Next: "Ask to be added to such a group, or have an administrator check the settings oidc-roles and oidc-groups-claim.",
	}
	for _, u := range known {
		err := s.update(ctx, by, u.Name, func(a *account) (*audit.Change, error) {
			if !a.SignOn || len(a.Sessions)+len(a.Tokens)+len(a.keys) == 0 {
				return nil, refused
			}
			return a.endCredentials("sign out everywhere"), nil
		})
		if err != nil && !errors.Is(err, refused) {
			return err
		}
	}
	return refused
}

func (a *account) endCredentials(action string) *audit.Change {
	before := map[string]int{"sessions": len(a.Sessions), "tokens": len(a.Tokens), "keys": len(a.keys)}
	a.Sessions, a.Tokens, a.keys = nil, nil, nil
	return &audit.Change{Action: action, Before: before}
}

// expiryPeriod is the time between two calls of [Service.ExpireCredentials].
const expiryPeriod = 10 * time.Minute

// Run calls [Service.ExpireCredentials] while this node leads, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for period.Sleep(ctx, expiryPeriod) {
		if !s.broker.Leader().Here {
			continue
		}
		if err := s.ExpireCredentials(ctx); err != nil && ctx.Err() == nil {
			s.opts.Log.Warn("the credentials of people who no longer sign on are not ended yet; that is tried again", "error", err)
		}
	}
	return nil
}

// ExpireCredentials ends the tokens and keys of people who have not signed on for Options.SignOnTime. The provider does not tell who has left.
func (s *Service) ExpireCredentials(ctx context.Context) error {
	isDue := func(a *account) bool { return a.SignOn && s.records.Past(a.SignedOn.Add(s.opts.SignOnTime)) }
	server := &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, User: audit.Server}}
	for row := range accounts.Ascend(s.records, "") {
		if !isDue(&row.Value) || len(row.Value.Tokens)+len(s.copyOf(row.Key).keys) == 0 {
			continue
		}
		err := s.update(ctx, server, row.Key, func(a *account) (*audit.Change, error) {
			if a.SignedOn.IsZero() { // release 1.0 has not noted it
				a.SignedOn = s.records.Now()
			}
			if !isDue(a) {
				return nil, nil
			}
			return a.endCredentials("expire credentials"), nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
