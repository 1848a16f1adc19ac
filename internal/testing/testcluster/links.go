package testcluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// CutLink closes the connections between two nodes and refuses new ones, until [Node.RestoreLink] has been called as often.
func (n *Node) CutLink(other *Node) {
	n.links.cut(other.addr)
	other.links.cut(n.addr)
}

// RestoreLink undoes one [Node.CutLink].
func (n *Node) RestoreLink(other *Node) {
	n.links.restore(other.addr)
	other.links.restore(n.addr)
}

// links are the connections that a node has dialled. They are not wrapped, so the server uses them as it does in production.
type links struct {
	mu    sync.Mutex
	cuts  map[string]int          // by the address of the other node
	conns map[*net.TCPConn]string // to that address
}

// dial connects to an address, unless the link is cut or the dialling process was killed.
func (l *links) dial(ctx context.Context, network, to string, killed *atomic.Bool) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, to)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if killed.Load() || l.cuts[to] > 0 {
		return nil, errors.Join(fmt.Errorf("dial %s: %w", to, syscall.EHOSTUNREACH), c.Close())
	}
	maps.DeleteFunc(l.conns, func(c *net.TCPConn, _ string) bool { return isClosed(c) })
	l.conns[c.(*net.TCPConn)] = to
	return c, nil
}

func isClosed(c *net.TCPConn) bool {
	raw, err := c.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}

// drop closes the connections to the addresses that match.
func (l *links) drop(matches func(to string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c, to := range l.conns {
		if matches(to) {
			_ = c.Close() // it may be closed already
		}
	}
}

func (l *links) cut(address string) {
	l.mu.Lock()
	l.cuts[address]++
	l.mu.Unlock()
	l.drop(func(to string) bool { return to == address })
}

func (l *links) restore(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cuts[address]--
}
