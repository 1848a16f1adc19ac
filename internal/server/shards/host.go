package shards

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/classic"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Options are what a host needs of its node.
type Options struct {
	Node     *cluster.Node
	Router   *leader.Router
	Control  *broker.Broker
	Classic  *classic.Server // the control shard's classic protocol handler
	Settings daemon.Settings // with the ports that are open
	Listen   func(network, address string) (net.Listener, error)
	Requests context.Context // ends when a stop waits for requests no longer

	// How the parts of a shard are made. The host adds what connects them.
	Broker         func(shard string) broker.Options
	ClassicOptions func(shard string) classic.Options
	Connections    remoting.Options

	Added     func(shard string)                                // routes may name it now
	Dropped   func(shard string)                                // routes must not name it any more
	Register  func(ctx context.Context, b *broker.Broker) error // runs while b leads
	Forward   func(ctx context.Context, b *broker.Broker) error // likewise
	Refresh   func()                                            // puts the settings and the layout of the control shard's log into force
	HasQueues func() bool                                       // without queues and exchanges, changes ignore the leases of AwaitCurrent
	Log       *slog.Logger
}

// Host runs a node's shards other than the control shard. A single server has a nil Host, which has no shards.
type Host struct {
	opts   Options
	adding sync.Mutex                      // held while units are added
	units  atomic.Pointer[[]*unit]         // of the shards that have a port here
	routed atomic.Pointer[map[string]bool] // the shards in the routes; replaced under adding
	names  atomic.Pointer[shardNames]
	open   atomic.Pointer[openShards]
	layout LayoutCache
	lease  lease
	grants grants

	routedNames atomic.Pointer[[]string] // replaced under adding
}

// New creates a host, before the control shard serves.
func New(o Options) *Host {
	h := &Host{opts: o, lease: lease{wanted: make(chan struct{}, 1)}, grants: grants{ends: map[uint64]time.Time{}}}
	h.lease.latest.Store(&renewal{replaced: make(chan struct{})})
	h.units.Store(new([]*unit))
	h.routed.Store(new(map[string]bool))
	o.Control.Registry.Sharing.Placer = placer{h}
	o.Control.Registry.Sharing.Shards = func() []string { return sharingShards(Layout(o.Control)) }
	o.Control.Registry.Sharing.CheckUnused = h.checkUnused
	o.Control.AddDuty(broker.Duty{Begin: h.takeOver, Run: h.sweep})
	h.handleOperations()
	h.route(Layout(o.Control).Names())
	return h
}

// takeOver makes sure that the first route of a new leader has all shards.
func (h *Host) takeOver(ctx context.Context) error {
	h.inheritGrants()
	if err := h.opts.Node.LayOut(ctx); err != nil {
		return err
	}
	h.addUnits()
	return nil
}

// recordFailure reports that a shard does not run on this node, and logs the cause if it is new.
func (h *Host) recordFailure(shard string, err error) {
	if h.opts.Node.Failures()[shard] != err.Error() {
		h.opts.Log.Error("a shard cannot run on this node; the others are served, and it is tried again", "shard", shard, "error", err)
	}
	h.opts.Node.RecordFailure(shard, err)
}

func (h *Host) all() []*unit {
	if h == nil {
		return nil
	}
	return *h.units.Load()
}

// Run runs the shards until ctx ends.
func (h *Host) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error {
		h.renewLease(ctx)
		return nil
	})
	for ctx.Err() == nil {
		changed := layouts.Changed(h.opts.Control.Records)
		var again <-chan time.Time
		h.opts.Node.Refresh()
		h.opts.Refresh()
		if dropped, added := h.dropUnits(), h.addUnits(); !dropped || !added {
			again = time.After(minReopenPause)
		} else if h.closeUnusedPorts() {
			again = time.After(forwardTime / 8)
		}
		for _, u := range h.all() {
			if u.stop == nil {
				g.Go(u.start(ctx))
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
	return g.Wait()
}

// Close closes replicas and ports. Run must have ended.
func (h *Host) Close() (err error) {
	for _, u := range h.all() {
		err = errors.Join(err, u.closeReplica(), u.port.Close())
	}
	return err
}

// unitNames lists the shards that have a port on this node.
func (h *Host) unitNames() (names []string) {
	for _, u := range h.all() {
		names = append(names, u.name)
	}
	return names
}

// Brokers returns the brokers of the open replicas. A broker may be closed at any time: see Borrow.
func (h *Host) Brokers() (list []*broker.Broker) {
	for _, u := range h.all() {
		if r := u.replica.Load(); r != nil {
			list = append(list, r.broker)
		}
	}
	return list
}

// Borrow returns the broker of a shard, which stays open until release is called; nil if this node has no replica.
func (h *Host) Borrow(shard string) (b *broker.Broker, release func()) {
	if r := h.borrow(shard); r != nil {
		return r.broker, r.users.Done
	}
	return nil, func() {}
}

func (h *Host) borrow(shard string) *replica {
	for _, u := range h.all() {
		if u.name == shard {
			return u.borrow()
		}
	}
	return nil
}

// Leader returns the leader of a shard.
func (h *Host) Leader(shard string) broker.Leader {
	for _, u := range h.all() {
		if u.name == shard {
			return u.leader()
		}
	}
	if h == nil || !(*h.routed.Load())[shard] {
		return broker.Leader{}
	}
	return h.distantLeader(shard)
}

// Configure gives all brokers the configuration of the control shard.
func (h *Host) Configure() {
	for _, u := range h.all() {
		u.configure()
	}
}

// Ready returns an error if a replica on this node trails its leader or cannot store anything. One shard without a leader is no error,
// because that would take all nodes out of a load balancer.
func (h *Host) Ready() error {
	if h == nil {
		return nil
	}
	if err := h.opts.Node.CaughtUp(); err != nil {
		return refusal.New(refusal.Unavailable, "this node has not caught up in all its shards: %v; see metaq cluster status", err)
	}
	select {
	case <-h.opts.Node.Ready():
	default: // a rolling restart must not go on to the next node
		return refusal.New(refusal.Unavailable, "this node has not caught up in all its shards: see metaq cluster status")
	}
	for _, b := range h.Brokers() {
		if err := b.Ready(); err != nil && !errors.Is(err, refusal.ErrNoLeader) && b.Shard().Failure() == nil {
			return fmt.Errorf("shard %s: %w", b.Config().Name, err)
		}
	}
	return nil
}

// Addresses returns the addresses of the shards' ports, by listener name.
func (h *Host) Addresses() map[string]string {
	all := map[string]string{}
	for _, u := range h.all() {
		all[u.listener()] = u.port.Addr().String()
	}
	return all
}

// AddConnections adds the connections of the shards' ports to s, because the control shard's server does not count them.
func (h *Host) AddConnections(s *remoting.Stats) {
	for _, u := range h.all() {
		if srv := u.server.Load(); srv != nil {
			own := srv.Stats()
			s.Listeners, s.Partial, s.Pending = append(s.Listeners, own.Listeners...), s.Partial+own.Partial, s.Pending+own.Pending
		}
	}
}
