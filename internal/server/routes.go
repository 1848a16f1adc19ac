package server

import (
	"context"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/nameserver"
	"github.com/metaqio/metaq/internal/protocol"
)

// How name servers show the shards besides the control shard: with the topics of that, at the port of their leader.

// localShard is a shard as a name server knows it.
func (n *Server) localShard(shard string) nameserver.Local {
	first, own := registry.OwnTopics(n.opts.Settings.Shard), registry.OwnTopics(shard)
	l := nameserver.Local{Cluster: n.opts.Settings.Cluster, Name: shard, Topics: n.topics}
	l.Show = func(t *protocol.TopicConfig) bool {
		if i := slices.Index(first, t.TopicName); i >= 0 {
			t.TopicName = own[i]
		}
		home := t.Attributes[sending.AttributeShard]
		return home == "" || home == shard
	}
	return l
}

func (n *Server) addRoutes(shard string) {
	l := n.localShard(shard)
	l.Address = func(c nameserver.Conn) string { return endpoint(n.cluster.Endpoint(shard), c.Local().Addr()) }
	l.ToolAddress = func(c nameserver.Conn) string {
		return endpoint(n.cluster.Endpoint(shard), n.forTools(c.Local().Addr()))
	}
	n.names.AddShard(l)
}

// endpoint is addresses.route for a shard on any node. One on this machine is reached as this node was.
func endpoint(e cluster.Endpoint, reached netip.Addr) string {
	if e.Advertise != "" {
		return e.Advertise
	}
	if !e.IP.IsValid() || e.IP.IsLoopback() && !reached.IsLoopback() {
		e.IP = reached
	}
	return netip.AddrPortFrom(e.IP, uint16(e.Port)).String()
}

// registerShard keeps a shard registered with other name servers while it is led here.
func (n *Server) registerShard(ctx context.Context, b *broker.Broker) error {
	if len(n.opts.Settings.Nameservers) == 0 {
		return nil
	}
	l := n.localShard(b.Config().Name)
	r, err := nameserver.NewRegistrar(nameserver.RegistrarOptions{
		Nameservers: n.opts.Settings.Nameservers, Broker: l, Log: n.log,
		AddressOf: func(local netip.AddrPort) string {
			return endpoint(cluster.Endpoint{Holding: n.cluster.Holding(l.Name)}, n.addresses.outside(local.Addr()))
		},
	})
	if err != nil {
		return err
	}
	b.OnTopics(func([]string) { r.Changed() })
	return register(ctx, r)
}
