package broker

import (
	"context"
	"crypto/subtle"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Admit checks with [admission.Check] that the caller may make a request that stores no messages. It works on any replica, and must not be
// called during a pass of a Loop.
func (b *Broker) Admit(c *Caller, action admission.Action, on admission.Resource) error {
	return b.store.Admit(&c.Identity, action, on)
}

// Permits reports whether Admit would succeed, without recording a denial. It serves questions such as whether to show a button.
func (b *Broker) Permits(c *Caller, action admission.Action, on admission.Resource) (yes bool) {
	b.store.WithAdmission(func(s *admission.State) { yes = admission.Permits(s, &c.Identity, action, on) })
	return yes
}

// Admit is the form of [Broker.Admit] that may be called during a pass.
func (l *Loop) Admit(c *Caller, action admission.Action, on admission.Resource) error {
	return l.pass.tx.Admit(&c.Identity, action, on)
}

// admitConsume asks whether a caller may consume a topic as a member of a group.
func (l *Loop) admitConsume(c *Caller, group, topic []byte) error {
	return l.Admit(c, admission.Consume, admission.Consumption(group, topic))
}

// Secured reports whether there are users. It may be called in a pass.
func (b *Broker) Secured() bool { return b.store.Secured() }

// Controlled reports whether new topics and groups need approval.
func (b *Broker) Controlled() bool {
	tx := b.store.Begin()
	defer tx.Unlock()
	return tx.Admission.Policy.Controlled
}

// RequiresAuthentication reports whether anonymous callers are refused. It may be called in a pass.
func (b *Broker) RequiresAuthentication() bool {
	return b.Config().Authentication == config.AuthenticationRequired
}

// Admission returns the state that access checks read during this pass.
func (l *Loop) Admission() *admission.State { return &l.pass.tx.Admission }

// Unlocked ends the current pass, calls f and begins a new pass, so that f may take the state lock of any shard. f must not wait for
// anything else.
func (l *Loop) Unlocked(f func()) {
	l.end()
	defer l.Begin()
	f()
}

// KeyWith returns the user that an access key names, and the ID of that user's valid key with the given secret. Each is empty if there is
// none.
func (b *Broker) KeyWith(accessKey, secret string) (user, key string) {
	var keys []admission.Key
	b.store.WithAdmission(func(s *admission.State) { user, keys = s.KeysOf([]byte(accessKey)) })
	given := protocol.NewSigningKey(secret)
	for _, k := range keys {
		if subtle.ConstantTimeCompare(k.Signing, given[:]) == 1 {
			key = k.ID
		}
	}
	return user, key
}

// KeyThatSigned is like KeyWith, but finds the key that produced the HMAC-SHA1 signature of a text.
func (b *Broker) KeyThatSigned(accessKey string, text, signature []byte) (user, key string) {
	var keys []admission.Key
	b.store.WithAdmission(func(s *admission.State) { user, keys = s.KeysOf([]byte(accessKey)) })
	if len(keys) == 0 {
		new(protocol.SigningKey).Signed(text, signature) // so that the time does not tell which users exist
	}
	for _, k := range keys {
		if len(k.Signing) == len(protocol.SigningKey{}) && (*protocol.SigningKey)(k.Signing).Signed(text, signature) {
			return user, k.ID
		}
	}
	return user, ""
}

// KeyThatProved is like KeyWith, but finds the key that produced a SCRAM proof. It also returns the server's signature.
func (b *Broker) KeyThatProved(accessKey, mechanism, authMessage string, proof []byte) (user, key string, signature []byte) {
	var keys []admission.Key
	b.store.WithAdmission(func(s *admission.State) { user, keys = s.KeysOf([]byte(accessKey)) })
	for _, k := range keys {
		if signature, ok := k.SCRAM.Verify(mechanism, authMessage, proof); ok {
			return user, k.ID, signature
		}
	}
	return user, "", nil
}

// Authenticated reports whether an identity is that of a user. A failure is not listed among the denials.
func (b *Broker) Authenticated(id *Identity) (yes bool) {
	b.store.WithAdmission(func(s *admission.State) { yes = admission.Authenticated(s, id) == nil })
	return yes
}

// AuthenticateSecret authenticates a new caller by an access key and its secret.
func (b *Broker) AuthenticateSecret(c *Caller, accessKey, secret string) error {
	user, key := b.KeyWith(accessKey, secret)
	return b.authenticateKey(c, user, key)
}

// AuthenticateSignature authenticates a new caller by an access key and its signature of a text.
func (b *Broker) AuthenticateSignature(c *Caller, accessKey string, text, signature []byte) error {
	user, key := b.KeyThatSigned(accessKey, text, signature)
	return b.authenticateKey(c, user, key)
}

func (b *Broker) authenticateKey(c *Caller, user, key string) error {
	if key == "" {
		b.store.Denials.AddWrongKey(&c.Identity, user)
		return &refusal.Error{Reason: refusal.Unauthenticated, Text: admission.WrongKey}
	}
	c.User, c.Role, c.Token, c.Key = user, "", "", key
	return nil
}

// AuthenticateCertificate makes a caller the user whom a verified client certificate names. If that user is unknown or disabled, the caller stays
// anonymous, and gets the reason with a refusal.
func (b *Broker) AuthenticateCertificate(c *Caller, name string) {
	id := c.Identity
	id.User, id.Role, id.Token, id.Key = strings.ToLower(name), "", "", admission.CertificateKey
	b.store.WithAdmission(func(s *admission.State) {
		if admission.Authenticated(s, &id) == nil {
			c.Identity = id
		} else {
			c.Failure = admission.WrongCertificate
		}
	})
}

// Explain reports whether a user may do something, and why.
func (b *Broker) Explain(q admission.Question) (v admission.Verdict, err error) {
	b.store.WithAdmission(func(s *admission.State) { v, err = admission.Explain(s, q) })
	return v, err
}

// DenialCounts returns how many requests were refused for a cause, and how many would have been.
func (b *Broker) DenialCounts(c admission.Cause) (refused, observed int64) {
	return b.store.Denials.Refused[c].Load(), b.store.Denials.Observed[c].Load()
}

// Denials lists the clients that this node has refused for this shard, or would have.
func (b *Broker) Denials() []admission.Denial { return b.store.Denials.List() }

// AdmitBodies checks that the caller may see the message bodies of a topic; see [admission.CheckBodies].
func (b *Broker) AdmitBodies(c *Caller, topic string) (err error) {
	b.store.WithAdmission(func(s *admission.State) { err = admission.CheckBodies(s, &c.Identity, []byte(topic)) })
	return err
}

// RestrictsBodies reports whether a look at a body needs a right, and is audited.
func (b *Broker) RestrictsBodies() bool { return b.store.RestrictsBodies() }

// auditRead returns the blocking work that records in the audit trail that a tool reads the messages of a topic.
func (b *Broker) auditRead(c *Caller, topic []byte) Rest {
	return func(ctx context.Context) error {
		b.Audit.RecordCompleted(ctx, c, audit.BodyAccess(string(topic), nil))
		return nil
	}
}
