package httpserver

import (
	"net"
	"net/http"

	"github.com/metaqio/metaq/internal/broker"
)

// ofShard serves a page about the shard at whose port the request has arrived.
func (d *Server) ofShard(serve func(http.ResponseWriter, *http.Request, *broker.Broker)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		b := d.opts.Broker
		if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && d.opts.BrokerAt != nil {
			var release func()
			b, release = d.opts.BrokerAt(local.Port)
			defer release()
		}
		if b == nil {
			fail(w, http.StatusServiceUnavailable, "unavailable", "this node has no replica of that port's shard: ask its leader, which metaq cluster status names")
			return
		}
		serve(w, r, b)
	}
}
