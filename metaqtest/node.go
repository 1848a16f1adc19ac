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

	lifecycleMu sync.Mutex // held while the node is being stopped or started; guards the following fields
	powerCuts   int        // number of simulated power cuts; the server gets it as the operating system's boot ID
	disk        *vfs.MemFS
	killed      *atomic.Bool // set when the node is killed, so that the dying server cannot open listeners; replaced at each start

	mu    sync.Mutex      // guards ports
	ports []*reservedPort // the node's listening ports, one for each shard
}

// Addr returns the node's host:port. A client that is given only this address cannot fail over.
func (n *Node) Addr() string { return n.node.Addr() }

// Stop stops the node gracefully, as SIGTERM does, after transferring leadership of its shards. The node stays down until [Node.Restart].
func (n *Node) Stop() {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.node.Stop()
}

// Kill stops the node at once, as kill -9 does. Unlike a [Server], the node stays down until [Node.Restart].
func (n *Node) Kill() { n.crash(100, false) }

// Vanish simulates a power cut. The node loses unsynced data and does not close its connections, so clients just get no responses.
func (n *Node) Vanish() { n.crash(0, true) }

// Restart starts the node again, and first stops it if it is running. The node catches up in the background; see [Cluster.WaitHealthy].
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
	n.eachPort(func(p *reservedPort) { p.setPowerCut(false) })
	n.node.Start(context.Background(), testcluster.Config{Settings: config.settings, Join: n.c.cluster, Configure: func(o *server.Options) {
		o.Disk, o.Boot, o.NoLoop, o.Now, o.Log = n.disk, strconv.Itoa(n.powerCuts), true, config.clock.now, config.log.With("node", n.Addr())
		o.Listen = func(_, address string) (net.Listener, error) { return n.listen(killed, address) }
	}})
}

// listen returns a listener on address for the node's server, or fails if that server was killed. It reuses the node's open port with that
// address, or opens a new one.
func (n *Node) listen(killed *atomic.Bool, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if killed.Load() {
		return nil, net.ErrClosed
	}
	for _, p := range n.ports {
		if p.ln.Addr().String() == address {
			return p.newListener(), nil
		}
	}
	p, err := openPort(address, &n.c.faults)
	if err != nil {
		return nil, err
	}
	n.ports = append(n.ports, p)
	return p.newListener(), nil
}

func (n *Node) eachPort(f func(*reservedPort)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.ports {
		f(p)
	}
}

// crash kills the node and replaces its disk with a copy that keeps the given percentage of the unsynced data. The killed server still
// shuts down in an orderly way, but writes only to the old disk. If silent is set, clients do not see their connections close.
func (n *Node) crash(percent int, silent bool) {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.node.Kill(func() {
		n.killed.Store(true)
		// Disconnect the clients before copying the disk, so that none gets an acknowledgement for data that the copy lacks.
		n.eachPort(func(p *reservedPort) { p.setPowerCut(silent); p.disconnect() })
		n.disk = diskAfterCrash(n.disk, percent)
		if percent < 100 {
			n.powerCuts++
		}
	})
}

func (n *Node) close() {
	n.crash(0, false)
	n.eachPort((*reservedPort).close)
}
