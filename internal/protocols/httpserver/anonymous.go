package httpserver

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/protocols/frontend"
)

// anonymousBodyTime bounds a connection that has not authenticated, while require-authentication is true. Such a connection also gets only one answer.
const anonymousBodyTime = 5 * time.Second

// connInfo is in the context of a connection's requests.
type connInfo struct {
	conn          *frontend.Conn
	authenticated atomic.Bool
}

type connInfoKey struct{}

func (d *Server) requiresAuthentication() bool {
	return d.opts.Broker != nil && d.opts.Broker.RequiresAuthentication()
}

// trackConn is part of [http.Server.ConnContext].
func (d *Server) trackConn(ctx context.Context, c net.Conn) context.Context {
	conn := d.conns.Open(c)
	d.open.Store(c, conn)
	return context.WithValue(ctx, connInfoKey{}, &connInfo{conn: conn})
}

// connChanged is [http.Server.ConnState].
func (d *Server) connChanged(c net.Conn, state http.ConnState) {
	if state == http.StateClosed || state == http.StateHijacked {
		if conn, ok := d.open.LoadAndDelete(c); ok {
			conn.(*frontend.Conn).RemoveFromListener()
		}
	}
}

// boundAnonymous applies the bounds until a request of the connection has valid credentials. Each route still checks those of its own request.
func (d *Server) boundAnonymous(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		info, _ := r.Context().Value(connInfoKey{}).(*connInfo)
		if info == nil || info.authenticated.Load() || !d.requiresAuthentication() {
			next.ServeHTTP(w, r)
			return
		}
		if c, err := d.identify(r); err == nil && c.User != "" {
			info.authenticated.Store(true)
			info.conn.MarkSignedIn()
		} else {
			w.Header().Set("Connection", "close")
			if r.ContentLength != 0 { // without a body the deadline would end the request's context
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(anonymousBodyTime)) // it fails only on a closed connection
			}
		}
		next.ServeHTTP(w, r)
	})
}
