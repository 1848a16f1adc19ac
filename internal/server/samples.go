package server

import (
	"cmp"
	"context"
	"encoding/gob"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/operations/sample"
)

const (
	// sampleStreams is the purpose of the streams on which a node tells its readings.
	sampleStreams = "sample"
	// countTime is how long a node waits for its disk, and answerTime how long the leader waits for a node.
	countTime  = 5 * time.Second
	answerTime = 8 * time.Second
)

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

// runCounts counts topics and groups on request until ctx ends. It is a goroutine of its own, so a disk that hangs holds up no alarm.
func (n *Server) runCounts(ctx context.Context) error {
	if n.cluster != nil {
		n.cluster.Handle(sampleStreams, func(_ uint64, c net.Conn) {
			defer c.Close()
			c.SetDeadline(time.Now().Add(answerTime))
			_ = gob.NewEncoder(c).Encode(n.readNode(ctx)) // who has asked sees the failure too
		})
	}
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
			n.http.PrepareMetrics()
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
	node, counts := sample.Node{Name: n.opts.Settings.Shard}, n.awaitCounts(ctx)
	if n.cluster != nil {
		node.Name = n.cluster.Self().Address
	}
	for _, l := range n.connections().Listeners {
		node.Connections += l.Open
	}
	for b := range n.eachBroker {
		r := *cmp.Or(counts[b.Config().Name], b.Sampler.Latest())
		r.Replica = b.Sampler.Health()
		node.Readings = append(node.Readings, &r)
	}
	for shard, why := range n.failures() {
		node.Readings = append(node.Readings, &sample.Reading{At: time.Now(), Replica: sample.Replica{Shard: shard, Failure: why}})
	}
	return node
}

func (n *Server) askNode(ctx context.Context, m cluster.Member) (node sample.Node) {
	if m.ID == n.cluster.Self().ID {
		return n.readNode(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	c, err := n.cluster.Dial(ctx, m.ID, sampleStreams)
	if err == nil {
		defer c.Close()
		defer context.AfterFunc(ctx, func() { c.Close() })()
		err = gob.NewDecoder(c).Decode(&node)
	}
	if err != nil && !strings.Contains(err.Error(), "serves no streams") { // so answers an older release, which is up
		return sample.Node{Name: m.Address, Error: cmp.Or(ctx.Err(), err).Error()}
	}
	return node
}

// sampleCluster asks all nodes, and publishes the sum.
func (n *Server) sampleCluster(ctx context.Context) *sample.Sample {
	var nodes []sample.Node
	if n.cluster == nil {
		nodes = append(nodes, n.readNode(ctx))
	} else {
		var asking sync.WaitGroup
		members := n.cluster.Members()
		nodes = make([]sample.Node, len(members))
		for i, m := range members {
			asking.Go(func() { nodes[i] = n.askNode(ctx, m) })
		}
		asking.Wait()
	}
	s := sample.Merge(time.Now(), n.Shards(), nodes, n.samples.Latest())
	if ctx.Err() == nil {
		n.samples.Publish(s)
	}
	return s
}

// sampleAlone is what a node without a leader knows: itself, and that the control shard is missing.
func (n *Server) sampleAlone(ctx context.Context) *sample.Sample {
	return sample.Merge(time.Now(), n.Shards()[:1], []sample.Node{n.readNode(ctx)}, &sample.Sample{})
}
