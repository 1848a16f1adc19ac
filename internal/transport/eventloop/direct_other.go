//go:build !linux || portable || race

package eventloop

import "net"

// Direct returns c. Only on Linux can a connection bypass Go's scheduler, and the race detector would not see that a write comes before its read.
func Direct(c net.Conn) net.Conn { return c }
