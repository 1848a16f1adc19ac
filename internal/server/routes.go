package server

import (
	"context"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/protocols/classic/administration"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// How name servers show the shards: with the topics that the control shard lists for each, at the port of its leader.

// localShard returns a shard as a name server knows it.
func (n *Server) localShard(shard string) nameserver.Local {
	first, own := registry.OwnTopics(n.opts.Settings.Shard), registry.OwnTopics(shard)
	shown := func(t entry.Topic, exists bool) *protocol.TopicConfig {
		config, ok := t.On(shard)
		if !exists || !ok {
			return nil
		}
		if registry.IsTemplate(t.Name) {
			if shards := n.broker.Registry.TemplateShards(); shards != nil && !slices.Contains(shards, shard) {
				return nil
			}
		}
		if i := slices.Index(first, config.Name); i >= 0 {
			config.Name = own[i]
		}
		config.Perm &= n.broker.Config().SettingsOf(shard).Permission | topic.PermInherit
		return new(administration.TopicConfig(&config))
	}
	return nameserver.Local{
		Cluster: n.opts.Settings.Cluster, Name: shard,
		Implicit: func(name string) *protocol.TopicConfig { return shown(n.broker.Registry.Implicit(name)) },
		Topic: func(name string) *protocol.TopicConfig {
			if c := shown(n.broker.CatalogTopic(name)); c != nil && c.TopicName == name {
				return c
			}
			return nil
		},
		Topics: func() (configs []protocol.TopicConfig, version protocol.DataVersion) {
			list, counter, changed := n.broker.Registry.Topics()
			// RocketMQ's name server reads the topics only if the version is new, so that has to change with the shard's permission too.
			changed += int64(n.broker.Config().SettingsOf(shard).Permission)
			for _, t := range list {
				if c := shown(t, true); c != nil {
					configs = append(configs, *c)
				}
			}
			return configs, protocol.DataVersion{Counter: counter, Timestamp: changed}
		},
	}
}

// keyLayout implements [nameserver.Options.KeyLayout].
func (n *Server) keyLayout(topic string) string {
	t, _ := n.broker.CatalogTopic(topic)
	return new(n.broker.LayoutOf(&t)).Text()
}

func (n *Server) addRoutes(shard string) {
	l := n.localShard(shard)
	l.Address = func(c nameserver.Conn) string {
		return n.addresses.endpointFor(c.Listener(), n.host.Endpoint(shard), c.Local().Addr())
	}
	l.ToolAddress = func(c nameserver.Conn) string {
		return n.addresses.endpointFor(c.Listener(), n.host.Endpoint(shard), n.forTools(c.Local().Addr()))
	}
	n.names.AddShard(n.withoutUnusedTemplate(l))
}

// withoutUnusedTemplate gives TBW102 no route while auto-create-topics is off. Other name servers keep the route: Apache's would not remove it.
func (n *Server) withoutUnusedTemplate(l nameserver.Local) nameserver.Local {
	one, all := l.Topic, l.Topics
	unused := func(c protocol.TopicConfig) bool {
		return c.TopicName == message.TopicAutoCreate && !n.broker.Config().AutoCreateTopics
	}
	l.Topic = func(name string) *protocol.TopicConfig {
		if c := one(name); c != nil && !unused(*c) {
			return c
		}
		return nil
	}
	l.Topics = func() ([]protocol.TopicConfig, protocol.DataVersion) {
		configs, version := all()
		return slices.DeleteFunc(configs, unused), version
	}
	return l
}

// endpoint returns the route address of a shard on any node. A shard on this machine gets the address by which the client reached this
// node.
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
	shard := b.Config().Name
	addressOf := func(local netip.AddrPort) string {
		return endpoint(cluster.Endpoint{ShardRecord: n.cluster.ShardRecord(shard)}, n.addresses.outside(local.Addr()))
	}
	r, err := nameserver.NewRegistrar(n.registrarOptions(n.localShard(shard), addressOf))
	if err != nil {
		return err
	}
	b.OnTopics(func([]string) { r.Changed(); n.importedTopicsChanged(shard) })
	var g errgroup.Group
	g.Go(func() error { return n.registerImported(ctx, shard, addressOf) })
	if len(n.opts.Settings.Nameservers) > 0 {
		g.Go(func() error { return register(ctx, r) })
	}
	return g.Wait()
}
