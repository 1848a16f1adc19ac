package frontend

import (
	"container/list"
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// The bounds of a connection that has not shown valid credentials, while require-authentication is true.
const (
	SignInTime        = remoting.DefaultSignInTime
	MaxAnonymousBytes = 64 << 10
	MaxAnonymousConns = 1024 // of each protocol, so that a flood on one port closes no connection of another
)

// expectSignIn applies the bounds to a new connection, unless it needs no credentials or has a valid certificate.
func (c *Conn) expectSignIn() {
	l := c.listener
	if !l.requiresAuthentication() || l.Gateway.Catalog().Authenticated(&c.identity) {
		return
	}
	c.anonymous.Store(true)
	if !l.protocol.OwnSignInTime {
		c.signInTimer = panics.AfterFunc(l.Log, SignInTime, func() {
			if c.MustSignIn() {
				c.Abort(ErrNotSignedIn)
			}
		})
	}
	if oldest := l.anonymous.add(c); oldest != nil {
		oldest.evict()
	}
}

// evict closes the connection to admit a newer one. Its reader must get no timeout, which an HTTP handler would answer with a wrong cause.
func (c *Conn) evict() {
	c.report(ErrNotSignedIn)
	c.SetWriteDeadline(time.Now()) // so that closing a TLS connection does not wait for a write
	c.Conn.Close()
}

// MustSignIn reports whether the connection still lacks required credentials.
func (c *Conn) MustSignIn() bool { return c.anonymous.Load() && c.listener.requiresAuthentication() }

// SignedIn lifts the bounds of a connection without credentials.
func (c *Conn) SignedIn() {
	if !c.anonymous.Swap(false) {
		return
	}
	c.listener.anonymous.remove(c)
	if c.signInTimer != nil {
		c.signInTimer.Stop()
	}
}

// SlowGuessing must follow each check of a secret or a signature. It counts a failure, and waits if the address has had too many.
// It also delays a right guess, because otherwise the delay would tell the result.
func (l *Listener) SlowGuessing(ctx context.Context, from netip.Addr, failed bool) {
	exceeded := l.Failures.Exceeded(from)
	if failed {
		l.Failures.Add(l.protocol.Name, from)
	}
	if exceeded {
		period.Sleep(ctx, admission.GuessDelay)
	}
}

// SignInWithSecret is [Conn.SignIn] for a secret that the client has sent as it is.
func (c *Conn) SignInWithSecret(user, secret string) broker.Identity {
	return c.SignIn(c.listener.Gateway.Catalog().KeyWith(user, secret))
}

// SignIn records the result of a sign-in, and returns the identity of the connection's further requests. key is the ID of the user's key that the
// client has proven. It is empty after a failure, and the identity is then anonymous.
func (c *Conn) SignIn(user, key string) broker.Identity {
	l, id := c.listener, broker.Identity{Protocol: c.identity.Protocol, Addr: c.identity.Addr}
	l.SlowGuessing(c.waits, id.Addr.Addr(), key == "")
	if key == "" {
		id.Failure, id.Claimed = admission.WrongKey, user
		_ = l.Gateway.Catalog().Admit(&broker.Caller{Identity: id}, admission.Connect, admission.Client.Any()) // Admit records the failed sign-in
		return id
	}
	id.User, id.Key = user, key
	c.SignedIn()
	return id
}

// anonymousConns are the connections of a protocol that have to sign in.
type anonymousConns struct {
	mu       sync.Mutex
	order    list.List // of *Conn, the oldest first
	elements map[*Conn]*list.Element
}

// add returns the oldest connection if there are too many now. Refusing the newest would let idle connections keep everybody out.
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
