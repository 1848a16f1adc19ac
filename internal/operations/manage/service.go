package manage

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Options say what is managed.
type Options struct {
	Broker  *broker.Broker // this node's of the control shard
	Cluster *Cluster       // nil for a single server
	// Host is the address that is stored with the messages of a shard that this node leads. It may be nil.
	Host func(shard string) netip.AddrPort
	// Settings lists those of the process, and Set changes them. They may be nil.
	Settings func() []protocol.Setting
	Set      func(context.Context, map[string]string, *broker.Caller) error
}

// Cluster is the way to the other nodes.
type Cluster struct {
	Shards func() []string // the control shard first
	Leader func(shard string) broker.Leader
	Borrow func(shard string) (b *broker.Broker, release func()) // this node's, or nil
	Settle func(context.Context)                                 // waits a moment for all shards to have what the control shard has
	// Dial opens an authenticated stream on which the other node serves HTTP, with [Service.ServeCall].
	Dial     func(ctx context.Context, node uint64) (net.Conn, error)
	Operator func() cluster.Operator // of this node
}

// Service has the use cases. Its methods may block, and be called by any goroutine.
type Service struct {
	opts     Options
	nodes    *http.Transport // the host of a URL is a node's id
	gaveUp   sync.Map        // by shard: when a request last waited in vain for its leader
	changing chan struct{}   // taken by who reads a configuration to change it
	resends  resends
}

// New makes a service.
func New(o Options) *Service {
	m := &Service{opts: o, changing: make(chan struct{}, 1)}
	m.nodes = &http.Transport{DialContext: m.dial, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute, DisableCompression: true}
	return m
}

// Close ends what runs in the background. It may be called twice.
func (m *Service) Close() error {
	m.resends.close()
	m.nodes.CloseIdleConnections()
	return nil
}

// shards names them all, the control shard first.
func (m *Service) shards() []string {
	if m.opts.Cluster == nil {
		return []string{m.opts.Broker.Config().Name}
	}
	return m.opts.Cluster.Shards()
}

// led names the shards that have a leader or, if none has, all.
func (m *Service) led() []string {
	all := m.shards()
	if some := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return m.leader(name).ID == 0 }); len(some) > 0 {
		return some
	}
	return all
}

// Control names the shard whose log has what concerns the whole cluster.
func (m *Service) Control() string { return m.shards()[0] }

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}

// is says whether an error is a refusal for one of some reasons.
func is(err error, reasons ...refusal.Reason) bool {
	return err != nil && slices.Contains(reasons, refusal.Of(err).Reason)
}
