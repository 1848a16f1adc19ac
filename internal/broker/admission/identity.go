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
