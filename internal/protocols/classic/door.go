package classic

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/spooled"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// NameServer is the name server of the same process.
type NameServer interface {
	// Codes are the requests that it serves.
	Codes() []int32
	// Blocks says whether a request may need the disk.
	Blocks(code int32) bool
	// Serve answers a request; c is valid only meanwhile.
	Serve(s *remoting.Session, c *protocol.Command) *protocol.Command
	// Closed says that a connection has ended.
	Closed(s *remoting.Session)
}

// Options say what a door serves.
type Options struct {
	Broker     *broker.Broker
	NameServer NameServer     // may be nil
	Memory     *memory.Budget // of the node's requests; may be nil
	// StoreHost is the broker's address as the client of a connection can reach it.
	StoreHost func(s *remoting.Session) netip.AddrPort
	// Settings are the broker's settings by their RocketMQ names (GET_BROKER_CONFIG).
	Settings func() map[string]string
	// Describe lists all settings with their sources (DESCRIBE_SETTINGS).
	Describe func() []protocol.Setting
	// Set changes settings by their RocketMQ names, all or none (UPDATE_BROKER_CONFIG).
	Set func(ctx context.Context, changes map[string]string, by *broker.Caller) error
	// API answers an HTTP request of the API with its response (CALL_API); may be nil.
	API func(ctx context.Context, by *broker.Caller, request []byte) ([]byte, error)
	// Access returns the use cases of users on this node's replica of the control shard; may be nil.
	Access func() *access.Service
	// Dial opens a stream to [Door.Accept] of another node. It is set if, and only if, the broker has other replicas.
	Dial func(ctx context.Context, node uint64) (net.Conn, error)
	// Leader is set where the node has no replica of the door's shard, and never names this node. Broker is then any other, and serves nothing.
	Leader func() broker.Leader
	// SetOnShard is Set for a request that names one of several shards. The note says what has changed on the others too.
	SetOnShard func(ctx context.Context, shard string, changes map[string]string, by *broker.Caller) (note string, err error)
	// Control gives a frame to [Door.ServeShared] of the control shard's leader. It is set for the other shards of a cluster.
	Control func(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error)
	// Settle waits for those to have a change. It is set for the control shard.
	Settle func(context.Context)
	// Followers lists the other replicas that are up, without their offsets (GET_BROKER_HA_STATUS); may be nil.
	Followers func(context.Context) []protocol.HAConnectionInfo
	// OlderDetail finds protocol.FieldDetail for a refusal of a leader whose release sets none; may be nil.
	OlderDetail func(*protocol.Command) string
	// Spool takes the sends to available topics for Shard, the door's, while no leader is in reach; may be nil.
	Spool spooled.Keeper
	Shard string
	// RefreshRoute says whether a topic is available, and then brings its route in NameServer up to this node's replica. It is set for the control shard.
	RefreshRoute func(topic string) bool
	// Hold is how long a request then waits for a leader, for the answer of one that was replaced, or for the next to settle it; 2 s when zero.
	Hold time.Duration
	// Started is when the process began.
	Started time.Time
	Log     *slog.Logger
}

// Door serves the classic protocol.
type Door struct {
	opts     Options
	b        *broker.Broker
	table    map[int32]*codeRule
	lowCodes [len(lowCodeFlags)]*codeRule // spares sends and pulls the map lookup
	ctx      context.Context              // ends with the door
	cancel   context.CancelFunc

	parsers sync.WaitGroup // of large heartbeats
	parsing chan struct{}  // taken by the one that runs

	failures admission.Failures

	replica *replica // nil: the node is alone
}

// New makes a door.
func New(o Options) *Door {
	d := &Door{opts: o, b: o.Broker, parsing: make(chan struct{}, 1)}
	if d.opts.Log == nil {
		d.opts.Log = slog.New(slog.DiscardHandler)
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.table = d.handlers()
	for code := range d.lowCodes {
		d.lowCodes[code] = d.table[int32(code)]
	}
	if o.Dial != nil {
		if o.Leader == nil {
			d.opts.Leader = o.Broker.Leader
		}
		d.replica = &replica{hold: cmp.Or(o.Hold, defaultHold), memory: cmp.Or(o.Memory, memory.New(memory.DefaultLimit)), proxies: map[*proxy]struct{}{}}
		d.replica.running.Go(d.follow)
		d.replica.running.Go(func() { d.keepMark(o.Leader == nil) })
	}
	return d
}

// Close ends what cold requests are still doing, and the streams to other nodes.
func (d *Door) Close() {
	d.cancel()
	d.parsers.Wait()
	if d.replica != nil {
		d.replica.running.Wait()
	}
}

// handler serves one request code, in one of the two ways.
type handler struct {
	hot  func(w *worker, conn *conn, c *protocol.Command) error // an error is answered
	cold func(ctx context.Context, r *request) *protocol.Command
	// reads says that cold may wait for the budget of reads.
	reads bool
}

// request is a cold request: a copy of what came, and whom to answer.
type request struct {
	*protocol.Command
	d      *Door
	s      *remoting.Session
	caller *broker.Caller
}

// admin is the administration for who asked.
func (r *request) admin() *admin.Admin { return r.d.b.Admin(r.caller) }

// ok is the answer of a request that succeeded.
func (r *request) ok() *protocol.Command { return r.Reply(protocol.RespSuccess, "") }

// fail is the answer of a request that did not.
func (r *request) fail(err error) *protocol.Command {
	return refusalOf(r.Command, outcome(r.d.b.Refusal, err))
}

// json is a successful answer with a body.
func (r *request) json(body []byte) *protocol.Command {
	a := r.ok()
	a.Body = body
	return a
}
