//go:build !portable && !race

package eventloop

import (
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Direct returns a TCP connection whose system calls bypass Go's scheduler; it still waits in Go's poller. In a process that is idle between
// requests, each ordinary call would wake the runtime's monitor thread. One goroutine at a time may read, and one may write.
// Other kinds of connection are returned unchanged.
func Direct(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &direct{Conn: c, raw: raw}
	d.in.prepare(unix.SYS_RECVFROM)
	d.out.prepare(unix.SYS_SENDTO)
	return d
}

type direct struct {
	net.Conn
	raw     syscall.RawConn
	in, out directCall
}

// directCall has the argument and results of a system call, so that making it allocates nothing.
type directCall struct {
	try   func(fd uintptr) (done bool)
	b     []byte
	n     int
	errno syscall.Errno
}

func (c *directCall) prepare(number uintptr) {
	c.try = func(fd uintptr) bool {
		c.n, c.errno = transfer(number, int(fd), c.b)
		return c.errno != unix.EAGAIN
	}
}

// do makes the call once the socket is ready.
func (d *direct) do(op string, c *directCall, await func(func(uintptr) bool) error, b []byte) (int, error) {
	c.b = b
	err := await(c.try)
	c.b = nil
	if err != nil {
		return 0, err
	}
	if c.errno != 0 {
		return 0, &net.OpError{Op: op, Net: "tcp", Source: d.LocalAddr(), Addr: d.RemoteAddr(), Err: os.NewSyscallError(op, c.errno)}
	}
	return c.n, nil
}

func (d *direct) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := d.do("read", &d.in, d.raw.Read, b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (d *direct) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = d.do("write", &d.out, d.raw.Write, b[written:])
		written += n
	}
	return written, err
}
