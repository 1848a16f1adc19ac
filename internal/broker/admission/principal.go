package admission

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/scram"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
)

// The tables of records that say who may do what. Part of the on-disk format.
const (
	Users      = "users"      // only the control shard has it
	Principals = "principals" // a Principal by user name
	Grants     = "grants"     // true, by GrantKey
)

// GrantKey names the right that an approved application gives its owner. The application is topic/NAME, group/NAME or subscription/GROUP/TOPIC.
func GrantKey(owner, application string) string { return owner + "/" + application }

// Principal is the record that every shard has of a user with keys, rules, an owner or a rate limit.
type Principal struct {
	Role     Role   `json:"role"`
	Disabled bool   `json:"disabled,omitempty"`
	Owner    string `json:"owner,omitempty"` // of a service; the owner's grants count for the service
	Keys     []Key  `json:"keys,omitempty"`
	Rules    []Rule `json:"rules,omitempty"`

	Limit limitconfig.Rate `json:"limit,omitzero"` // for the user's sends, and separately for the user's reads
}

// Key is one secret of a user. The access key is the user's name.
type Key struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Signing []byte    `json:"signing"` // a protocol.SigningKey; never shown
	// SCRAM is absent in the keys of older releases. It is never shown either.
	SCRAM scram.Verifiers `json:"scram,omitempty"`
}

// CertificateKey is [Identity.Key] for a caller with a client certificate.
const CertificateKey = "certificate"

// principal is a Principal with its rules indexed.
type principal struct {
	Principal
	name             string
	custom, defaults ruleIndex
}

// noPrincipal stands for a user without a record.
var noPrincipal principal

// principal finds a user by the canonical name, or returns noPrincipal.
func (s *State) principal(name []byte) *principal {
	if s.Records == nil {
		return &noPrincipal
	}
	row := s.Records.Table(Principals).Get(name)
	if row == nil {
		return &noPrincipal
	}
	if cached := row.Decoded.Load(); cached != nil {
		if p, ok := (*cached).(*principal); ok {
			return p
		}
	}
	p := &principal{name: row.Key}
	if json.Unmarshal([]byte(row.Value), &p.Principal) != nil {
		p.Principal = Principal{Disabled: true} // a part of the rules could allow more than all of them
	}
	for i := range p.Rules {
		if r := &p.Rules[i]; r.Policy == Default {
			p.defaults.add(r)
		} else {
			p.custom.add(r)
		}
	}
	row.Decoded.Store(new(any(p)))
	return p
}

// LimitOf returns the rate limit of a user.
func (s *State) LimitOf(user string) limitconfig.Rate { return s.principal([]byte(user)).Limit }

// accepts reports whether a key, by its ID, still authenticates the user.
func (p *principal) accepts(key string) bool {
	if key == CertificateKey { // a person's record may contain only a limit, which must not allow signing in
		return !p.Disabled && (p.Role == Service || len(p.Keys)+len(p.Rules) > 0)
	}
	return !p.Disabled && slices.ContainsFunc(p.Keys, func(k Key) bool { return k.ID == key })
}

// maxUserName is an upper bound of the length of a user name.
const maxUserName = 128

// KeysOf returns the user whom an access key names and that user's valid keys, which must not be changed. user is empty if there is none.
func (s *State) KeysOf(accessKey []byte) (user string, keys []Key) {
	var name [maxUserName]byte
	n := copy(name[:], accessKey)
	for i, c := range name[:n] {
		if 'A' <= c && c <= 'Z' {
			name[i] += 'a' - 'A'
		}
	}
	p := s.principal(name[:n])
	if p == &noPrincipal && s.Records != nil {
		if row := s.Records.Table(Users).Get(name[:n]); row != nil {
			return row.Key, nil
		}
	}
	if p.Disabled {
		return p.name, nil
	}
	return p.name, p.Keys
}
