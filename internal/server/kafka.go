package server

import (
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/kafka"
	"github.com/metaqio/metaq/internal/server/shards"
)

// openKafka creates the server of Kafka's protocol. It runs only if its port is open.
func (n *Server) openKafka(l *frontend.Listener) frontend.Server {
	o := kafka.Options{Listener: l, Manage: n.manage, Records: n.broker.Records, Access: n.access, Borrow: n.Borrow}
	o.Folder, o.SessionTimeout = n.opts.Settings.Data, n.opts.Settings.KafkaSessionTimeout
	if n.data != nil {
		o.Folder = n.data.Path
	}
	o.Current = func() bool { return n.cluster == nil || n.cluster.ControlIsCurrent() }
	if s := n.opts.Settings; s.Durability == daemon.DurabilityAsync {
		o.SyncInterval = s.SyncInterval
	}
	o.OffsetsRetention, o.RequireFormat = n.kafkaOffsetsRetention, n.broker.RequireFormat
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
	return n.kafka
}
