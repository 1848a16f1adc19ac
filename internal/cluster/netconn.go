package cluster

import "net"

// NetConn returns the wrapped connection, whose socket tells whether the other node has closed the stream.
func (s *stream) NetConn() net.Conn { return s.Conn }
