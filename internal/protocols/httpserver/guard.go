package httpserver

import (
	"net/http"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/admission"
)

// restricted serves a page that has no login to those who may administer without one.
func (d *Door) restricted(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := callerOf(r)
		if c.Addr.Addr().IsLoopback() && r.Header.Get("Forwarded")+r.Header.Get("X-Forwarded-For")+r.Header.Get("X-Real-Ip") != "" {
			c.Addr = netip.AddrPortFrom(netip.IPv4Unspecified(), 0) // a proxy on this machine speaks for anybody
		}
		c.Protocol = admission.Monitoring
		if err := d.opts.Broker.Admit(c, admission.View, admission.Topic.Any()); err != nil {
			fail(w, http.StatusForbidden, "no-permission", err.Error())
			return
		}
		serve(w, r)
	}
}
