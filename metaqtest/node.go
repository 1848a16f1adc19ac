package metaqtest

import (
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// A Node is one server of a [Cluster]. It keeps its address and its data while it is down.
type Node struct {
	c    *Cluster
	node *testcluster.Node

	lifecycleMu sync.Mutex // held while it is stopped or started; guards the following
	boots       int        // power cuts so far
	disk        *vfs.MemFS
	killed      *atomic.Bool // of the last process, which then gets no port

	mu    sync.Mutex // guards gates
	gates []*gate    // one for each shard
}

// Addr is the node's address, host:port. A client that is given only this one cannot fail over.
func (n *Node) Addr() string { return n.node.Addr() }

// Stop stops the node gracefully, as SIGTERM does, after transferring leadership of its shards. The node stays down until [Node.Restart].
func (n *Node) Stop() {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.node.Stop()
}

// Kill ends the node at once, as kill -9 does. Unlike a [Server] it stays down, until [Node.Restart].
func (n *Node) Kill() { n.crash(100, false) }

// Vanish simulates a power cut. The node loses unsynced data and does not close its connections, so clients just get no responses.
func (n *Node) Vanish() { n.crash(0, true) }

// Restart starts the node again, after a Stop if it runs. It catches up in the background: see [Cluster.WaitHealthy].
func (n *Node) Restart() {
	n.c.t.Helper()
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.node.Stop()
	n.start()
}

// Partition cuts the node off from the other nodes until [Node.Heal]. Clients still reach it, and are told that it cannot serve.
func (n *Node) Partition() { n.c.cluster.Isolate(n.node) }

// Heal ends a [Node.Partition].
func (n *Node) Heal() { n.c.cluster.Heal(n.node) }

func (n *Node) start() {
	n.c.t.Helper()
	config, killed := n.c.config, new(atomic.Bool)
	n.killed = killed
	n.eachGate(func(g *gate) { g.silence(false) })
	n.node.Start(context.Background(), testcluster.Config{Settings: config.settings, Join: n.c.cluster, Configure: func(o *server.Options) {
		o.Disk, o.Boot, o.NoLoop, o.Now, o.Log = n.disk, strconv.Itoa(n.boots), true, config.clock.now, config.log.With("node", n.Addr())
		o.Listen = func(_, address string) (net.Listener, error) { return n.listen(killed, address) }
	}})
}

// listen gives a process a port that the node has, or takes a new one.
func (n *Node) listen(killed *atomic.Bool, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if killed.Load() {
		return nil, net.ErrClosed
	}
	for _, g := range n.gates {
		if g.ln.Addr().String() == address {
			return g.open(), nil
		}
	}
	g, err := openGate(address, &n.c.faults)
	if err != nil {
		return nil, err
	}
	n.gates = append(n.gates, g)
	return g.open(), nil
}

func (n *Node) eachGate(f func(*gate)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, g := range n.gates {
		f(g)
	}
}

// crash continues with a copy of the disk that has only part of the unsynced data. The old process shuts down on the old disk.
func (n *Node) crash(percent int, silent bool) {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.node.Kill(func() {
		n.killed.Store(true)
		n.eachGate(func(g *gate) { g.silence(silent); g.cut() }) // first: nobody may hear of what is not on the copy
		n.disk = crashed(n.disk, percent)
		if percent < 100 {
			n.boots++
		}
	})
}

func (n *Node) close() {
	n.crash(0, false)
	n.eachGate((*gate).close)
}
