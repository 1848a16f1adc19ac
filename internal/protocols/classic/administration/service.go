package administration

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// Options are the functions of the server that requests call.
type Options struct {
	// Settings are the broker's settings by their RocketMQ names (GET_BROKER_CONFIG).
	Settings func() map[string]string
	// Describe lists all settings with their sources (DESCRIBE_SETTINGS).
	Describe func() []protocol.Setting
	// Set changes settings by their RocketMQ names, all or none (UPDATE_BROKER_CONFIG).
	Set func(ctx context.Context, changes map[string]string, by *broker.Caller) error
	// SetOnShard is Set for a request that names one of several shards. The remark says what has also changed on the other shards.
	SetOnShard func(ctx context.Context, shard string, changes map[string]string, by *broker.Caller) (remark string, err error)
	// API answers an HTTP request of the API with its response (CALL_API); may be nil.
	API func(ctx context.Context, by *broker.Caller, request []byte) ([]byte, error)
	// Publish routes a message in JSON from an exchange, and returns its copies in JSON (PUBLISH); may be nil.
	Publish func(ctx context.Context, by *broker.Caller, exchange string, message []byte) ([]byte, error)
	// Control gives a frame to [Service.ServeShared] of the control shard's leader. It is set for the other shards of a cluster.
	Control func(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error)
	// Settle waits for the other shards to have a change. It is set for the control shard.
	Settle func(context.Context)
	// Followers lists the other replicas that are up, without their offsets (GET_BROKER_HA_STATUS); may be nil.
	Followers func(context.Context) []protocol.HAConnectionInfo
	// Started is when the process began.
	Started time.Time
}

// Service serves the requests of one shard's port. Its methods may block, and any goroutine may call them.
type Service struct {
	b         *broker.Broker
	names     NameServer
	storeHost func(*remoting.Session) netip.AddrPort
	users     func() *access.Service
	opts      Options
	handlers  map[int32]handler
}

// New makes a service. storeHost gives the broker's address as the client of a connection can reach it. names and users may be nil.
func New(b *broker.Broker, names NameServer, storeHost func(*remoting.Session) netip.AddrPort, users func() *access.Service, o Options) *Service {
	s := &Service{b: b, names: names, storeHost: storeHost, users: users, opts: o, handlers: maps.Clone(handlers)}
	if names != nil && o.Control == nil { // the leader of another shard may know old routes
		for _, code := range names.Codes() {
			if names.Blocks(code) {
				s.handlers[code] = changeNames
			}
		}
	}
	s.share()
	return s
}

// Codes lists the request codes that the service has handlers for.
func (s *Service) Codes() iter.Seq[int32] { return maps.Keys(s.handlers) }

// Serve answers an admitted request with one of [Service.Codes]. The handler may change c.
func (s *Service) Serve(ctx context.Context, session *remoting.Session, by *broker.Caller, c *protocol.Command) *protocol.Command {
	r := &request{Command: c, Service: s, s: session, caller: by}
	if s.changesShard(c.Code) {
		if err := s.b.ConfirmLead(ctx); err != nil {
			return r.fail(err)
		}
	}
	return s.handlers[c.Code](ctx, r)
}

// changesShard reports whether a request changes definitions or offsets in this shard. The API confirms the lead by itself.
func (s *Service) changesShard(code int32) bool {
	if codes.Has(code, codes.Shared) {
		return s.opts.Control == nil && !codes.Has(code, codes.Repeatable) && code != protocol.ReqCallApi
	}
	return codes.RuleOf(code).Action == admission.ChangeOffsets
}

// request is a command with its sender, and the service that serves it.
type request struct {
	*protocol.Command
	*Service
	s      *remoting.Session // nil if another shard has forwarded the request
	caller *broker.Caller
}

// admin returns the broker's administrative operations, with the rights of the request's sender.
func (r *request) admin() *admin.Admin { return r.b.Admin(r.caller) }

// ok is the answer of a request that succeeded.
func (r *request) ok() *protocol.Command { return r.Reply(protocol.RespSuccess, "") }

// fail is the answer of a request that did not.
func (r *request) fail(err error) *protocol.Command {
	return codes.Failure(r.b, r.Command, err)
}

// json is a successful answer with a body.
func (r *request) json(body []byte) *protocol.Command {
	a := r.ok()
	a.Body = body
	return a
}

// admitNames asks admission for the names in the body of a request with the flag [codes.NamesLater].
func admitNames[T any](r *request, kind admission.Kind, items []T, name func(T) string) error {
	for _, item := range items {
		if err := r.b.Admit(r.caller, admission.CreateOrChange, kind.Named(name(item))); err != nil {
			return err
		}
	}
	return nil
}
