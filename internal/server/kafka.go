package server

import (
	"net/netip"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka"
	"github.com/metaqio/metaq/internal/server/shards"
)

// openKafka makes the server of Kafka's protocol. It runs only if its port is open.
func (n *Server) openKafka(gate *gateway.Gateway) {
	o := kafka.Options{Gateway: gate, Manage: n.manage, Brokers: n.kafkaBrokers, RequireTLS: n.requiresTLS(), Log: daemon.Throttle(n.log, refusedEvery)}
	o.Current = func() bool { return n.cluster == nil || n.cluster.ControlIsCurrent() }
	var layouts shards.LayoutCache
	o.Incarnations = func() map[string]int {
		layout, all := layouts.Get(n.broker), map[string]int{n.opts.Settings.Shard: 0} // a single server has no layout
		for _, name := range layout.Names() {
			all[name] = layout.Dropped[name]
		}
		return all
	}
	if n.cluster != nil {
		o.Voters = n.cluster.Voters
	} else {
		o.Voters = func(string) (all, inSync []uint64) { all = []uint64{n.broker.Leader().ID}; return all, all }
	}
	n.kafka = kafka.New(o)
	n.closers = append(n.closers, n.kafka.Close)
}

// kafkaPort is where this node serves Kafka's clients; zero if it does not.
func (n *Server) kafkaPort() (own noderecord.Holding) {
	if own.Port = n.port(daemon.ListenerKafka); own.Port != 0 {
		own.Advertise, _ = n.opts.Settings.Advertise.Address(daemon.ListenerKafka, own.Port)
	}
	return own
}

// kafkaBrokers is [kafka.Options.Brokers].
func (n *Server) kafkaBrokers(reached netip.Addr) map[uint64]string {
	if n.cluster == nil {
		return map[uint64]string{n.broker.Leader().ID: endpoint(cluster.Endpoint{Holding: n.kafkaPort()}, reached)}
	}
	addresses := map[uint64]string{}
	for id, e := range n.cluster.KafkaEndpoints() {
		addresses[id] = endpoint(e, reached)
	}
	return addresses
}
