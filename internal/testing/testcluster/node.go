package testcluster

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/server"
)

// TB is the part of testing.TB that this package uses.
type TB interface {
	Helper()
	Cleanup(f func())
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Config describes one process of a node.
type Config struct {
	// Settings are names and values as on the command line of `metaq server`.
	Settings map[string]string
	// Join lists the nodes of the cluster, and may repeat them. With fewer than two nodes the process is a single server.
	Join Cluster
	// Kafka opens the port of Kafka's clients at [Node.KafkaAddr]. It needs a node of [NewNode].
	Kafka bool
	// AMQP does the same for RabbitMQ's clients at [Node.AMQPAddr].
	AMQP bool
	// STOMP does the same at [Node.STOMPAddr].
	STOMP bool
	// Configure changes the options before the server opens, for example its disk or clock. It may be nil.
	Configure func(*server.Options)
}

// A Node is an address at which one server at a time runs.
type Node struct {
	t    TB
	addr string
	port *os.File // keeps the address reserved between processes; nil if the caller does that

	dedicated map[string]reservedPort // by protocol, from their first use on

	links    links
	isolated atomic.Bool
	process  atomic.Pointer[process] // the last one; nil before the first start
	running  sync.WaitGroup          // all processes, also killed ones that are still closing
}

type reservedPort struct {
	addr string
	port *os.File
}

// NewNode reserves a free port on loopback, which serves the protocols without a dedicated port. The node is closed when the test ends.
func NewNode(t TB) *Node {
	t.Helper()
	address, port := reserve(t)
	n := NewNodeAt(t, address)
	n.port = port
	t.Cleanup(n.Close)
	return n
}

// reserve takes a free port on loopback, until the file is closed.
func reserve(t TB) (address string, port *os.File) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	defer ln.Close()
	if port, err = ln.(*net.TCPListener).File(); err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	return ln.Addr().String(), port
}

// NewNodeAt returns a node for an address that the caller has reserved. The caller sets Options.Listen in [Config], and closes the node.
func NewNodeAt(t TB, address string) *Node {
	return &Node{t: t, addr: address, links: links{cuts: map[string]int{}, conns: map[*net.TCPConn]string{}}}
}

// Addr returns the node's address, host:port.
func (n *Node) Addr() string { return n.addr }

// KafkaAddr returns where each process with [Config.Kafka] serves Kafka's clients. It is empty before the first such start.
func (n *Node) KafkaAddr() string { return n.dedicated["kafka"].addr }

// AMQPAddr is [Node.KafkaAddr] for [Config.AMQP].
func (n *Node) AMQPAddr() string { return n.dedicated["amqp"].addr }

// STOMPAddr is [Node.KafkaAddr] for [Config.STOMP].
func (n *Node) STOMPAddr() string { return n.dedicated["stomp"].addr }

// Start starts a process, which stops in order when ctx ends. An error of the process fails the test. Start does not wait, because the nodes of a new
// cluster open only together: see [Node.WaitOpen]. REQUIRES: the last process was stopped or killed.
func (n *Node) Start(ctx context.Context, c Config) {
	n.t.Helper()
	o, err := n.options(c)
	if err != nil {
		n.t.Fatalf("start node %s: %v", n.addr, err)
	}
	ctx, stop := context.WithCancel(ctx)
	p := &process{config: c, stop: stop, opened: make(chan *server.Server, 1), done: make(chan struct{})}
	o.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
		return n.links.dial(ctx, network, to, &p.killed)
	}
	if c.Configure != nil {
		c.Configure(&o)
	}
	n.process.Store(p)
	n.running.Go(func() {
		defer close(p.done)
		if err := p.run(ctx, o); err != nil && !p.killed.Load() && !errors.Is(err, cluster.ErrRemoved) {
			n.t.Errorf("node %s has failed: %v", n.addr, err)
		}
	})
}

