//go:build !portable

package eventloop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Offerer returns a non-blocking write function for c, or nil if c has no descriptor. The function returns how many bytes the socket has
// accepted, which is 0 if c is broken. It must not run concurrently with any other write to c.
func Offerer(c net.Conn) func([]byte) int {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	var offered []byte
	var n int
	write := func(fd uintptr) { n, _ = transfer(unix.SYS_SENDTO, int(fd), offered) }
	return func(b []byte) int {
		offered, n = b, 0
		_ = raw.Control(write) // it is closed
		return n
	}
}
