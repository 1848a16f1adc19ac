package auth

import (
	"bytes"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const (
	// tokenPrefix tells MetaQ's sessions and tokens from the tokens of other vendors, which are ignored.
	tokenPrefix = "mq_"
	// tokenCacheTime is how long a connection's token counts before it is looked up again.
	tokenCacheTime = 250 * time.Millisecond
)

// IdentityOf is the identity that a client's connection to this node has without the credentials of a request.
func IdentityOf(s *remoting.Session) broker.Identity {
	return admission.ConnectionIdentity(admission.Classic, s.Remote(), s.CertifiedName(), s.CertificateProblem())
}

// ReadsCredentials reports whether the credentials in a request can have any effect.
func (g *Guard) ReadsCredentials() bool {
	state := g.loop.Admission()
	return state.Authenticates() || state.Policy.Secured
}

// HasToken reports whether a request has one of MetaQ's sessions or tokens.
func HasToken(c *protocol.Command) bool {
	token, _ := c.Ext.Get(protocol.FieldSecurityToken)
	return bytes.HasPrefix(token, []byte(tokenPrefix))
}

// Authenticate returns the identity of a request on a connection. A signature counts before a token, and a token before a certificate.
func (g *Guard) Authenticate(connection *broker.Identity, cache *TokenCache, c *protocol.Command) (broker.Identity, error) {
	id := broker.Identity{Protocol: connection.Protocol, Addr: connection.Addr}
	token, _ := c.Ext.Get(protocol.FieldSecurityToken)
	if accessKey, _ := c.Ext.Get(protocol.FieldAccessKey); len(accessKey) > 0 { // the C++ client sends an empty one if it has none
		if id.Strict = string(token) == protocol.EnforceKey; id.Strict || g.ReadsCredentials() {
			g.verify(&id, accessKey, c)
		}
		return id, nil
	}
	if !HasToken(c) || g.users == nil {
		return *connection, nil
	}
	if string(token) != cache.token || time.Since(cache.at) > tokenCacheTime {
		by := &broker.Caller{Identity: id}
		*cache = TokenCache{token: string(token), at: time.Now(), identity: id}
		g.loop.Unlocked(func() { cache.err = g.users().Authenticate(by, cache.token) })
		if by.User != "" {
			cache.identity = by.Identity
		}
	}
	return cache.identity, cache.err
}

// TokenCache is the result of a connection's last token.
type TokenCache struct {
	token    string
	at       time.Time
	identity broker.Identity
	err      error
}

// verify sets the user and the key of an identity by the signature of a request, or the failure.
func (g *Guard) verify(id *broker.Identity, accessKey []byte, c *protocol.Command) {
	user, keys := g.loop.Admission().KeysOf(accessKey)
	for i := range keys {
		// During a rotation, most requests of a worker have the same one of the two keys.
		at := (g.lastKey + i) % len(keys)
		if key := &keys[at]; len(key.Signing) == len(protocol.SigningKey{}) && g.signer.Verify((*protocol.SigningKey)(key.Signing), c) {
			id.User, id.Key, g.lastKey = user, key.ID, at
			return
		}
	}
	if len(keys) == 0 {
		g.signer.Verify(new(protocol.SigningKey), c) // so that the time does not tell which users exist
	}
	id.Failure, id.Claimed = admission.WrongKey, user
}
