//go:build !linux || portable

package eventloop

import (
	"errors"
	"net"
)

// Peek fails with [errors.ErrUnsupported]: without an event loop, a byte that was read can be replayed.
func Peek(net.Conn) (byte, error) { return 0, errors.ErrUnsupported }
