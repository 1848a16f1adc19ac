package auth

import (
	"bytes"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// MaxAnonymousBody is the size above which a request without valid credentials is refused where it enters, and not parsed or forwarded.
const MaxAnonymousBody = 128 << 10

// SignIn is what a connection has proven to the node that it is connected to. The leader still verifies every request.
type SignIn struct {
	accessKey []byte
	key       string // its ID
	changes   int64  // of the records, when the key was last seen to be valid
	Token     TokenCache

	delayed, released bool // the current request
}

// Screen lifts the bounds of an anonymous connection at its first valid credentials, and slows down guessing. It reports whether to serve a request now.
// A request that is not served must be refused if there is an error; otherwise the session presents it again after a delay.
func (g *Guard) Screen(s *remoting.Session, c *protocol.Command, in *SignIn) (serve bool, refuse error) {
	state := g.loop.Admission()
	accessKey, _ := c.Ext.Get(protocol.FieldAccessKey)
	signed, from := len(accessKey) > 0, s.Remote().Addr()
	switch {
	case signed && in.proves(state, accessKey):
		return true, nil
	case signed && !in.released && (in.delayed || g.failures.Exceeded(from)):
		in.delay(s)
		return false, nil
	}
	in.delayed, in.released = false, false
	connection := IdentityOf(s)
	id, _ := g.Authenticate(&connection, &in.Token, c)
	err := admission.Authenticated(g.loop.Admission(), &id)
	switch {
	case err == nil:
		s.SignIn()
		if signed {
			in.accessKey, in.key, in.changes = bytes.Clone(accessKey), id.Key, state.Records.Changes()
		}
		return true, nil
	case signed:
		g.failures.Add(admission.Classic, from)
	}
	if len(c.Body) > MaxAnonymousBody {
		return false, err
	}
	return true, nil
}

// Screens reports whether requests of clients go through Screen.
func (g *Guard) Screens() bool {
	return g.loop.Admission().Authentication == config.AuthenticationRequired
}

// proves reports whether the connection has already signed in with accessKey, and the key that it used is still valid.
func (in *SignIn) proves(state *admission.State, accessKey []byte) bool {
	if !bytes.Equal(accessKey, in.accessKey) {
		return false
	}
	if changes := state.Records.Changes(); changes != in.changes {
		if _, keys := state.KeysOf(accessKey); !slices.ContainsFunc(keys, func(k admission.Key) bool { return k.ID == in.key }) {
			return false
		}
		in.changes = changes
	}
	return true
}

// delay makes the session serve the current request again after admission.GuessDelay.
func (in *SignIn) delay(s *remoting.Session) {
	s.Block()
	if in.delayed {
		return
	}
	in.delayed = true
	time.AfterFunc(admission.GuessDelay, func() {
		s.Run(func() {
			in.released = true
			s.Release()
		})
	})
}
