//go:build !linux || portable

package eventloop

import "net"

// Direct returns c: only on Linux can a connection bypass Go's scheduler.
func Direct(c net.Conn) net.Conn { return c }
