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

// ErrFolderInUse says that another broker, in this process or in another one, has the data folder.
var ErrFolderInUse = errors.New("data folder is in use")

// Options say how a broker is started.
type Options struct {
	// Dir is the data folder. It is made when it is not there, and belongs to one broker at a time.
	Dir string
	// Addr is where clients connect, as host:port. Default 127.0.0.1 and any free port. An address that can be reached from outside needs the
	// setting require-authentication or allow-anonymous.
	Addr string
	// Join makes the broker a node of a cluster: it has the addresses of all nodes, this one too, as --join of `metaq server` does. Each further
	// shard opens a port of its own. See docs/reference/cluster.md.
	Join []string
	// Settings are further settings by their names, with values as on the command line of `metaq server`: "retention-time": "24h". All of
	// them are in docs/reference/settings.md. Those of the data folder and of ports are refused: Dir and Addr say that.
	Settings map[string]string
	// Log gets what an operator should know. Default: nothing is logged.
	Log *slog.Logger
}

// An Embedded is a running broker. Its methods may be called by any goroutine.
type Embedded struct {
	addr string
	stop context.CancelFunc
	done chan struct{}
	err  error // why it ended; set before done is closed
}

// Start starts a broker. When it returns, the data is recovered and clients are served, until ctx ends or Close is called.
// In a new cluster it returns only when all nodes have answered, or with the error of ctx: start them concurrently. A new node then
// waits until its vote counts, for a minute at most and only while all of Options.Join run. So when Start has returned for each, any may be stopped.
// Later starts wait for no other node, and need no order.
//
// The error is [ErrFolderInUse], syscall.EADDRINUSE for a port that somebody else has, or says what is wrong with the options or the data. Then
// nothing is left open.
func Start(ctx context.Context, o Options) (*Embedded, error) {
	node, err := open(ctx, o)
	if locked, ok := errors.AsType[*server.LockedError](err); ok {
		return nil, fmt.Errorf("start broker: %w: %s, by process %d", ErrFolderInUse, locked.Dir, locked.PID)
	}
	if err != nil {
		return nil, fmt.Errorf("start broker: %w", err)
	}
	running, stop := context.WithCancel(ctx)
	b := &Embedded{addr: node.Address(), stop: stop, done: make(chan struct{})}
	go func() { // Close waits for it
		defer close(b.done)
		defer stop()
		b.err = run(running, node, o)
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

// run serves and closes a node, and opens it anew whenever it needs a snapshot or takes part in a takeover.
func run(ctx context.Context, node *server.Server, o Options) error {
	for {
		again, err := node.CloseAfter(node.Run(ctx))
		if !again {
			return err
		}
		if node, err = open(ctx, o); ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func open(ctx context.Context, o Options) (*server.Server, error) {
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

// Addr is where clients connect, as host:port: the address of the name server as well as of the broker.
func (b *Embedded) Addr() string { return b.addr }

// Done is closed when the broker has ended: after Close, after the end of its context, or because it could not go on. Close says why.
func (b *Embedded) Done() <-chan struct{} { return b.done }

// Close stops the broker in order: requests under way are answered, everything is on the disk, and the folder is free when it returns. Its
// error is why the broker had ended by itself, if it had, or what could not be closed. It may be called more than once.
func (b *Embedded) Close() error {
	b.stop()
	<-b.done
	return b.err
}
