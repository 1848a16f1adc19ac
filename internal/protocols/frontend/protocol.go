package frontend

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/gateway"
)

// Protocol describes a client protocol.
type Protocol struct {
	// Name is that of its identities, its metrics' label and, if it has a port of its own, its listener and the setting NAME-port.
	Name string
	// Traits say how the broker treats its clients. Package admission has those of the built-in protocols.
	Traits admission.Traits
	// PortHelp describes the setting NAME-port.
	PortHelp string
	// IdleTime is how long a connection may be idle, unless idle-timeout is longer.
	IdleTime time.Duration
	// OwnSignInTime means that the protocol's own time limits end a connection that has not signed in.
	OwnSignInTime bool
	// Open makes the protocol's server.
	Open func(*Listener) Server
}

// Server serves the connections of a [Listener].
type Server interface {
	// Run serves until ctx ends, and then lets requests finish for at most [DrainTime]. It is called once.
	Run(ctx context.Context) error
}

// DrainTime is how long a stop waits for the requests that are under way.
const DrainTime = 2 * time.Second

// Options are what all protocols of a node share.
type Options struct {
	// Gateway is nil while the node has no broker yet. No connection has to sign in then.
	Gateway *gateway.Gateway
	// Failures are the node's failed sign-ins. Default: those of this listener alone.
	Failures    *admission.Failures
	RequireTLS  bool
	IdleTimeout time.Duration
	// Endpoints returns, by node, the host:port at which a client reaches a protocol's port. local is the address that the client has connected to.
	Endpoints func(protocol string, local netip.AddrPort) map[uint64]string
	Log       *slog.Logger // default: nothing is logged
}
