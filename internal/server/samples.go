package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/leader"
)

const (
	// countTime is how long a node waits for its disk, and answerTime how long the leader waits for a node.
	countTime  = 5 * time.Second
	answerTime = 8 * time.Second
)

// sampleOp asks a node for its readings.
var sampleOp = leader.Op[struct{}, sample.Node]{Name: "sample"}

func (n *Server) serveSample(ctx context.Context, _ leader.Shard, _ struct{}) (sample.Node, error) {
	return n.readNode(ctx), nil
}

// eachBroker yields the brokers of this node's replicas, and keeps each open meanwhile.
func (n *Server) eachBroker(yield func(*broker.Broker) bool) {
	lend := func(shard string) bool {
		b, release := n.Borrow(shard)
		defer release()
		return b == nil || yield(b)
	}
	for _, shard := range n.Shards() {
		if !lend(shard) {
			return
		}
	}
}

// runCounts counts topics and groups on request until ctx ends. It has its own goroutine, so that a hanging disk delays no alarm.
func (n *Server) runCounts(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case answer := <-n.counts:
			counts := map[string]*sample.Reading{}
			for b := range n.eachBroker {
				counts[b.Config().Name] = b.Sampler.Count(ctx)
			}
			answer <- counts
			n.metrics.Prepare()
		}
	}
}

// awaitCounts gives the readings of topics and groups by shard; nil if they take too long.
func (n *Server) awaitCounts(ctx context.Context) map[string]*sample.Reading {
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	requests, answer := n.counts, make(chan map[string]*sample.Reading, 1)
	for {
		select {
		case requests <- answer:
			requests = nil
		case counts := <-answer:
			return counts
		case <-ctx.Done():
			return nil
		}
	}
}

// readNode reads this node. A single server goes by the name of its shard, which outlasts a change of its address.
func (n *Server) readNode(ctx context.Context) sample.Node {
	node, counts := sample.Node{Name: n.opts.Settings.Shard, CertificateExpires: n.certificate.Expires()}, n.awaitCounts(ctx)
	if n.cluster != nil {
		node.Name = n.cluster.Self().Address
	}
	node.Spool, node.Bindings = n.spool.Sample(), n.forwarder.Sample()
	if counts != nil { // else the disk hangs
		node.Standby, node.Capacities = n.standby(), n.capacities()
	}
	connections := n.connections()
	node.Usage, node.Connections = n.opts.Usage.Read(), -connections.Peers
	for _, l := range connections.Listeners {
		node.Connections += l.Open
	}
	for b := range n.eachBroker {
		r := *cmp.Or(counts[b.Config().Name], b.Sampler.Latest())
		r.Replica = b.Sampler.Health()
		r.Replica.Denial, r.Replica.Repaired = latestDenial(b), n.recentRepair(r.Replica.Shard)
		if b != n.broker && n.broker.Registry.Narrow() { // the control shard names all groups
			r.Groups = slices.DeleteFunc(slices.Clone(r.Groups), sample.Group.IsUnused)
		}
		node.Readings = append(node.Readings, &r)
	}
	for shard, why := range n.failures() {
		node.Readings = append(node.Readings, &sample.Reading{At: time.Now(), Replica: sample.Replica{Shard: shard, Failure: why}})
	}
	return node
}

// capacities returns the counts that have a limit, as this node's replicas have them.
func (n *Server) capacities() []sample.Capacity {
	list := append(n.routing.Capacities(), n.access.Capacity())
	for b := range n.eachBroker {
		g, c := b.Gauges(), b.Config()
		list = append(append(list, b.Registry.Capacities()...),
			sample.Capacity{Name: "max-timers", Of: "shard " + c.Name, Used: int64(g.Timers), Limit: int64(c.MaxTimers)},
			sample.Capacity{Name: "max-transactions", Of: "shard " + c.Name, Used: int64(g.Transactions), Limit: int64(c.MaxTransactions)})
	}
	return sample.Fullest(list)
}

func (n *Server) askNode(ctx context.Context, m noderecord.Member) sample.Node {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	node, err := sampleOp.Attempt(ctx, n.router, leader.Target{}, broker.Leader{ID: m.ID, Here: m.ID == n.cluster.Self().ID}, struct{}{})
	if err != nil {
		return sample.Node{Name: m.Address, Error: cmp.Or(ctx.Err(), errors.Unwrap(err), err).Error()}
	}
	return node
}

// sampleCluster asks all nodes, and publishes the sum.
func (n *Server) sampleCluster(ctx context.Context) *sample.Sample {
	var nodes []sample.Node
	if n.cluster == nil {
		nodes = append(nodes, n.readNode(ctx))
	} else {
		nodes, _ = leader.Each(n.cluster.Members(), func(m noderecord.Member) (sample.Node, error) { return n.askNode(ctx, m), nil })
	}
	s := sample.Merge(time.Now(), n.Shards(), nodes, n.samples.Latest())
	s.Takeover = n.lastTakeover()
	n.sampleZones(ctx, s)
	if ctx.Err() == nil {
		n.samples.Publish(s)
	}
	return s
}

// sampleAlone returns what a node without a leader knows: itself, and that the control shard is missing.
func (n *Server) sampleAlone(ctx context.Context) *sample.Sample {
	return sample.Merge(time.Now(), n.Shards()[:1], []sample.Node{n.readNode(ctx)}, &sample.Sample{})
}
