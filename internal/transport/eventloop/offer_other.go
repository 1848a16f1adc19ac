//go:build !linux || portable

package eventloop

import "net"

// Offerer is nil: only on Linux can a connection be written without waiting.
func Offerer(net.Conn) func([]byte) int { return nil }
