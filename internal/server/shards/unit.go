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

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/classic"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// drainTime is how long requests under way may take when a port's server stops.
const drainTime = 2 * time.Second

// A replica that has failed is opened again, as a restart would, after a pause that doubles between these.
const minReopenPause, maxReopenPause = time.Second, time.Minute

// unit is one shard on this node.
type unit struct {
	*Host
	name   string
	port   port
	log    *slog.Logger
	server atomic.Pointer[remoting.Server]
	stop   func()    // ends run, and waits for that; belongs to Host.Run
	unused time.Time // since when the node has not needed the port; likewise

	mu      sync.Mutex // held to borrow, configure or take away the replica
	replica atomic.Pointer[replica]
}

func (u *unit) listener() string { return "shard-" + u.name }

// run serves the port until ctx ends, alternately without a replica and with one. A replica that is still open then is left to Host.Close.
func (u *unit) run(ctx context.Context) (err error) {
	for pause := time.Duration(0); ctx.Err() == nil; {
		begun, desired := time.Now(), Layout(u.opts.Control).Find(u.name)
		if desired == nil { // the host stops the unit, unless the shard is added again first
			u.awaitLayout(ctx, func() bool { return u.epoch() != 0 })
			continue
		}
		if err = u.runOnce(ctx, desired); err == nil || ctx.Err() != nil {
			continue
		}
		u.recordFailure(u.name, err)
		if time.Since(begun) > maxReopenPause {
			pause = 0
		}
		if err = u.closeReplica(); err != nil {
			u.log.Warn("the failed replica was not closed in order", "error", err)
		}
		pause, err = min(max(2*pause, minReopenPause), maxReopenPause), nil
		u.rest(ctx, pause, desired)
	}
	if closeErr := u.port.Close(); err != nil || closeErr != nil { // refused clients try another node at once
		return fmt.Errorf("shard %s: %w", u.name, errors.Join(err, closeErr))
	}
	return nil
}

// runOnce takes the shard one step: it waits for data, or runs the replica until that is closed or ctx ends.
func (u *unit) runOnce(ctx context.Context, desired *placement.Shard) error {
	if err := u.enterFork(desired); err != nil {
		return err
	}
	if err := u.obtain(ctx, desired); err != nil || ctx.Err() != nil {
		return err
	}
	if r := u.replica.Load(); r != nil {
		return u.runReplica(ctx, r)
	}
	return nil
}

// rest passes requests on to other nodes for a while after a failure. A recovery of the shard ends that.
func (u *unit) rest(ctx context.Context, pause time.Duration, desired *placement.Shard) {
	ctx, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	err := u.forwardWhile(ctx, func(ctx context.Context) {
		u.awaitLayout(ctx, func() bool { return u.epoch() != desired.Epoch })
	})
	if err != nil {
		u.log.Warn("the shard's port is not served", "error", err)
		<-ctx.Done()
	}
}

// forwardWhile serves the port without a replica until wait returns.
func (u *unit) forwardWhile(ctx context.Context, wait func(context.Context)) error {
	ctx, done := context.WithCancel(ctx)
	defer done()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return u.serve(ctx, nil) })
	wait(ctx)
	done()
	return g.Wait()
}

// runReplica returns when ctx has ended, the replica has failed, or it is closed.
func (u *unit) runReplica(ctx context.Context, r *replica) error {
	var g daemon.Group
	g.Add("broker", r.broker.Run)
	g.Add("log", r.failure)
	g.Add("connections", func(ctx context.Context) error { return u.serve(ctx, r.broker) })
	g.Add("replica", r.link.Run)
	switch err := g.Run(ctx); {
	case errors.Is(err, cluster.ErrMoved), errors.Is(err, cluster.ErrStranded):
		return u.discard()
	case errors.Is(err, cluster.ErrForked):
		return u.closeReplica()
	default:
		return err
	}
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
	node, purpose, o := u.opts.Node, "client/"+u.name, u.opts.ClassicOptions(u.name)
	o.Broker, o.Admin.Control, o.Log = b, u.askControl, u.log
	o.Proxy.Dial = func(ctx context.Context, id uint64) (net.Conn, error) { return node.Dial(ctx, id, purpose) }
	if b == nil {
		o.Broker, o.Proxy.Leader = u.opts.Control, func() broker.Leader { return u.distantLeader(u.name) }
	}
	handler := classic.New(o)
	defer handler.Close()
	connections := u.opts.Connections
	connections.NewWorker, connections.Log = handler.NewWorker, u.log
	srv, err := remoting.New(connections)
	if err != nil {
		return err
	}
	u.server.Store(srv)
	srv.Listen(u.listener(), borrowListener(u.port.Listener))
	if u.port.vip != nil {
		srv.Listen(u.listener()+"-vip", borrowListener(u.port.vip))
	}
	if b != nil {
		node.Handle(purpose, func(_ uint64, c net.Conn) { handler.Accept(c, srv) })
		defer node.Handle(purpose, nil)
	}
	return Serve(ctx, u.opts.Requests, srv, u.log)
}

// Serve runs a server until ctx ends; then nothing more is accepted or read, and requests under way are answered before their connections are closed.
// That takes drainTime at most, and ends with requests.
func Serve(ctx, requests context.Context, srv *remoting.Server, log *slog.Logger) error {
	ended := make(chan error, 1)
	go func() { ended <- srv.Serve(context.WithoutCancel(ctx)) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(requests, drainTime)
	defer cancel()
	if err := srv.Shutdown(drain); err != nil {
		log.Debug("requests were still under way when the server stopped", "limit", drainTime.String())
	}
	return <-ended
}

// leader returns the shard's leader. A replica learns of the leader only while it is a member.
func (u *unit) leader() broker.Leader {
	distant := u.distantLeader(u.name)
	if r := u.replica.Load(); r != nil {
		if own := r.broker.Leader(); own.Term >= distant.Term || distant.ID == 0 {
			return own
		}
	}
	return distant
}

// distantLeader returns a shard's leader as the other nodes report it.
func (h *Host) distantLeader(shard string) broker.Leader {
	id, term, changed := h.opts.Node.Leader(shard)
	if id == h.opts.Node.Self().ID {
		id = 0
	}
	return broker.Leader{ID: id, Term: term, Changed: changed}
}
