package server

import (
	"context"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/classic"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// openShards creates the host of the shards besides the control shard.
func (n *Server) openShards(folder string) {
	connections := n.connectionOptions()
	connections.Beside = n.remote
	n.host = shards.New(shards.Options{
		Node: n.cluster, Router: n.router, Control: n.broker, Classic: n.classicHandler, Settings: n.settings().Settings, Listen: n.opts.Listen, Connections: connections,
		Broker: func(shard string) broker.Options { return n.brokerOptions(folder, shard) }, ClassicOptions: n.shardClassicOptions,
		Added: n.addRoutes, Dropped: n.names.DropShard, Forward: n.forwarder.Lead, Register: n.registerShard, Requests: n.requests, Log: n.log,
		Refresh:   func() { n.followOverrides(); n.templateChanged() },
		HasQueues: func() bool { return queues.InUse(n.broker) },
	})
	n.closers = append(n.closers, n.host.Close)
}

// shardClassicOptions returns the options of the classic protocol handler of a shard other than the control shard.
func (n *Server) shardClassicOptions(shard string) classic.Options {
	o, own := n.classicOptions(shard), n.cluster.ShardRecord(shard)
	o.StoreHost = func(*remoting.Session) netip.AddrPort { // an advertised port is as far from the first as the real one
		first := n.addresses.storeHost()
		return netip.AddrPortFrom(first.Addr(), first.Port()+uint16(own.Port)-n.addresses.bound.Port())
	}
	o.Admin.Settings = func() map[string]string {
		s := n.settingsOf(shard)
		s.Shard, s.BrokerPort = shard, own.Port
		return s.RocketMQ()
	}
	return o
}

// followers lists the followers of a shard for RocketMQ's tools.
func (n *Server) followers(ctx context.Context, shard string) (list []protocol.HAConnectionInfo) {
	for _, s := range n.cluster.Status(ctx).Shards {
		for _, node := range s.Nodes {
			if s.Name == shard && node.Up && node.ID != n.cluster.Self().ID {
				list = append(list, protocol.HAConnectionInfo{Addr: node.Address, Diff: node.BehindBytes, InSync: node.InSync()})
			}
		}
	}
	return list
}

// logs returns the commit logs on this node's disk.
func (n *Server) logs() (list []*commitlog.Log) {
	for _, b := range n.Brokers() {
		list = append(list, b.Shard().Log())
	}
	return list
}

func (n *Server) retainedBytes() (sum int64) {
	for _, b := range n.Brokers() {
		sum += b.RetainedBytes()
	}
	return sum
}

// failures says why replicas on this node are closed, by shard.
func (n *Server) failures() map[string]string {
	if n.cluster == nil {
		return nil
	}
	return n.cluster.Failures()
}

// connections returns the connection statistics of all ports.
func (n *Server) connections() remoting.Stats {
	s := n.remote.Stats()
	n.host.AddConnections(&s)
	return s
}

// Shards names all shards, the control shard first. The list must not be changed.
func (n *Server) Shards() []string {
	if n.host == nil {
		return []string{n.opts.Settings.Shard}
	}
	return n.host.Names()
}

// routedShards is Shards for callers that may have a state lock.
func (n *Server) routedShards() []string {
	if n.host == nil {
		return n.Shards()
	}
	return n.host.RoutedNames()
}

// Brokers returns the brokers of the shards that have a replica on this node, the control shard's first.
func (n *Server) Brokers() []*broker.Broker {
	return append([]*broker.Broker{n.broker}, n.host.Brokers()...)
}

// Borrow returns this node's broker of a shard, or nil. The broker stays open until release is called.
func (n *Server) Borrow(shard string) (b *broker.Broker, release func()) {
	if shard == n.opts.Settings.Shard {
		return n.broker, func() {}
	}
	return n.host.Borrow(shard)
}

// borrowAt is Borrow for the shard that has a port.
func (n *Server) borrowAt(port int) (b *broker.Broker, release func()) {
	for _, name := range n.Shards()[1:] {
		if n.cluster.ShardRecord(name).Port == port {
			return n.Borrow(name)
		}
	}
	return n.Borrow(n.opts.Settings.Shard)
}

// Leader returns the leader of a shard.
func (n *Server) Leader(shard string) broker.Leader {
	if shard == n.opts.Settings.Shard {
		return n.broker.Leader()
	}
	return n.host.Leader(shard)
}

// Settle waits briefly until all shards have the latest changes of the control shard.
func (n *Server) Settle(ctx context.Context) {
	n.followImports()
	n.host.Settle(ctx)
}
