package leader

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// idleTime is the period in which a connection has to be used to stay open. Otherwise one call to all shards would connect all nodes for good.
const idleTime = 20 * time.Second

// dial is the connection to a node, or the attempt to open it.
type dial struct {
	done chan struct{} // closed when the following are set
	conn *conn
	err  error
	at   time.Time

	begun uint64        // calls; guarded by Router.mu
	ended atomic.Uint64 // of those
}

// stale reports whether the next call needs another connection. A failure counts for retryPause, so that callers share their attempts.
func (d *dial) stale() bool {
	select {
	case <-d.done:
		return d.err == nil && d.conn.ctx.Err() != nil || d.err != nil && time.Since(d.at) > retryPause
	default:
		return false
	}
}

// callNode makes a call at another node, and stores the result in out.
func (r *Router) callNode(ctx context.Context, node uint64, h header, in, out any) error {
	d := r.dialOf(node)
	if d == nil {
		return NotSent(net.ErrClosed)
	}
	defer d.ended.Add(1)
	select {
	case <-d.done:
	case <-ctx.Done():
		return NotSent(context.Cause(ctx))
	}
	if d.err != nil {
		return NotSent(d.err)
	}
	return d.conn.call(ctx, request{header: h}, in, out)
}

// dialOf returns the connection to a node, which may still be opening, and counts a call; nil if the router is closed.
func (r *Router) dialOf(node uint64) *dial {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.life.Err() != nil {
		return nil
	}
	if d := r.dials[node]; d != nil && !d.stale() {
		d.begun++
		return d
	}
	d := &dial{done: make(chan struct{}), begun: 1}
	r.dials[node] = d
	r.running.Go(func() {
		stream, err := r.opts.Cluster.Dial(r.life, node)
		d.err, d.at = err, time.Now()
		if err == nil {
			d.conn = r.newConn(stream)
		}
		close(d.done)
		if err == nil {
			r.running.Go(func() { r.closeWhenIdle(node, d) })
			d.conn.run()
		}
	})
	return d
}

func (r *Router) closeWhenIdle(node uint64, d *dial) {
	for ended := uint64(0); period.Sleep(d.conn.ctx, idleTime); ended = d.ended.Load() {
		r.mu.Lock()
		if d.begun == ended && r.dials[node] == d {
			delete(r.dials, node)
			d.conn.close(net.ErrClosed)
		}
		r.mu.Unlock()
	}
}

// Accept serves the calls on a stream that another node has opened, until the stream ends. It closes the stream.
func (r *Router) Accept(stream net.Conn) {
	r.mu.Lock()
	open := r.life.Err() == nil
	if open {
		r.running.Add(1)
		defer r.running.Done()
	}
	r.mu.Unlock()
	if !open {
		stream.Close()
		return
	}
	r.newConn(stream).run()
}
