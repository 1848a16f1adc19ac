package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	maxTokens    = 50 // for each user
	tokenDays    = 90 // the default lifetime of a token
	maxTokenDays = 3660
)

// Token lets a program act for a user.
type Token struct {
	ID      string      `json:"id"`
	Name    string      `json:"name"`
	User    string      `json:"user"`
	Scope   broker.Role `json:"scope" doc:"The token has this role or its user's, whichever is lower."`
	Created time.Time   `json:"created"`
	Expires time.Time   `json:"expires"`
}

// NewToken describes an API token to create.
type NewToken struct {
	Name    string      `json:"name" doc:"What it is for."`
	Scope   broker.Role `json:"scope,omitempty" enum:"viewer,developer,operator,administrator" doc:"Default: viewer."`
	Expires time.Time   `json:"expires,omitzero" doc:"Default: in 90 days."`
}

type storedToken struct {
	Token
	Digest string `json:"digest"`
}

// Tokens lists the caller's valid tokens by ID; for an administrator, everybody's.
func (s *Service) Tokens(c *broker.Caller) (list []Token, err error) {
	if err := s.broker.Admit(c, admission.View, admission.Token.Any()); err != nil {
		return nil, err
	}
	now, all := s.records.Now(), s.managesUsers(c)
	for r := range accounts.Ascend(s.records, "") {
		for _, t := range r.Value.Tokens {
			if (r.Key == c.User && c.Key == "" || all) && now.Before(t.Expires) {
				list = append(list, t.Token)
			}
		}
	}
	slices.SortFunc(list, func(a, b Token) int { return strings.Compare(a.ID, b.ID) })
	return list, nil
}

// CreateToken makes a token of the caller, and returns its secret, which cannot be shown again.
func (s *Service) CreateToken(ctx context.Context, c *broker.Caller, n NewToken) (t Token, secret string, err error) {
	now := s.records.Now()
	t = Token{strings.ToLower(rand.Text()[:12]), strings.TrimSpace(n.Name), c.User, cmp.Or(n.Scope, admission.Viewer), now, n.Expires.UTC()}
	if t.Expires.IsZero() {
		t.Expires = now.AddDate(0, 0, tokenDays)
	}
	switch err = cmp.Or(checkRole(t.Scope), s.broker.Admit(c, admission.CreateToken, admission.Token.Named(string(t.Scope)))); {
	case err != nil:
	case c.User == "":
		err = errNoUsers
	case c.Token != "":
		err = refusal.New(refusal.NoPermission, "a token cannot make another one, which would outlive it: sign in with `metaq login`")
	case c.Key != "":
		err = refusal.New(refusal.NoPermission, "a key or certificate cannot make a token, which would outlive it: sign in with a password")
	case t.Name == "" || len(t.Name) > maxName || strings.ContainsFunc(t.Name, unicode.IsControl):
		err = invalid("a token needs a name of 1 to %d bytes, on one line", maxName)
	case !t.Expires.After(now) || t.Expires.After(now.AddDate(0, 0, maxTokenDays)):
		err = invalid("a token expires within the next %d days, not on %s", maxTokenDays, t.Expires.Format(time.RFC3339))
	}
	if err != nil {
		return Token{}, "", err
	}
	secret = newSecret(c.User)
	return t, secret, s.update(ctx, c, c.User, func(a *account) (*audit.Change, error) {
		if len(a.Tokens) >= maxTokens {
			return nil, refusal.New(refusal.Conflict, "%s has %d tokens, which is the limit: revoke one first", a.Name, maxTokens)
		}
		a.Tokens = append(a.Tokens, storedToken{t, digest(secret)})
		return &audit.Change{Action: "create", Kind: "token", Name: t.ID, After: t}, nil
	})
}

// RevokeToken ends one of the tokens that [Service.Tokens] lists. Any token may revoke itself.
func (s *Service) RevokeToken(ctx context.Context, c *broker.Caller, id string) error {
	list, err := s.Tokens(c)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list, func(t Token) bool { return t.ID == id })
	if i < 0 {
		return refusal.New(refusal.NotFound, "there is no token with the ID %.12q: see `metaq access token list`", id)
	}
	if err := s.admitAccount(c, list[i].User); err != nil && c.Token != id {
		return err
	}
	return s.update(ctx, c, list[i].User, func(a *account) (*audit.Change, error) {
		a.Tokens = slices.DeleteFunc(a.Tokens, func(t storedToken) bool { return t.ID == id })
		return &audit.Change{Action: "revoke", Kind: "token", Name: id, Before: list[i]}, nil
	})
}
