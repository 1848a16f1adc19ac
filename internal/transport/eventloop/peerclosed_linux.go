//go:build !portable

package eventloop

import (
	"errors"

	"golang.org/x/sys/unix"
)

// PeerClosed reports whether the peer of a socket has closed its side or reset the connection, even if data are still unread.
func PeerClosed(fd int) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	for {
		if _, err := unix.Poll(fds, 0); !errors.Is(err, unix.EINTR) {
			return fds[0].Revents&(unix.POLLRDHUP|unix.POLLHUP|unix.POLLERR) != 0
		}
	}
}

// PeerClosed is [PeerClosed] for s.
func (s *Socket) PeerClosed() bool { return PeerClosed(int(s.fd)) }
