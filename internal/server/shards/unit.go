package shards

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/remoting"
	"github.com/metaqio/metaq/internal/remotingdoor"
	"github.com/metaqio/metaq/internal/shard"
)

// drainTime is how long requests under way may take when a port's server stops.
const drainTime = 2 * time.Second

// unit is one shard on this node.
type unit struct {
	*Host
	name   string
	port   port
	log    *slog.Logger
	server atomic.Pointer[remoting.Server]

	mu      sync.Mutex // held to lend, configure or take away the replica
	replica atomic.Pointer[replica]
}

func (u *unit) listener() string { return "shard-" + u.name }

// run serves the port until ctx ends, in turn without a replica and with one. One that is open in the end is left to Host.Close.
func (u *unit) run(ctx context.Context) (err error) {
	for err == nil && ctx.Err() == nil {
		if err = u.obtain(ctx); err == nil && ctx.Err() == nil {
			err = u.runReplica(ctx, u.replica.Load())
		}
	}
	if closeErr := u.port.Close(); err != nil || closeErr != nil { // clients are refused at once, and turn to another node
		return fmt.Errorf("shard %s: %w", u.name, errors.Join(err, closeErr))
	}
	return nil
}

// runReplica returns when ctx has ended or the replica is deleted.
func (u *unit) runReplica(ctx context.Context, r *replica) error {
	var g daemon.Group
	g.Add("broker", r.broker.Run)
	g.Add("log", r.failure)
	g.Add("connections", func(ctx context.Context) error { return u.serve(ctx, r.broker) })
	g.Add("replica", r.link.Run)
	if err := g.Run(ctx); !errors.Is(err, cluster.ErrMoved) && !errors.Is(err, cluster.ErrStranded) {
		return err
	}
	return u.discard()
}

// discard deletes the replica.
func (u *unit) discard() error {
	if err := u.closeReplica(); err != nil {
		return err
	}
	if err := shard.Discard(u.opts.Broker(u.name).Shard); err != nil {
		return err
	}
	u.log.Info("the replica is deleted: other nodes keep the shard")
	return nil
}

// serve serves the port until ctx ends. Without a broker, all requests go to other nodes.
func (u *unit) serve(ctx context.Context, b *broker.Broker) error {
	node, purpose, o := u.opts.Node, "client/"+u.name, u.opts.DoorOptions(u.name)
	o.Broker, o.Control, o.Log = b, u.askControl, u.log
	o.Dial = func(ctx context.Context, id uint64) (net.Conn, error) { return node.Dial(ctx, id, purpose) }
	if b == nil {
		o.Broker, o.Leader = u.opts.Control, u.distantLeader
	}
	door := remotingdoor.New(o)
	defer door.Close()
	connections := u.opts.Connections
	connections.NewWorker, connections.Log = door.NewWorker, u.log
	srv, err := remoting.New(connections)
	if err != nil {
		return err
	}
	u.server.Store(srv)
	if srv.Listen(u.listener(), lend(u.port.Listener)); u.port.vip != nil {
		srv.Listen(u.listener()+"-vip", lend(u.port.vip))
	}
	if b != nil {
		node.Handle(purpose, func(_ uint64, c net.Conn) { door.Accept(c, srv) })
		defer node.Handle(purpose, nil)
	}
	return Serve(ctx, srv, u.log)
}

// Serve runs a server until ctx ends; then nothing more is accepted or read, and requests under way are answered before their connections are closed.
func Serve(ctx context.Context, srv *remoting.Server, log *slog.Logger) error {
	ended := make(chan error, 1)
	go func() { ended <- srv.Serve(context.WithoutCancel(ctx)) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
	defer cancel()
	if err := srv.Shutdown(drain); err != nil {
		log.Debug("requests were still under way when the server stopped", "limit", drainTime.String())
	}
	return <-ended
}

// leader is who leads. A replica hears of that only while it is a member.
func (u *unit) leader() broker.Leader {
	distant := u.distantLeader()
	if r := u.replica.Load(); r != nil {
		if own := r.broker.Leader(); own.Term >= distant.Term || distant.ID == 0 {
			return own
		}
	}
	return distant
}

// distantLeader is the leader as the other nodes tell it.
func (u *unit) distantLeader() broker.Leader {
	id, term, changed := u.opts.Node.Leader(u.name)
	if id == u.opts.Node.Self().ID {
		id = 0
	}
	return broker.Leader{ID: id, Term: term, Changed: changed}
}
