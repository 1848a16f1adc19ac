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
	// Name identifies the protocol in client identities and metric labels. If the protocol has a dedicated port, Name is also the name of
	// its listener and the NAME in the setting NAME-port.
	Name string
	// Traits tell the broker how to treat the protocol's clients. Package admission defines the traits of the built-in protocols.
	Traits admission.Traits
	// PortHelp is the help text of the server setting that chooses the protocol's port.
	PortHelp string
	// IdleTime is how long a connection may be idle, unless the setting idle-timeout is longer.
	IdleTime time.Duration
	// HasOwnSignInTimeout turns off the [SignInTimeout] timer, for a protocol whose own timeouts close connections that do not sign in.
	HasOwnSignInTimeout bool
	// HTTPPrefix is the beginning of the HTTP requests that the protocol serves on its dedicated port, such as those for a WebSocket.
	HTTPPrefix string
	// Open creates the protocol's server on a listener.
	Open func(*Listener) Server
}

// Server serves the connections of a [Listener].
type Server interface {
	// Run serves until ctx ends, and then lets requests finish for at most [ShutdownTimeout]. It is called once.
	Run(ctx context.Context) error
}

// ShutdownTimeout is how long shutdown waits for requests in flight.
const ShutdownTimeout = 2 * time.Second

// Options contains the dependencies and settings that all protocols of a node share.
type Options struct {
	// Gateway is the cluster's messaging API. It is nil while the node is starting and has no broker yet. Connections need not sign in
	// during that time.
	Gateway *gateway.Gateway
	// Failures counts the failed sign-ins of the whole node. If it is nil, the listener counts only its own.
	Failures    *admission.Failures
	RequireTLS  bool
	IdleTimeout time.Duration
	// RefusePlainSecrets refuses passwords and tokens that come without TLS from beyond loopback.
	RefusePlainSecrets bool
	// Endpoints maps the ID of each node to the host:port at which a client reaches the named protocol on that node. local is the address
	// that the client connected to.
	Endpoints func(protocol string, local netip.AddrPort) map[uint64]string
	Log       *slog.Logger // default: nothing is logged
}
