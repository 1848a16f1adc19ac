package access

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	accounts  = records.Table[account](admission.Users)
	policies  = records.Table[admission.Policy](admission.Policies)
	policyKey = "access"

	principals = records.Table[admission.Principal](admission.Principals)
)

// DataFormat is the data format that services, keys and rules need.
const DataFormat = 7

// account is a user as it is stored.
type account struct {
	User
	Password string        `json:"password"` // its argon2id hash
	Sessions []session     `json:"sessions,omitempty"`
	Tokens   []storedToken `json:"tokens,omitempty"`
	Subject  string        `json:"subject,omitempty"`  // issuer and subject at the OpenID provider
	SignedOn time.Time     `json:"signed_on,omitzero"` // the last time

	// These are stored in the user's principal, and set only within upsert.
	keys  []admission.Key
	rules []admission.Rule

	with []records.Change // further writes of the same log entry; set only within upsert
}

// setRole changes the role, and drops what the new role cannot have.
func (a *account) setRole(role broker.Role) {
	a.Role = role
	if a.IsService() {
		a.Password, a.Sessions, a.Tokens, a.SignOn, a.Subject = "", nil, nil, false, ""
	} else {
		a.Owner = ""
	}
}

func (a *account) administers() bool { return a.Role == admission.Administrator && !a.Disabled }

// Options configure a [Service]. All fields are optional.
type Options struct {
	Folder string                // the data folder, for [Service.Recover]
	Settle func(context.Context) // waits briefly until all shards know that there are users, or know changed keys and rules
	Spread func(context.Context) // waits briefly until all nodes know a changed account; may be nil
	// Release takes from a user who is being removed what other services keep under the user's name. It may be nil.
	Release func(ctx context.Context, c *broker.Caller, user string) error
	// SignOnTime is how long the tokens and keys of a person last after the last single sign-on.
	SignOnTime time.Duration
	Log        *slog.Logger // for failed sign-ins, which come at any rate, and short secrets
}

// Service manages users and their credentials. Its methods check the caller's role, and make changes only on the leader.
type Service struct {
	opts    Options
	broker  *broker.Broker
	records *records.Store
	audit   *audit.Trail
	hasher  hasher
	guesses guessLimiter

	changing  sync.Mutex // serializes changes, so that they do not conflict
	following sync.Mutex // held during Follow, before changing
}

// New creates a service that stores users through b, the broker of the control shard.
func New(b *broker.Broker, o Options) *Service {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Service{opts: o, broker: b, records: b.Records, audit: b.Audit, hasher: hasher{slots: make(chan struct{}, parallelHashes)}}
}

// Enabled reports whether there are users, so that people have to sign in.
func (s *Service) Enabled() bool { return accounts.Len(s.records) > 0 }

