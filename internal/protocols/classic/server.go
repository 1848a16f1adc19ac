package classic

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/classic/administration"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// NameServer is the name server of the same process.
type NameServer interface {
	administration.NameServer
	// Closed says that a connection has ended.
	Closed(s *remoting.Session)
}

// Options configure the server of the classic protocol.
type Options struct {
	Broker     *broker.Broker
	NameServer NameServer // may be nil
	// StoreHost is the broker's address as the client of a connection can reach it.
	StoreHost func(s *remoting.Session) netip.AddrPort
	// Access returns the use cases of users on this node's replica of the control shard; may be nil.
	Access func() *access.Service
	// Failures are the node's failed sign-ins. Default: those of this port alone.
	Failures *admission.Failures
	// RefusePlainSecrets refuses tokens that come without TLS from beyond loopback.
	RefusePlainSecrets bool
	Admin              administration.Options
	// Proxy is used only if its Dial is set.
	Proxy proxy.Options
	Log   *slog.Logger
}

// Server serves the classic protocol on the port of one shard.
type Server struct {
	opts     Options
	b        *broker.Broker
	table    map[int32]*handler
	lowCodes [codes.TableSize]*handler // spares sends and pulls the map lookup
	ctx      context.Context           // ends with the server
	cancel   context.CancelFunc

	parsers sync.WaitGroup // of large heartbeats
	parsing chan struct{}  // taken by the one that runs

	admin *administration.Service
	node  *proxy.Node // nil: the node is alone
}

// New returns a server for the classic protocol.
func New(o Options) *Server {
	o.Failures = cmp.Or(o.Failures, new(admission.Failures))
	d := &Server{opts: o, b: o.Broker, parsing: make(chan struct{}, 1)}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.admin = administration.New(o.Broker, o.NameServer, o.StoreHost, o.Access, o.Admin)
	d.table = d.handlers()
	for code := range d.lowCodes {
		d.lowCodes[code] = d.table[int32(code)]
	}
	if o.Proxy.Dial != nil {
		d.node = proxy.Start(d.ctx, o.Broker, cmp.Or(o.Log, slog.New(slog.DiscardHandler)), o.Proxy)
	}
	return d
}

// Close ends what administrative requests are still doing, and the streams to other nodes.
func (d *Server) Close() {
	d.cancel()
	d.parsers.Wait()
	if d.node != nil {
		d.node.Wait()
	}
}

// Accept serves a stream from another node: see [proxy.Node.Accept].
func (d *Server) Accept(conn net.Conn, srv *remoting.Server) { d.node.Accept(conn, srv) }

// ServeShared answers a request from another shard: see [administration.Service.ServeShared].
func (d *Server) ServeShared(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error) {
	return d.admin.ServeShared(ctx, by, frame)
}
