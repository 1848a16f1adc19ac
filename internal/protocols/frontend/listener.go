package frontend

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Listener receives the connections of one protocol. It is a [net.Listener].
type Listener struct {
	*remoting.Handoff
	Options
	protocol Protocol

	anonymous anonymousConns
	open      atomic.Int64
	closed    [len(reasonNames)]atomic.Int64
	panics    atomic.Int64
}

// NewListener makes the listener of a protocol. Its method Put takes a connection.
func NewListener(p Protocol, o Options) *Listener {
	o.Failures, o.Log = cmp.Or(o.Failures, new(admission.Failures)), cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Listener{Handoff: remoting.NewHandoff(p.Name), Options: o, protocol: p}
}

// IdleTime is how long a connection may be idle. idle-timeout can only raise the protocol's own time, on which its clients rely.
func (l *Listener) IdleTime() time.Duration { return max(l.protocol.IdleTime, l.IdleTimeout) }

func (l *Listener) requiresAuthentication() bool {
	return l.Gateway != nil && l.Gateway.Catalog().RequiresAuthentication()
}

// Serve calls handle for each connection in a goroutine of its own, and closes the connection afterwards. When ctx ends, Serve ends the
// connections' waits, and returns when their requests have finished or were interrupted.
func (l *Listener) Serve(ctx context.Context, handle func(*Conn) error) {
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })() // it never fails
	var conns panics.Tasks
	for raw, err := l.Accept(); err == nil; raw, err = l.Accept() {
		conns.Go(l.Log, func() { l.Open(raw).serve(ctx, work, handle) })
	}
	defer panics.AfterFunc(l.Log, DrainTime, abort).Stop()
	conns.Wait()
}

// Panicked logs and counts the result of recover, and reports whether that was a panic. The deferred function must call it.
func (l *Listener) Panicked(recovered any) bool {
	if recovered == nil {
		return false
	}
	l.panics.Add(1)
	panics.From(recovered).Log(l.Log.With("protocol", l.protocol.Name))
	return true
}

// Stats are the counts of a protocol's connections.
type Stats struct {
	Protocol string
	Open     int64
	Closed   map[string]int64 // by the server for a broken rule, by reason
	Panics   int64
}

// Stats returns the current counts.
func (l *Listener) Stats() Stats {
	s := Stats{Protocol: l.protocol.Name, Open: l.open.Load(), Closed: map[string]int64{}, Panics: l.panics.Load()}
	for reason, name := range reasonNames {
		s.Closed[name] = l.closed[reason].Load()
	}
	return s
}
