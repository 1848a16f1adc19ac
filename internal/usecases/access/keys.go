package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/metaqio/metaq/internal/base/scram"
	"github.com/metaqio/metaq/internal/base/weaksecret"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// MaxKeys is the most access keys that a user can have: the key in use, and its successor.
const MaxKeys = 2

const maxSecret = 1024 // bytes

// Key is an access key without its secret.
type Key struct {
	User    string    `json:"user" doc:"What clients give as their access key."`
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
}

// CreatedKey is a new key.
type CreatedKey struct {
	Key
	Secret  string `json:"secret,omitempty" doc:"Only if it was generated, and only this once."`
	Warning string `json:"warning,omitempty" doc:"If the given secret is very short."`
}

// Keys lists the keys of a user, or of all users for "", by user and then oldest first.
func (s *Service) Keys(c *broker.Caller, user string) (list []Key, err error) {
	err = s.eachPrincipal(c, user, func(name string, p *admission.Principal) {
		for _, k := range slices.SortedFunc(slices.Values(p.Keys), func(a, b admission.Key) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) }) {
			list = append(list, Key{name, k.ID, k.Created})
		}
	})
	return list, err
}

// SCRAMMechanisms returns the mechanisms of SCRAM by which each user can sign in. Users without any are left out.
func (s *Service) SCRAMMechanisms(c *broker.Caller) (map[string][]string, error) {
	users := map[string][]string{}
	return users, s.eachPrincipal(c, "", func(name string, p *admission.Principal) {
		for _, mechanism := range slices.Sorted(maps.Keys(scram.Mechanisms)) {
			if !p.Disabled && slices.ContainsFunc(p.Keys, func(k admission.Key) bool { return k.SCRAM[mechanism] != nil }) {
				users[name] = append(users[name], mechanism)
			}
		}
	})
}

// eachPrincipal calls f for the principal of a user, or of all users for "", if the caller may view them.
func (s *Service) eachPrincipal(c *broker.Caller, user string, f func(name string, p *admission.Principal)) error {
	if err := s.broker.Admit(c, admission.View, admission.User.Named(user)); err != nil {
		return err
	}
	if user == "" {
		for r := range principals.Ascend(s.records, "") {
			f(r.Key, &r.Value)
		}
		return nil
	}
	if _, ok := s.Lookup(user); !ok {
		return errNoSuchUser(user)
	}
	r, _ := principals.Get(s.records, canonical(user))
	f(r.Key, &r.Value)
	return nil
}

// CreateKey gives a user another key. If secret is empty, it generates one and returns it; it cannot be shown again.
func (s *Service) CreateKey(ctx context.Context, c *broker.Caller, user, secret string) (created CreatedKey, err error) {
	err = s.updateAdmitted(ctx, c, user, s.admitKeys, func(a *account) (_ *audit.Change, err error) {
		created, err = s.addKey(a, secret)
		return &audit.Change{Action: "create", Kind: "key", After: created.Key}, err
	})
	return created, err
}

// addKey adds a key to an account, with a generated secret if the given one is empty.
func (s *Service) addKey(a *account, secret string) (created CreatedKey, err error) {
	if secret == "" {
		secret = rand.Text()
		created.Secret = secret
	}
	switch same := a.keyWith(secret); {
	case len(secret) > maxSecret || strings.TrimSpace(secret) == "" || strings.ContainsFunc(secret, unicode.IsControl):
		return CreatedKey{}, invalid("the secret of a key has 1 to %d bytes on one line, and is not blank", maxSecret)
	case same >= 0:
		return CreatedKey{}, refusal.New(refusal.Conflict, "the key %s of %s has this secret already", a.keys[same].ID, a.Name)
	case len(a.keys) >= MaxKeys:
		return CreatedKey{}, refusal.New(refusal.Conflict, "%s has %d keys, which is the limit: revoke one first, the older with `metaq access key revoke %[1]s %[3]s`",
			a.Name, MaxKeys, a.keys[0].ID)
	}
	signing := protocol.NewSigningKey(secret)
	verifiers, err := scram.NewVerifiers(a.Name, secret)
	if err != nil {
		return CreatedKey{}, err
	}
	created.Warning = weaksecret.OfKey(secret)
	created.Key = Key{a.Name, strings.ToLower(rand.Text()[:8]), s.records.Now()}
	a.keys = append(a.keys, admission.Key{ID: created.ID, Created: created.Created, Signing: signing[:], SCRAM: verifiers})
	return created, nil
}

// keyWith returns the index of the key that has a secret, or -1.
func (a *account) keyWith(secret string) int {
	signing := protocol.NewSigningKey(secret)
	return slices.IndexFunc(a.keys, func(k admission.Key) bool { return subtle.ConstantTimeCompare(k.Signing, signing[:]) == 1 })
}

// RevokeKey removes a key. Connections that use it are refused from their next request on.
func (s *Service) RevokeKey(ctx context.Context, c *broker.Caller, user, id string) error {
	return s.updateAdmitted(ctx, c, user, s.admitKeys, func(a *account) (*audit.Change, error) {
		i := slices.IndexFunc(a.keys, func(k admission.Key) bool { return k.ID == id })
		if i < 0 {
			return nil, refusal.New(refusal.NotFound, "%s has no key with the ID %.12q: see `metaq access key list %[1]s`", a.Name, id)
		}
		if len(a.keys) == 1 && a.administers() && a.Password == "" && !a.SignOn && !s.hasOtherAdministrator(a.Name) {
			return nil, refusal.New(refusal.Conflict, "this key is the only credential of the last administrator: first run `metaq access key create %s`", a.Name)
		}
		before := Key{a.Name, id, a.keys[i].Created}
		a.keys = slices.Delete(a.keys, i, i+1)
		return &audit.Change{Action: "revoke", Kind: "key", Before: before}, nil
	})
}

// ManagesKeys reports whether a caller may create and revoke the keys of a user.
func (s *Service) ManagesKeys(c *broker.Caller, u User) bool { return s.admitKeys(c, u) == nil }

// admitKeys checks whether a caller may change the keys of a user. People need a session for their own keys: a key made with a token or
// another key would outlive that credential, and would not be limited by the token's scope.
func (s *Service) admitKeys(c *broker.Caller, u User) error {
	on := admission.User.Named(u.Name)
	switch {
	case u.IsService():
		return s.broker.Admit(c, admission.ChangeKeys, on.OwnedBy(u.Owner))
	case u.Name != c.User:
		return s.broker.Admit(c, admission.ManageUsers, on)
	case c.Token == "" && c.Key == "":
		return s.broker.Admit(c, admission.ChangeKeys, on.OwnedBy(u.Name))
	case s.managesUsers(c):
		return nil
	}
	return refusal.New(refusal.NoPermission, "a token or key cannot change the keys of its own user: sign in with a password")
}
