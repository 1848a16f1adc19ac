package frontend

import (
	"container/list"
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// These limits apply to a connection that has not presented valid credentials, while the setting require-authentication is true.
const (
	SignInTimeout            = remoting.DefaultSignInTime
	MaxAnonymousRequestBytes = 64 << 10
	MaxAnonymousConns        = 1024 // per protocol, so that a flood on one port closes no connections on another
)

// applySignInLimits starts the sign-in timer of a new connection, and counts the connection towards [MaxAnonymousConns]. It does nothing if
// authentication is optional or the client has a valid certificate.
func (c *Conn) applySignInLimits() {
	l := c.listener
	if !l.requiresAuthentication() || l.Gateway.Catalog().Authenticated(&c.identity) {
		return
	}
	c.anonymous.Store(true)
	if !l.protocol.HasOwnSignInTimeout {
		c.signInTimer = panics.AfterFunc(l.Log, SignInTimeout, func() {
			if c.MustSignIn() {
				c.Abort(fmt.Errorf("%w; the time limit is %v", ErrNotSignedIn, SignInTimeout))
			}
		})
	}
	if oldest := l.anonymous.add(c); oldest != nil {
		oldest.closeAsOldestAnonymous()
	}
}

// closeAsOldestAnonymous closes a connection that has not signed in, because there are more than [MaxAnonymousConns] such connections. It
// does not use [Conn.Interrupt], because an HTTP handler would mistake the expired read deadline for a timeout, and report the wrong cause.
func (c *Conn) closeAsOldestAnonymous() {
	c.reportViolation(fmt.Errorf("%w; it is the oldest of more than %d such connections", ErrNotSignedIn, MaxAnonymousConns))
	c.SetWriteDeadline(time.Now()) // so that closing a TLS connection does not wait for a write
	c.Conn.Close()
}

// MustSignIn reports whether the connection still lacks required credentials.
func (c *Conn) MustSignIn() bool { return c.anonymous.Load() && c.listener.requiresAuthentication() }

// MarkSignedIn marks the connection as authenticated, which lifts the limits on anonymous connections.
func (c *Conn) MarkSignedIn() {
	if !c.anonymous.Swap(false) {
		return
	}
	c.listener.anonymous.remove(c)
	if c.signInTimer != nil {
		c.signInTimer.Stop()
	}
}

// ThrottleAuthFailures slows down brute-force attacks, and must be called after each check of a secret or a signature. It counts a failed
// check, and sleeps if the address has had too many failures. A successful check is delayed too, or the delay would reveal the result.
func (l *Listener) ThrottleAuthFailures(ctx context.Context, from netip.Addr, failed bool) {
	exceeded := l.Failures.Exceeded(from)
	if failed {
		l.Failures.Add(l.protocol.Name, from)
	}
	if exceeded {
		period.Sleep(ctx, admission.GuessDelay)
	}
}

// SignInWithSecret signs in a client that has sent the secret of an access key itself, as a password. It looks up the key with that secret,
// and calls [Conn.SignIn].
func (c *Conn) SignInWithSecret(user, secret string) broker.Identity {
	if c.exposesSecrets() {
		return broker.Identity{Protocol: c.identity.Protocol, Addr: c.identity.Addr, Failure: admission.PlainSecret, Strict: true}
	}
	return c.SignIn(c.listener.Gateway.Catalog().KeyWith(user, secret))
}

// exposesSecrets reports whether the server refuses the secrets of this connection. Without users, no password is a secret.
func (c *Conn) exposesSecrets() bool {
	return c.listener.RefusePlainSecrets && !remoting.Encrypted(c.Conn) && !c.identity.Addr.Addr().IsLoopback() && c.listener.Gateway.Catalog().Secured()
}

// Guest is the user that many clients name by default.
const Guest = "guest"

// SignInUnlessGuest is [Conn.SignInWithSecret] for clients that always send a password. Unless authentication is required, it ignores that of
// an unknown [Guest], and of any unknown user while authentication is off: such clients must not be slowed down like attempts to guess a secret.
func (c *Conn) SignInUnlessGuest(user, secret string) broker.Identity {
	catalog := c.listener.Gateway.Catalog()
	if known, _ := catalog.KeyWith(user, secret); known != "" || user != Guest && catalog.Authenticates() || c.MustSignIn() {
		return c.SignInWithSecret(user, secret)
	}
	return c.identity
}

// SignIn records the result of a sign-in, and returns the identity for the connection's later requests. key is the ID of the access key
// that the client has authenticated with. An empty key means that the sign-in failed; the identity is then anonymous.
func (c *Conn) SignIn(user, key string) broker.Identity {
	l, id := c.listener, broker.Identity{Protocol: c.identity.Protocol, Addr: c.identity.Addr}
	l.ThrottleAuthFailures(c.waitCtx, id.Addr.Addr(), key == "")
	if key == "" {
		id.Failure, id.Claimed = admission.WrongKey, user
		// The authorization check is called only so that it records the failed sign-in; its refusal is expected.
		_ = l.Gateway.Catalog().Admit(&broker.Caller{Identity: id}, admission.Connect, admission.Client.Any())
		return id
	}
	id.User, id.Key = user, key
	c.MarkSignedIn()
	l.users.Store(c, user)
	if c.unregistered.Load() {
		l.users.Delete(c)
	}
	return id
}

// Users names the user of each open connection that has passed [Conn.SignIn].
func (l *Listener) Users() (names []string) {
	for _, user := range l.users.Range {
		name, _ := user.(string)
		names = append(names, name)
	}
	return names
}

// anonymousConns is the set of a protocol's connections that have yet to sign in.
type anonymousConns struct {
	mu       sync.Mutex
	order    list.List // of *Conn, the oldest first
	elements map[*Conn]*list.Element
}

// add inserts a connection. If the set is then too large, add removes and returns the oldest connection. Refusing the newest instead would
// let idle connections lock all clients out.
func (a *anonymousConns) add(c *Conn) (oldest *Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.elements == nil {
		a.elements = map[*Conn]*list.Element{}
	}
	a.elements[c] = a.order.PushBack(c)
	if a.order.Len() > MaxAnonymousConns {
		oldest = a.order.Remove(a.order.Front()).(*Conn)
		delete(a.elements, oldest)
	}
	return oldest
}

func (a *anonymousConns) remove(c *Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.elements[c]; e != nil {
		a.order.Remove(e)
		delete(a.elements, c)
	}
}
