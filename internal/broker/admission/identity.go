package admission

import "net/netip"

// Identity is who makes a request. Nodes forward it as one value with every request.
type Identity struct {
	Protocol string         // by which the request has come
	User     string         // "": anonymous
	Role     Role           // what the caller may do
	Token    string         // the ID of the API token that authenticated the caller, if any
	Addr     netip.AddrPort // the caller's; not valid for the server itself
}

// The protocols that admission tells apart.
const (
	HTTP       = "http"       // the API and the console; every caller needs a role
	Classic    = "remoting"   // has no login, so administration is admitted by address
	Monitoring = "monitoring" // the pages beside the metrics; admitted like Classic
)

// hasNoLogin reports whether the identity has come by a protocol that cannot authenticate it.
func (id *Identity) hasNoLogin() bool {
	return id.Role == "" && (id.Protocol == Classic || id.Protocol == Monitoring)
}
