//go:build !portable

package eventloop

import (
	"errors"
	"io"
	"net"
	"syscall"
)

// Peek waits for the first byte of a connection, and leaves it unread. The error is [errors.ErrUnsupported] if c has no descriptor.
func Peek(c net.Conn) (byte, error) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return 0, err
	}
	var first [1]byte
	var n int
	var readErr error
	err = raw.Read(func(fd uintptr) bool {
		for readErr = syscall.EINTR; errors.Is(readErr, syscall.EINTR); {
			n, _, readErr = syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK)
		}
		return !errors.Is(readErr, syscall.EAGAIN)
	})
	if err = errors.Join(err, readErr); err == nil && n == 0 {
		err = io.EOF
	}
	return first[0], err
}
