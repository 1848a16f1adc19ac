package frontend

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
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
	users     sync.Map                                // by *Conn, of those that have signed in with a secret
	open      atomic.Int64                            // number of open connections
	closed    [len(violationReasonNames)]atomic.Int64 // connections closed for breaking a rule, by violationReason
	panics    atomic.Int64                            // number of recovered panics
}

// NewListener returns the listener of a protocol. The caller passes new connections to the listener's Put method.
func NewListener(p Protocol, o Options) *Listener {
	o.Failures, o.Log = cmp.Or(o.Failures, new(admission.Failures)), cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Listener{Handoff: remoting.NewHandoff(p.Name), Options: o, protocol: p}
}

// Dedicated returns what the protocol's own port needs to pass its connections to the listener.
func (l *Listener) Dedicated() remoting.Dedicated {
	return remoting.Dedicated{Serve: l.Put, HTTPPrefix: l.protocol.HTTPPrefix}
}

// IdleTime returns how long a connection may be idle. The setting idle-timeout can only raise the protocol's default, because clients rely
// on that default.
func (l *Listener) IdleTime() time.Duration { return max(l.protocol.IdleTime, l.IdleTimeout) }

func (l *Listener) requiresAuthentication() bool {
	return l.Gateway != nil && l.Gateway.Catalog().RequiresAuthentication()
}

// Serve calls handle for each connection in a new goroutine, and closes the connection afterwards. When ctx ends, Serve cancels all
// blocking waits, and returns once the remaining requests have finished or have been interrupted after [ShutdownTimeout].
func (l *Listener) Serve(ctx context.Context, handle func(*Conn) error) {
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })() // ends the Accept loop at shutdown; Close never fails
	var conns panics.Tasks
	for raw, err := l.Accept(); err == nil; raw, err = l.Accept() {
		conns.Go(l.Log, func() { l.Open(raw).serve(ctx, work, handle) })
	}
	defer panics.AfterFunc(l.Log, ShutdownTimeout, abort).Stop()
	conns.Wait()
}

// ReportPanic takes the result of recover, and reports whether there was a panic. A panic is logged and counted. The caller must call
// recover directly in its deferred function.
func (l *Listener) ReportPanic(recovered any) bool {
	if recovered == nil {
		return false
	}
	l.panics.Add(1)
	panics.From(recovered).Log(l.Log.With("protocol", l.protocol.Name))
	return true
}

// Stats contains the connection counters of one protocol.
type Stats struct {
	Protocol string
	Open     int64
	Closed   map[string]int64 // connections closed because the client broke a rule, by reason, such as "bad-request"
	Panics   int64
}

// Stats returns the listener's current connection counters.
func (l *Listener) Stats() Stats {
	s := Stats{Protocol: l.protocol.Name, Open: l.open.Load(), Closed: map[string]int64{}, Panics: l.panics.Load()}
	for reason, name := range violationReasonNames {
		s.Closed[name] = l.closed[reason].Load()
	}
	return s
}
