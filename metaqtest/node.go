package metaqtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/server"
)

// A Node is one server of a [Cluster]. It keeps its address and its data while it is down.
type Node struct {
	c    *Cluster
	addr string

	turn    sync.Mutex // held while it is stopped or started; guards disk and boots
	boots   int        // power cuts so far
	disk    *vfs.MemFS
	process atomic.Pointer[process] // the last one

	mu    sync.Mutex // guards gates
	gates []*gate    // one for each shard
}

// process is one run of a node.
type process struct {
	stop   context.CancelFunc
	done   chan struct{}
	killed atomic.Bool // it reaches nobody any more

	mu     sync.RWMutex   // held for reading while server is used
	server *server.Server // nil unless it is open
}

// Addr is the node's address, host:port. A client that is given only this one cannot fail over.
func (n *Node) Addr() string { return n.addr }

// Stop stops the node in order, as SIGTERM does: it hands its leads over first. It stays down until [Node.Restart].
func (n *Node) Stop() {
	n.turn.Lock()
	defer n.turn.Unlock()
	n.stop()
}

// Kill ends the node at once, as kill -9 does. Unlike a [Server] it stays down, until [Node.Restart].
func (n *Node) Kill() { n.crash(100, false) }

// Vanish is Kill by a power cut: the node loses what was not on its disk yet, and closes no connection, so clients only meet silence.
func (n *Node) Vanish() { n.crash(0, true) }

// Restart starts the node again, after a Stop if it runs. It catches up in the background: see [Cluster.WaitHealthy].
func (n *Node) Restart() {
	n.c.t.Helper()
	n.turn.Lock()
	defer n.turn.Unlock()
	n.stop()
	n.start()
}

// Partition cuts the node off from the other nodes until [Node.Heal]. Clients still reach it, and are told that it cannot serve.
func (n *Node) Partition() {
	n.c.network.setCut(n.addr, true)
	n.c.network.drop(n.addr)
}

// Heal ends a [Node.Partition].
func (n *Node) Heal() { n.c.network.setCut(n.addr, false) }

func (n *Node) start() {
	n.c.t.Helper()
	values := maps.Clone(n.c.config.settings)
	values["bind"], values["broker-port"], _ = net.SplitHostPort(n.addr)
	values["join"] = strings.ReplaceAll(n.c.Addr(), ";", ",")
	for _, other := range []string{"nameserver", "vip", "grpc", "http"} {
		values[other+"-port"] = "-1"
	}
	settings, err := server.Settings(values)
	if err != nil {
		n.c.t.Fatalf("metaqtest: %v", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &process{stop: stop, done: make(chan struct{})}
	o := server.Options{
		Settings: settings, Disk: n.disk, Boot: strconv.Itoa(n.boots), NoLoop: true, Now: n.c.config.clock.now, Log: n.c.config.log.With("node", n.addr),
		Listen: func(_, address string) (net.Listener, error) { return n.listen(p, address) },
		Dial: func(ctx context.Context, _, to string) (net.Conn, error) {
			return n.c.network.dial(ctx, n.addr, to, &p.killed)
		},
	}
	n.eachGate(func(g *gate) { g.silence(false) })
	n.process.Store(p)
	n.c.running.Go(func() {
		defer close(p.done)
		if err := p.run(ctx, o); err != nil && !p.killed.Load() && !errors.Is(err, context.Canceled) {
			n.c.t.Errorf("metaqtest: node %s has failed: %v", n.addr, err)
		}
	})
}

func (p *process) run(ctx context.Context, o server.Options) error {
	s, err := server.OpenContext(ctx, o)
	if err != nil {
		return err
	}
	p.set(s)
	err = s.Run(ctx)
	p.set(nil)
	if again, err := s.CloseAfter(err); !again {
		return err
	}
	return p.run(ctx, o)
}

func (p *process) set(s *server.Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.server = s
}

// listen gives a process a port that the node has, or takes a new one.
func (n *Node) listen(p *process, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.killed.Load() {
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

func (n *Node) stop() {
	if p := n.process.Load(); !p.killed.Load() {
		p.stop()
		<-p.done
	}
}

// crash goes on with a copy of the disk, which has a part of what was not synced. The process winds down on the old one.
func (n *Node) crash(percent int, silent bool) {
	n.turn.Lock()
	defer n.turn.Unlock()
	p := n.process.Load()
	if p == nil || p.killed.Swap(true) {
		return
	}
	n.eachGate(func(g *gate) { g.silence(silent); g.cut() }) // first: nobody may hear of what is not on the copy
	n.c.network.drop(n.addr)
	if n.disk = crashed(n.disk, percent); percent < 100 {
		n.boots++
	}
	p.stop()
}

func (n *Node) close() {
	n.crash(0, false)
	n.eachGate((*gate).close)
}

// away tells whether the node is down or cut off.
func (n *Node) away() bool {
	p := n.process.Load()
	select {
	case <-p.done:
		return true
	default:
		return p.killed.Load() || n.c.network.isCut(n.addr)
	}
}

// ifLeader calls f if the node leads a shard. Errors: errNotYet, those of f.
func (n *Node) ifLeader(ctx context.Context, shard string, f func(context.Context, leader) error) error {
	p := n.process.Load()
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.server == nil || n.away() {
		return errNotYet
	}
	shards := p.server.Shards()
	if shard = cmp.Or(shard, shards[0]); !slices.Contains(shards, shard) && p.server.Leader(shards[0]).Here {
		return fmt.Errorf("there is no shard %q, only %q", shard, shards)
	}
	b, release := p.server.Borrow(shard)
	defer release()
	if b == nil || !b.Leader().Here {
		return errNotYet
	}
	return f(ctx, leader{Broker: b, server: p.server, node: n})
}

// healthy tells why the cluster, as this node sees it, would not survive a failure.
func (n *Node) healthy(ctx context.Context) error {
	s, err := operator.Client{Address: n.addr, Secret: n.c.config.settings["cluster-secret"]}.Status(ctx)
	if err == nil && (s.Leader == "" || s.Survives < 1) {
		err = errors.New(s.Summary)
	}
	return err
}