func (n *Node) options(c Config) (o server.Options, err error) {
	values := map[string]string{}
	maps.Copy(values, c.Settings)
	if join := c.Join.addresses(); len(join) > 1 {
		values["join"] = strings.Join(join, ",")
	}
	for protocol, on := range map[string]bool{"kafka": c.Kafka, "amqp": c.AMQP, "stomp": c.STOMP} {
		if on {
			_, values[protocol+"-port"], _ = net.SplitHostPort(n.reserveFor(protocol))
			o.Listen = n.listen // Options.Listener would be the only port
		}
	}
	if n.port == nil || o.Listen != nil {
		values["bind"], values["broker-port"], _ = net.SplitHostPort(n.addr)
		for _, other := range []string{"nameserver", "vip", "grpc", "http"} {
			values[other+"-port"] = "-1"
		}
	}
	if o.Settings, err = server.Settings(values); err == nil && n.port != nil && o.Listen == nil {
		o.Listener, err = net.FileListener(n.port)
	}
	return o, err
}

func (n *Node) reserveFor(protocol string) (address string) {
	if _, ok := n.dedicated[protocol]; !ok {
		if n.dedicated == nil {
			n.dedicated = map[string]reservedPort{}
		}
		addr, port := reserve(n.t)
		for isShardPort(n.addr, addr) { // listen would give that socket to the shard too, and both would accept from it
			_ = port.Close() // nothing was written
			addr, port = reserve(n.t)
		}
		n.dedicated[protocol] = reservedPort{addr, port}
	}
	return n.dedicated[protocol].addr
}

// isShardPort reports whether a shard of the node at an address may choose the port of another address.
func isShardPort(node, other string) bool {
	return netip.MustParseAddrPort(node).Port()%placement.PortStep == netip.MustParseAddrPort(other).Port()%placement.PortStep
}

// listen hands out the reserved ports.
func (n *Node) listen(network, address string) (net.Listener, error) {
	if address == n.addr {
		return net.FileListener(n.port)
	}
	for _, reserved := range n.dedicated {
		if reserved.addr == address {
			return net.FileListener(reserved.port)
		}
	}
	return net.Listen(network, address)
}

// WaitOpen waits until the process has opened its server, and returns that. It may be called once after each [Node.Start].
func (n *Node) WaitOpen() *server.Server {
	n.t.Helper()
	select {
	case s := <-n.process.Load().opened:
		if s != nil {
			return s
		}
	case <-time.After(patience):
	}
	n.t.Fatalf("node %s has not opened", n.addr)
	return nil
}

// Stop stops the process gracefully, as SIGTERM does, and waits until it has ended. It does nothing if no process runs.
func (n *Node) Stop() {
	if p := n.process.Load(); p != nil && !p.killed.Load() {
		p.stop()
		<-p.done
	}
}

// Kill abandons the process: it reaches no other node any more, and closes in the background. Before it begins to close, crash disconnects its
// clients and copies its disk for the next process. A second Kill of the same process does nothing.
func (n *Node) Kill(crash func()) {
	p := n.process.Load()
	if p == nil || p.killed.Swap(true) {
		return
	}
	for _, other := range p.config.Join {
		other.links.drop(func(to string) bool { return to == n.addr })
	}
	n.links.drop(func(string) bool { return true })
	crash()
	p.stop()
}

// Close stops the node, waits for all its processes, and frees its ports. It may be called more than once.
func (n *Node) Close() {
	n.Stop()
	n.running.Wait()
	for _, port := range []*os.File{n.port, n.dedicated["kafka"].port, n.dedicated["amqp"].port, n.dedicated["stomp"].port} {
		if port != nil {
			_ = port.Close() // it may be closed already
		}
	}
}

// unavailable reports whether the node is down or isolated.
func (n *Node) unavailable() bool {
	p := n.process.Load()
	if p == nil {
		return true
	}
	select {
	case <-p.done:
		return true
	default:
		return p.killed.Load() || n.isolated.Load()
	}
}

// process is one run of a node.
type process struct {
	config Config
	stop   context.CancelFunc
	opened chan *server.Server // the result of the first opening; nil if that has failed
	done   chan struct{}
	killed atomic.Bool

	mu     sync.RWMutex   // read-locked while server is used
	server *server.Server // nil unless it is open
}

// run is server.Run with access to the open server.
func (p *process) run(ctx context.Context, o server.Options) error {
	s, err := server.OpenContext(ctx, o)
	select {
	case p.opened <- s:
	default:
	}
	if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
		return nil // stopped while it waited for its cluster
	}
	if err != nil {
		return err
	}
	p.set(s)
	err = s.Run(ctx)
	p.set(nil)
	if o.Listener != nil { // it closes with the server, which therefore cannot open again
		return errors.Join(err, s.Close())
	}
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
