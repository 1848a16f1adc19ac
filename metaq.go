package metaq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/server"
)

// ErrFolderInUse means that another broker, in this process or another, has locked the data folder.
var ErrFolderInUse = errors.New("data folder is in use")

// Options configures an embedded broker.
type Options struct {
	// Dir is the data folder. It is created if it does not exist, and only one broker can use it at a time.
	Dir string
	// Addr is the host:port on which the broker listens. Default: 127.0.0.1 and a free port. An address that other machines can reach needs
	// the setting require-authentication or allow-anonymous.
	Addr string
	// Join makes the broker a node of a cluster. It lists the addresses of all nodes, including this one, like --join of `metaq server`. If
	// the cluster has several shards, each further shard listens on a port of its own. See docs/reference/cluster.md.
	Join []string
	// Settings contains further settings by name, with values as on the command line of `metaq server`: "retention-time": "24h".
	// docs/reference/settings.md lists them. Settings for the data folder and RocketMQ's ports are refused; use Dir and Addr.
	Settings map[string]string
	// Log receives the broker's log. Default: nothing is logged.
	Log *slog.Logger
}

// An Embedded is a running broker. It is safe for concurrent use.
type Embedded struct {
	addr string
	stop context.CancelFunc
	done chan struct{}
	err  error // the error that stopped the broker, or nil; set before done is closed
}

// Start starts a broker. When it returns, the data is recovered, and the broker serves clients until ctx ends or Close is called.
//
// Start the nodes of a new cluster concurrently, because Start blocks until all nodes have responded, or until ctx ends. Start then waits
// until the new node may vote in leader elections. That wait lasts at most a minute, and only while all nodes of Options.Join are running.
// Once Start has returned for every node, any node may be stopped. Later starts do not wait for other nodes, and may happen in any order.
//
// The error is [ErrFolderInUse], syscall.EADDRINUSE if the port is taken, or a description of what is wrong with the options or the data.
// After an error, nothing is left open.
func Start(ctx context.Context, o Options) (*Embedded, error) {
	node, err := openNode(ctx, o)
	if locked, ok := errors.AsType[*server.LockedError](err); ok {
		return nil, fmt.Errorf("start broker: %w: %s, by process %d", ErrFolderInUse, locked.Dir, locked.PID)
	}
	if err != nil {
		return nil, fmt.Errorf("start broker: %w", err)
	}
	running, stop := context.WithCancel(ctx)
	b := &Embedded{addr: node.Address(), stop: stop, done: make(chan struct{})}
	go func() { // Close waits for this goroutine
		defer close(b.done)
		defer stop()
		b.err = runNode(running, node, o)
	}()
	if len(o.Join) == 0 {
		return b, nil
	}
	node.AwaitFirstVote(running)
	if running.Err() != nil {
		return nil, fmt.Errorf("start broker: %w", cmp.Or(b.Close(), context.Cause(running)))
	}
	return b, nil
}

// runNode runs a node until it stops, and closes it. It reopens a node that has stopped in order to restart: to install a Raft snapshot, or
// for a takeover, in which non-voting replicas form a new cluster after the voters were lost.
func runNode(ctx context.Context, node *server.Server, o Options) error {
	for {
		again, err := node.CloseAfter(node.Run(ctx))
		if !again {
			return err
		}
		if node, err = openNode(ctx, o); ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// openNode validates the options, listens on o.Addr and opens the server's data folder.
func openNode(ctx context.Context, o Options) (*server.Server, error) {
	if o.Dir == "" {
		return nil, errors.New("a data folder is needed (Options.Dir)")
	}
	if _, port, _ := net.SplitHostPort(o.Addr); len(o.Join) > 0 && (port == "" || port == "0") {
		return nil, errors.New("a node of a cluster needs the port that Options.Join names for it (Options.Addr)")
	}
	if o.Addr == "" {
		o.Addr = "127.0.0.1:0"
	}
	ln, err := net.Listen("tcp", o.Addr)
	if err != nil {
		return nil, err
	}
	at := ln.Addr().(*net.TCPAddr)
	all := map[string]string{
		"data": o.Dir, "bind": at.IP.String(), "broker-port": strconv.Itoa(at.Port),
		"nameserver-port": "-1", "vip-port": "-1", "grpc-port": "-1", "http-port": "-1",
	}
	for name, value := range o.Settings {
		if _, ours := all[name]; ours {
			return nil, errors.Join(fmt.Errorf("setting %s: Options.Dir and Options.Addr say that", name), ln.Close())
		}
		all[name] = value
	}
	if len(o.Join) > 0 {
		all["join"] = strings.Join(o.Join, ",")
	}
	settings, err := server.Settings(all)
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return server.OpenContext(ctx, server.Options{Settings: settings, Listener: ln, Version: "embedded", Log: o.Log})
}

// Addr returns the host:port to which clients connect. It is the address of both the name server and the broker.
func (b *Embedded) Addr() string { return b.addr }

// Done returns a channel that is closed when the broker has stopped: after Close, after its context has ended, or after a fatal error,
// which Close returns.
func (b *Embedded) Done() <-chan struct{} { return b.done }

// Close stops the broker gracefully. When it returns, pending requests are answered, all data is on disk, and the folder is unlocked. It
// returns the fatal error that stopped the broker, if any, or an error from closing. It may be called more than once.
func (b *Embedded) Close() error {
	b.stop()
	<-b.done
	return b.err
}
