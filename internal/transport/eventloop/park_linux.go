//go:build !portable

package eventloop

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// parker lets a goroutine wait for a Poll in the runtime's poller, so that its thread goes on with other goroutines.
//
// The runtime watches a set of the parker's own, in which the Poll counts only during a wait. Else each packet for a busy loop would wake another thread.
type parker struct {
	poll     *Poll
	fd       int
	file     *os.File // owns fd
	conn     syscall.RawConn
	deadline time.Time

	// State of the current wait.
	look  func(uintptr) bool // ready, bound once
	armed bool
	n     int
	err   error
}

func newParker(poll *Poll) (*parker, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll set: %w", err)
	}
	if err := errors.Join(unix.SetNonblock(fd, true), unix.EpollCtl(fd, unix.EPOLL_CTL_ADD, poll.ep, &unix.EpollEvent{})); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("watch epoll set: %w", err)
	}
	p := &parker{poll: poll, fd: fd, file: os.NewFile(uintptr(fd), "epoll")}
	p.look = p.ready
	if p.conn, err = p.file.SyscallConn(); err != nil {
		return nil, errors.Join(err, p.file.Close())
	}
	return p, nil
}

// park is [Poll.Block], and leaves n events in the Poll's buffer.
func (p *parker) park(limit time.Duration) (n int, err error) {
	var deadline time.Time
	if limit >= 0 {
		deadline = time.Now().Add(limit + time.Millisecond)
	}
	if deadline.Sub(p.deadline).Abs() > time.Millisecond { // most waits have the same
		p.deadline = deadline
		if err := p.file.SetReadDeadline(deadline); err != nil {
			return 0, err
		}
	}
	p.armed, p.n, p.err = false, 0, nil
	if err = p.conn.Read(p.look); errors.Is(err, os.ErrDeadlineExceeded) {
		p.deadline, err = time.Unix(1, 0), nil
	}
	return p.n, cmp.Or(err, p.err, p.watch(0))
}

// ready reports whether the wait is over. It asks after the watch has begun: of what was ready before, the runtime may not be told.
func (p *parker) ready(uintptr) bool {
	if !p.armed {
		p.armed, p.err = true, p.watch(unix.EPOLLIN)
	}
	if p.err == nil {
		p.n, p.err = p.poll.ask()
	}
	return p.n > 0 || p.err != nil
}

func (p *parker) watch(mask uint32) error {
	ev := unix.EpollEvent{Events: mask}
	_, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_CTL, uintptr(p.fd), unix.EPOLL_CTL_MOD, uintptr(p.poll.ep), uintptr(unsafe.Pointer(&ev)), 0, 0)
	if errno != 0 {
		return os.NewSyscallError("epoll_ctl", errno)
	}
	return nil
}
