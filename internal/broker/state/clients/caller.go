package clients

import (
	"cmp"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/message"
)

// Identity is the part of a Caller that nodes forward.
type Identity = admission.Identity

// Caller is the origin of a request. A protocol handler keeps one Caller for each connection and passes it with every call. It is safe for
// concurrent use.
type Caller struct {
	Identity
	Host  netip.AddrPort // the broker's address as it is told to the caller, and stored with its messages
	Peer  Peer           // nil if the broker cannot send requests to the caller, which then cannot join a group
	Relay *Relay         // how it reaches the leader of a cluster; nil on a single server

	Calls sync.Map // the broker's: blocking calls of this caller that may wait for messages

	shared *Caller // see As

	client atomic.Pointer[Client]
	name   atomic.Pointer[callerName]

	// The following fields are used by Senders.
	sender atomic.Int64     // txn.Sender; 0 before the first heartbeat, which may come after the first send, or never (VIP port)
	listed atomic.Bool      // it has brought a half message, or has ended
	left   atomic.Bool      // a producer has unregistered, so only heartbeats show which producers remain
	asked  atomic.Int64     // ms, when it got the first check since its last answer; 0: it got none
	from   message.Position // none of its half messages lies before; set when it is listed

	sending      atomic.Pointer[[]*SendingGroup] // replaced under Senders.mu
	disconnected bool                            // guarded by Senders.mu
	usesOffsets  atomic.Bool
}

// callerName caches the result of Actor for as long as the caller's client stays the same.
type callerName struct {
	of   *Client
	text string
}

// As returns a caller on the same connection with another identity, for protocols in which each request has its own credentials.
func (c *Caller) As(id Identity) *Caller {
	return &Caller{Identity: id, Host: c.Host, Peer: c.Peer, Relay: c.Relay, shared: c.connection()}
}

// connection is the caller that has the state of the connection.
func (c *Caller) connection() *Caller {
	if c.shared != nil {
		return c.shared
	}
	return c
}

// Client returns the client that the caller's last heartbeat named, or nil before the first heartbeat.
func (c *Caller) Client() *Client { return c.connection().client.Load() }

// RecordOffsetUse records that the caller's connection has read or committed the offsets of a group, which broadcast members do not need to do.
func (c *Caller) RecordOffsetUse() {
	if !c.UsesOffsets() {
		c.connection().usesOffsets.Store(true)
	}
}

// UsesOffsets reports whether [Caller.RecordOffsetUse] was called.
func (c *Caller) UsesOffsets() bool { return c.connection().usesOffsets.Load() }

// IsTool reports whether the caller has shown no sign of being a client: neither a heartbeat nor a half message.
func (c *Caller) IsTool() bool { return c.Client() == nil && !c.connection().listed.Load() }

// Actor returns the name under which the caller's changes are logged.
func (c *Caller) Actor() string {
	client := c.Client()
	if n := c.name.Load(); n != nil && n.of == client {
		return n.text
	}
	n := &callerName{client, Actor(client, c.Addr)}
	switch {
	case !c.Addr.IsValid(): // it is in this process
		n.text = cmp.Or(c.User, client.Name(), c.Protocol)
	case c.User != "":
		n.text = c.User + " (" + n.text + ")"
	}
	c.name.Store(n)
	return n.text
}

// Actor returns the name under which the changes of a client at an address are logged. c may be nil.
func Actor(c *Client, from netip.AddrPort) string {
	if c == nil {
		return from.String()
	}
	return c.ID + " at " + from.String()
}
