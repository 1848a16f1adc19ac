//go:build !portable

package eventloop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Offerer returns a function that writes as much to c as it takes at once, and says how much that was: nothing, if c is broken. It is for one goroutine at
// a time, while nobody else writes. Nil: c has no descriptor.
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
