package httpserver

import (
	"net/http"
	"net/netip"
)

// trustProxies gives the request of a trusted proxy the address of its client.
func (d *Server) trustProxies(next http.Handler) http.Handler {
	if len(d.opts.Proxies) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr) // one that is not valid is not trusted
		if hops := r.Header["X-Forwarded-For"]; hops != nil && d.opts.Proxies.Has(peer.Addr()) {
			r.RemoteAddr = d.opts.Proxies.Client(hops).String()
		}
		next.ServeHTTP(w, r)
	})
}
