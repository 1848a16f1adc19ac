package server

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/kafka"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
)

// openKafka creates the server of Kafka's protocol. It runs only if its port is open.
func (n *Server) openKafka(l *frontend.Listener) frontend.Server {
	o := kafka.Options{Listener: l, Manage: n.manage, Records: n.broker.Records, Access: n.access, Borrow: n.Borrow, Transactions: n.kafkaTransactions}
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

// openKafkaTransactions creates the coordinator of Kafka's transactions, which runs whether or not the port is open.
func (n *Server) openKafkaTransactions() {
	var layouts shards.LayoutCache
	n.kafkaTransactions = kafkatxn.New(n.router, kafkatxn.Options{
		Borrow: n.Borrow, Log: daemon.Throttle(n.log, refusedEvery),
		MaxTimeout:       func() time.Duration { return n.settings().KafkaMaxTransactionTimeout },
		MaxIDs:           func() int { return n.settings().MaxTransactionalIDs },
		Histories:        func() map[string]int64 { return n.shardHistories(layouts.Get(n.broker)) },
		OffsetsWereReset: func(group, member string) { n.kafka.Evict(group, member) },
	})
}

// shardHistories implements [kafkatxn.Options.Histories]. Each of the summands only grows.
func (n *Server) shardHistories(layout placement.Layout) map[string]int64 {
	var common int64
	if restore := backups.Restored(n.broker.Records); restore != nil {
		common += restore.Time.UnixMilli()
	}
	if n.cluster != nil {
		common += int64(len(n.cluster.Takeovers()))
	}
	if len(layout.Shards) > 0 {
		common += int64(layout.Shards[0].Fork)
	}
	histories := map[string]int64{n.opts.Settings.Shard: common} // a single server has no layout
	for i := 1; i < len(layout.Shards); i++ {
		histories[layout.Shards[i].Name] = common + int64(layout.Shards[i].Fork)
	}
	return histories
}
