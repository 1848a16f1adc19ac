package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// newSecret generates the secret of a session or token. The secret contains the name of the user whose record stores its digest.
func newSecret(user string) string {
	return "mq_" + hex.EncodeToString([]byte(user)) + "_" + rand.Text()
}

// userOf returns the user name contained in a secret, without verifying the secret.
func userOf(secret string) string {
	encoded, _, _ := strings.Cut(strings.TrimPrefix(secret, "mq_"), "_")
	name, _ := hex.DecodeString(encoded) // what is malformed matches no digest
	return string(name)
}

// digest returns the hash under which a secret is stored. Secrets are random, so the hash needs no salt and no constant-time comparison.
func digest(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

var errWrongSecret = &refusal.Error{
	Reason: refusal.Unauthenticated, Text: "the token or session is unknown, revoked or expired", Next: "Sign in again with `metaq login`, or use a new token.",
}

// Authenticate sets the user, role and token of a new caller from the secret of a session or token. Without a secret the caller is
// anonymous. While the server has no users, loopback clients have all rights and other clients may only view.
func (s *Service) Authenticate(c *broker.Caller, secret string) error {
	c.User, c.Role, c.Token = "", "", ""
	if !s.Enabled() {
		c.Role = admission.RoleWithoutUsers(c.Addr)
		return nil
	}
	if secret == "" {
		return nil
	}
	r, _ := accounts.Get(s.records, userOf(secret))
	a, sum, now := &r.Value, digest(secret), s.records.Now()
	if a.Disabled {
		return errWrongSecret
	}
	for _, x := range a.Sessions {
		if x.Digest == sum && now.Before(x.Expires) {
			c.User, c.Role = a.Name, a.Role
			return nil
		}
	}
	for _, t := range a.Tokens {
		if t.Digest == sum && now.Before(t.Expires) {
			c.User, c.Role, c.Token = a.Name, a.Role.Limit(t.Scope), t.ID
			return nil
		}
	}
	return errWrongSecret
}
