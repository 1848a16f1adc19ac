package kafka

import (
	"net/netip"
	"sync"
)

// anonymousClients has the open connections that have sent or fetched without signing in. No group lists those, and required authentication would
// cut them off.
type anonymousClients struct{ addresses sync.Map } // by *connection

func (c *call) noteIfAnonymous() {
	if c.caller.User == "" && !c.anonymous {
		c.anonymous = true
		c.server.anonymous.addresses.Store(c.connection, c.caller.Addr.Addr())
	}
}

// Anonymous lists the addresses of the connected clients that send or fetch without a key. s may be nil.
func (s *Server) Anonymous() (list []string) {
	if s == nil {
		return nil
	}
	for _, address := range s.anonymous.addresses.Range {
		if host, ok := address.(netip.Addr); ok {
			list = append(list, host.String())
		}
	}
	return list
}
