package conformance

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Shard is the shard that scenarios use. Behind a gateway, it has three replicas, and two more shards have one each.
const Shard = "broker-a"

var otherShards = []string{"broker-b", "broker-c"}

// StartGatewayServer is like [StartServer], but starts the protocol server on a gateway.
type StartGatewayServer func(t *testing.T, g *gateway.Gateway) (dial func(Peer) Client, stop func())

// gatewaySuite adds the scenarios that need a gateway.
type gatewaySuite struct{ suite }

// RunOnGateway is [Run] on three nodes with three shards. The protocol server uses the gateway of a node that follows [Shard].
func RunOnGateway(t *testing.T, startServer StartGatewayServer) {
	runScenarios(t, gatewaySuite{suite{gateway: startServer, replicated: true, durability: shard.Async}}, nil)
}

// RunOnOneNode is [Run] for a protocol server that uses the gateway of a single node.
func RunOnOneNode(t *testing.T, startServer StartGatewayServer, only ...string) {
	runScenarios(t, suite{gateway: startServer, oneShard: true, durability: shard.Async}, only)
}

// RunThroughFollower is [RunOnGateway] with [Shard] alone, so that all messages are where the scenarios look for them.
func RunThroughFollower(t *testing.T, startServer StartGatewayServer, only ...string) {
	runScenarios(t, gatewaySuite{suite{gateway: startServer, oneShard: true, replicated: true, durability: shard.Async}}, only)
}

// node is a replica of Shard with the router and the gateway of its machine.
type node struct {
	brokers map[string]*broker.Broker
	router  *leader.Router
	gateway *gateway.Gateway
	muted   atomic.Bool // its answers to other nodes are lost
}

// mutableConn is a node's end of a stream.
type mutableConn struct {
	net.Conn
	muted *atomic.Bool
}

func (c mutableConn) Write(p []byte) (int, error) {
	if c.muted.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// openOtherShard opens a shard that has no replicas.
func (r *rig) openOtherShard(name string) *broker.Broker {
	o := broker.Options{
		Shard:  shard.Options{FS: vfs.NewMem(), Dir: name, RingBytes: 4 << 20, SegmentBytes: 4 << 20, SlowSync: time.Hour, Durability: shard.Async, Packing: packAll},
		Config: broker.Defaults(),
	}
	o.Config.Name = name
	b, _, err := broker.Open(o)
	require.NoError(r.t, err)
	return b
}

func hostOfAll(string) netip.AddrPort { return StoreHost }

// serveOneNode starts the protocol server on the gateway of a single node.
func (r *rig) serveOneNode() (dial func(Peer) Client, stop func()) {
	router := leader.New(leader.Options{Control: r.b})
	dial, stopServer := r.suite.gateway(r.t, gateway.New(gateway.Options{Router: router, Host: hostOfAll}))
	return dial, func() {
		stopServer()
		require.NoError(r.t, router.Close())
	}
}

// routesOnFollower reports whether the protocol server uses a follower's copy of topics, groups and settings.
func (s suite) routesOnFollower() bool { return s.oneShard && s.replicated }

// settle waits until a change of a topic or group has reached the protocol server's node, as administration does in a cluster.
func (r *rig) settle() {
	if r.suite.routesOnFollower() {
		leading, following := r.b.Shard(), r.brokers[len(r.brokers)-1].Shard()
		changed := leading.Applied()
		eventually(r.t, func() bool { leading.Tick(); return following.Applied() >= changed }, "the follower has the change")
	}
}

// serveGateway creates a node for each replica, and starts the protocol server on the gateway of the last node.
func (r *rig) serveGateway() (dial func(Peer) Client, stop func()) {
	var accepted sync.WaitGroup
	nodes, homes := make([]*node, len(r.brokers)), map[string]int{}
	for i, b := range r.brokers {
		nodes[i] = &node{brokers: map[string]*broker.Broker{Shard: b}}
	}
	others := otherShards
	if r.suite.oneShard {
		others = nil
	}
	for i, name := range others {
		homes[name] = (i + 1) % len(nodes)
		nodes[homes[name]].brokers[name] = r.openOtherShard(name)
	}
	for i, n := range nodes {
		n.router = leader.New(leader.Options{Control: n.brokers[Shard], Cluster: &leader.Cluster{
			Shards: func() []string { return append([]string{Shard}, others...) },
			Leader: func(name string) broker.Leader {
				if name == Shard {
					return n.brokers[Shard].Leader()
				}
				home := homes[name]
				return broker.Leader{ID: uint64(home + 1), Term: nodes[home].brokers[name].Leader().Term, Here: home == i}
			},
			Borrow: func(name string) (*broker.Broker, func()) { return n.brokers[name], func() {} },
			Dial: func(_ context.Context, id uint64) (net.Conn, error) {
				if r.net.isDead(id) {
					return nil, net.ErrClosed
				}
				near, far := net.Pipe()
				accepted.Go(func() { nodes[id-1].router.Accept(mutableConn{far, &nodes[id-1].muted}) })
				return near, nil
			},
		}})
		n.gateway = gateway.New(gateway.Options{Router: n.router, Host: hostOfAll})
	}
	r.nodes = nodes
	dial, stopServer := r.suite.gateway(r.t, nodes[len(nodes)-1].gateway)
	return dial, func() {
		stopServer()
		for _, n := range nodes {
			require.NoError(r.t, n.router.Close())
		}
		accepted.Wait()
		for name, home := range homes {
			require.NoError(r.t, nodes[home].brokers[name].Close())
		}
	}
}

// leaseTicks is the election timeout of a shard whose leader is to be killed.
const leaseTicks = 5000

// killable lets the rig alone decide when the followers miss their leader.
func killable(o *shard.Options) { o.ElectionTicks, o.ExternalClock = leaseTicks, true }

// killLeader cuts the first node off for good, without an answer to what it has received, and waits for the next leader.
func (r *rig) killLeader() {
	r.net.kill(1)
	require.NoError(r.t, r.nodes[0].router.Close())
	eventually(r.t, func() bool {
		for _, b := range r.brokers[1:] {
			r.b = b
			if b.Leader().Here {
				return true
			}
			for range leaseTicks / 100 {
				b.Shard().Tick()
			}
		}
		return false
	}, "a new leader serves")
}
