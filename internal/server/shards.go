package server

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
)

// Shards names all shards, the control shard first.
func (n *Server) Shards() []string { return []string{n.opts.Settings.Shard} }

// Brokers are those of the shards that have a replica on this node, the control shard's first.
func (n *Server) Brokers() []*broker.Broker { return []*broker.Broker{n.broker} }

// Borrow gives this node's broker of a shard, nil if it has none. That stays open until release is called.
func (n *Server) Borrow(shard string) (b *broker.Broker, release func()) {
	if shard == n.opts.Settings.Shard {
		b = n.broker
	}
	return b, func() {}
}

// Leader tells who leads a shard.
func (n *Server) Leader(shard string) broker.Leader {
	if shard != n.opts.Settings.Shard {
		return broker.Leader{}
	}
	return n.broker.Leader()
}

// Settle waits a moment for all shards to have what was changed in the control shard.
func (n *Server) Settle(context.Context) {}
