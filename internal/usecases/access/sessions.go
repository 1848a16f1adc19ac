package access

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	sessionTime = 12 * time.Hour
	maxSessions = 20 // for each user; a further session ends the oldest
)

// Session is the result of signing in.
type Session struct {
	Secret  string    `json:"secret" doc:"Is sent like a token."`
	Expires time.Time `json:"expires"`
}

// session is a Session as it is stored.
type session struct {
	Digest  string       `json:"digest"`
	From    netip.Prefix `json:"from"`
	Expires time.Time    `json:"expires"`
}

var errWrongPassword = refusal.New(refusal.Unauthenticated, "the name or the password is wrong")

// verify checks a user's password, within the limits on guessing, and returns the hash that it matches.
func (s *Service) verify(ctx context.Context, c *broker.Caller, name, password string) (hash string, err error) {
	if len(name) > maxName || len(password) > maxPassword {
		return "", errWrongPassword
	}
	r, _ := accounts.Get(s.records, name)
	from := networkOf(c.Addr.Addr())
	buckets := bucketsFor(name, from, slices.ContainsFunc(r.Value.Sessions, func(x session) bool { return x.From == from }))
	if err := s.guesses.take(time.Now(), buckets); err != nil {
		return "", err
	}
	ok, err := s.hasher.matches(ctx, password, r.Value.Password)
	if err == nil && (!ok || r.Value.Disabled) {
		s.opts.Log.Warn("a sign-in has failed", "user", r.Value.Name, "client", c.Addr.String()) // an unknown name may be a password
		return "", errWrongPassword
	}
	s.guesses.giveBack(time.Now(), buckets)
	return r.Value.Password, err
}

// SignIn begins a session. The reason is Unauthenticated for a wrong name or password, and Throttled after too many.
func (s *Service) SignIn(ctx context.Context, c *broker.Caller, name, password string) (Session, error) {
	if !s.Enabled() {
		return Session{}, errNoUsers
	}
	name = canonical(name)
	hash, err := s.verify(ctx, c, name, password)
	if err != nil {
		return Session{}, err
	}
	x := Session{newSecret(name), s.records.Now().Add(sessionTime)}
	return x, s.upsert(ctx, c, name, func(a *account) (*audit.Change, error) {
		if a.Password != hash || a.Disabled { // since it was checked
			return nil, errWrongPassword
		}
		a.addSession(x, c)
		return nil, nil
	})
}

func (a *account) addSession(x Session, c *broker.Caller) {
	a.Sessions = append(a.Sessions[max(len(a.Sessions)+1-maxSessions, 0):], session{digest(x.Secret), networkOf(c.Addr.Addr()), x.Expires})
}

// SignOut ends a session, if there is one with that secret.
func (s *Service) SignOut(ctx context.Context, secret string) error {
	sum := digest(secret)
	isIt := func(x session) bool { return x.Digest == sum }
	r, _ := accounts.Get(s.records, userOf(secret))
	if !slices.ContainsFunc(r.Value.Sessions, isIt) {
		return nil
	}
	return s.upsert(ctx, nil, r.Key, func(a *account) (*audit.Change, error) {
		a.Sessions = slices.DeleteFunc(a.Sessions, isIt)
		return nil, nil
	})
}

// SignOutEverywhere ends all sessions of a user. Tokens stay.
func (s *Service) SignOutEverywhere(ctx context.Context, c *broker.Caller, user string) error {
	if err := s.admitAccount(c, user); err != nil {
		return err
	}
	return s.update(ctx, c, user, func(a *account) (*audit.Change, error) {
		before := map[string]int{"sessions": len(a.Sessions)}
		a.Sessions = nil
		return &audit.Change{Action: "sign out everywhere", Before: before}, nil
	})
}