// canonical returns the stored form of a user name. Names are case-insensitive.
func canonical(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// update changes an account that exists.
func (s *Service) update(ctx context.Context, c *broker.Caller, name string, f func(*account) (*audit.Change, error)) error {
	return s.upsert(ctx, c, name, func(a *account) (*audit.Change, error) {
		if a.Name == "" {
			return nil, errNoSuchUser(name)
		}
		return f(a)
	})
}

// copyOf returns a copy of an account with its keys and rules, for a dry run. The name is empty if the account does not exist.
func (s *Service) copyOf(name string) *account {
	stored, _ := accounts.Get(s.records, canonical(name))
	principal, _ := principals.Get(s.records, stored.Key)
	stored.Value.keys, stored.Value.rules = slices.Clone(principal.Value.Keys), slices.Clone(principal.Value.Rules)
	return &stored.Value
}

// upsert calls f on a copy of an account, and stores the result with the audit change that f returns, if any. The name is empty if the
// account does not exist.
func (s *Service) upsert(ctx context.Context, c *broker.Caller, name string, f func(*account) (*audit.Change, error)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	policy, _ := policies.Get(s.records, policyKey)
	old, _ := accounts.Get(s.records, canonical(name))
	a, now := old.Value, s.records.Now()
	a.Sessions = slices.DeleteFunc(slices.Clone(a.Sessions), func(x session) bool { return !now.Before(x.Expires) })
	a.Tokens = slices.DeleteFunc(slices.Clone(a.Tokens), func(x storedToken) bool { return !now.Before(x.Expires) })
	principal, _ := principals.Get(s.records, old.Key)
	a.keys, a.rules = slices.Clone(principal.Value.Keys), slices.Clone(principal.Value.Rules)
	change, err := f(&a)
	if err != nil {
		return err
	}
	if err := s.checkOwnership(&old.Value.User, &a.User); err != nil {
		return err
	}
	shared, err := s.principalChange(ctx, &principal, &a)
	if err != nil {
		return err
	}
	writes := slices.Concat([]records.Change{accounts.Put(old.Key, a).If(old.Version)}, shared, a.with)
	if a.Name == "" {
		writes[0] = accounts.Delete(old.Key).If(old.Version)
	}
	if old.Value.administers() != a.administers() {
		if !a.administers() && !s.hasOtherAdministrator(old.Key) {
			return refusal.New(refusal.Conflict, "%s is the last administrator: give that role to another user first", old.Key)
		}
		// The policy's version guards the set of administrators against a write that is still under way.
		writes = append(writes, policies.Put(policyKey, admission.Policy{Secured: true}).If(policy.Version))
	}
	if old.Value.Name != "" && a.Name == "" && s.opts.Release != nil { // first, so that a failure leaves nothing to a later user of the name
		if err := s.opts.Release(ctx, c, old.Key); err != nil {
			return err
		}
	}
	if s.opts.Spread != nil {
		defer s.opts.Spread(ctx)
	}
	if (len(shared) > 0 || policy.Version == 0 && change != nil) && s.opts.Settle != nil {
		defer s.opts.Settle(ctx)
	}
	if change == nil {
		return s.records.Write(ctx, writes...)
	}
	change.Kind, change.Name = cmp.Or(change.Kind, "user"), cmp.Or(change.Name, old.Key)
	if was := old.Value.Email; was != "" && was != a.Email {
		change.Personal = map[string]string{"email": was}
	}
	return s.audit.Record(ctx, c, *change, writes...)
}

// principalChange returns the write, if any, that makes a stored principal agree with its account. It raises the data format first.
func (s *Service) principalChange(ctx context.Context, stored *records.Row[admission.Principal], a *account) ([]records.Change, error) {
	p := admission.Principal{Role: a.Role, Disabled: a.Disabled, Owner: a.Owner, Keys: a.keys, Rules: a.rules, Limit: a.Limit}
	switch needed := a.IsService() || len(a.keys)+len(a.rules) > 0 || a.Limit != (limitconfig.Rate{}); {
	case !needed && stored.Version == 0, needed && reflect.DeepEqual(p, stored.Value):
		return nil, nil
	case !needed:
		return []records.Change{principals.Delete(stored.Key)}, nil
	}
	put, format := principals.Put(stored.Key, p), DataFormat
	if put.Large() {
		format = records.LargeFormat
	}
	if p.Limit.MessagesPerHour > 0 {
		format = max(format, limitconfig.DataFormat)
	}
	return []records.Change{put}, s.broker.RequireFormat(ctx, format)
}

func (s *Service) hasOtherAdministrator(than string) bool {
	for r := range accounts.Ascend(s.records, "") {
		if r.Key != than && r.Value.administers() {
			return true
		}
	}
	return false
}

// admitAccount checks whether a caller may change a user's account. A key gives no rights over its own user's account.
func (s *Service) admitAccount(c *broker.Caller, name string) error {
	if c.Key != "" {
		return s.broker.Admit(c, admission.ManageUsers, admission.User.Named(name))
	}
	return s.broker.Admit(c, admission.ChangeAccount, admission.User.Named(name).OwnedBy(canonical(name)))
}

// managesUsers reports whether a caller may see the private data of all users.
func (s *Service) managesUsers(c *broker.Caller) bool {
	return s.broker.Permits(c, admission.ManageUsers, admission.User.Any())
}

const makeFirstUser = "make the first one with `metaq access init`"

var errNoUsers = &refusal.Error{Reason: refusal.Conflict, Text: "this server has no users yet: " + makeFirstUser, Next: makeFirstUser}

func errNoSuchUser(name string) error {
	return refusal.New(refusal.NotFound, "there is no user %.100q", name)
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
