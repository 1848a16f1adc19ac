package manage

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Options are what the use cases need besides the shards. All may be nil.
type Options struct {
	// RouteAge is how long producers may use their old routes. It and Throttled are for RunResizes.
	RouteAge  func() time.Duration
	Throttled *slog.Logger
	InLayout  func(shard string) bool
	Settle    func(context.Context) // waits a moment for all shards to have what the control shard has
	// Settings lists the settings of the process, and Set changes them.
	Settings func() []protocol.Setting
	Set      func(context.Context, map[string]string, *broker.Caller) error
	// Retention says what changes of settings would do to the retention of each shard.
	Retention func(map[string]string) (map[string]RetentionChange, error)
	// Host is the store host of a shard's messages.
	Host func(shard string) netip.AddrPort
	// ForgetShard deletes the settings of a shard that is dropped.
	ForgetShard func(ctx context.Context, shard string) error
	// Anonymous lists the addresses of this node's clients that have no key, and are in no group.
	Anonymous func() []string
	// Assignment returns the partition assignment of a Kafka group.
	Assignment func(group string) Assignment
	Bindings   Bindings
}

// Bindings is what a change of a topic's shape, or of authentication, has to know about routing.
type Bindings interface {
	// Of names the bindings from and to a topic.
	Of(topic string) []string
	// Progress measures the bindings of a topic in a shard that this node leads, in the queues from one on.
	Progress(b *broker.Broker, topic string, fromQueue int32) []sample.Binding
	// StoppedByAuthentication names the bindings and dead-letter exchanges that would stop if authentication were required.
	StoppedByAuthentication() []string
}

// Service has the administrative use cases. Its methods may block, and are safe for concurrent use.
type Service struct {
	opts     Options
	router   *leader.Router
	catalog  *broker.Broker // this node's broker of the control shard
	changing chan struct{}  // a lock that serializes changes of configurations
}

// New creates a service, and adds its operations to the router.
func New(router *leader.Router, o Options) *Service {
	m := &Service{opts: o, router: router, catalog: router.Catalog(), changing: make(chan struct{}, 1)}
	m.catalog.SetGuard(m.refuseLoss, m.orderNeeds)
	for _, define := range handlers {
		define(m)
	}
	return m
}

// shards returns the names of all shards, the control shard first.
func (m *Service) shards() []string { return m.router.Shards() }

// Control returns the name of the control shard, whose log has the cluster-wide state.
func (m *Service) Control() string { return m.router.Control() }

// Settle waits briefly for all shards to catch up with the control shard.
func (m *Service) Settle(ctx context.Context) {
	if m.opts.Settle != nil {
		m.opts.Settle(ctx)
	}
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
