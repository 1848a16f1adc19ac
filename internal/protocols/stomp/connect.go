package stomp

import (
	"cmp"
	"crypto/rand"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// The server takes the client's intervals of heart-beats, but none below a second.
var offeredHeartBeat = frame.HeartBeat{Send: time.Second, Receive: time.Second}

// silentIntervals is for how many intervals of its heart-beats a client may send nothing.
const silentIntervals = 3

func (c *connection) connect(r *request) error {
	version, err := frame.NegotiateVersion(r.Frame)
	if err != nil {
		return fatal("Version mismatch", "Supported versions are %s", frame.Supported)
	}
	c.out.version = version
	c.parser.SetVersion(version)
	wanted, err := frame.ParseHeartBeat(r.Frame)
	if err != nil {
		return fatal("Bad CONNECT", "%v", err)
	}
	host, _ := r.Get("host")
	if len(host) > wire.MaxShortString {
		return fatal("Bad CONNECT", "the virtual host has %d bytes, the limit is %d", len(host), wire.MaxShortString)
	}
	id, err := c.signIn(r)
	if err != nil {
		return fatal("Bad CONNECT", "Access refused for user '%.255s': %v", c.user, err)
	}
	c.client, c.session = c.opts.Queues.Connect(id, cmp.Or(host, queues.DefaultHost)), "session-"+rand.Text()
	c.publisher = c.client.NewPublisher(c.work)
	c.publisher.WaitForSpace(c.isStillThere)
	c.transactions = transactions{open: map[string]*transaction{}, memory: c.beginRequest(c.work)}
	beat := offeredHeartBeat.Negotiate(wanted)
	c.stream.IdleTime = silentIntervals * beat.Receive
	c.out.send(&frame.Frame{Command: frame.Connected, Headers: []frame.Header{
		header("server", "MetaQ/"+c.opts.Version), header("session", c.session), header("heart-beat", beat.String()), header("version", string(version)),
	}})
	if beat.Send > 0 {
		c.Go(func() error {
			for period.Sleep(c.live, beat.Send/2) {
				c.out.send(nil)
			}
			return nil
		})
	}
	return nil
}

// isStillThere decides whether a message waits for disk space. The connection may not be read meanwhile, so only a write shows that the client has left.
func (c *connection) isStillThere(blockedBy error) bool {
	return blockedBy != nil && c.out.send(nil) && c.live.Err() == nil
}

// signIn checks the client's credentials. Without a login, the client is the owner of its certificate, or else a guest.
func (c *connection) signIn(r *request) (broker.Identity, error) {
	id := c.Identity()
	login, hasLogin := r.Get("login")
	if hasLogin {
		passcode, _ := r.Get("passcode")
		id = c.SignInUnlessGuest(login, passcode)
	}
	if c.actsForOthers && id == c.Identity() { // a browser shows its certificate for any page, and a proxy for any client
		id = admission.ConnectionIdentity(id.Protocol, id.Addr, "", nil)
	}
	c.user = cmp.Or(login, id.User, frontend.Guest)
	return id, c.opts.Listener.Gateway.Catalog().Admit(&broker.Caller{Identity: id}, admission.Connect, admission.Client.Any())
}
