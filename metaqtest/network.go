package metaqtest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
)

// network has the connections between the nodes of a cluster, which are named by their addresses.
type network struct {
	mu    sync.Mutex
	cut   map[string]bool // these reach no other node
	links map[*link]struct{}
}

// link is a connection that a node has made to another one.
type link struct {
	*net.TCPConn
	network  *network
	from, to string
}

// dial connects two nodes, unless one is cut off or the process that dials was killed.
func (w *network) dial(ctx context.Context, from, to string, killed *atomic.Bool) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if killed.Load() || from != to && (w.cut[from] || w.cut[to]) {
		c.Close()
		return nil, fmt.Errorf("dial %s: network is unreachable", to)
	}
	l := &link{TCPConn: c.(*net.TCPConn), network: w, from: from, to: to}
	w.links[l] = struct{}{}
	return l, nil
}

// Close implements net.Conn.
func (l *link) Close() error {
	l.network.mu.Lock()
	delete(l.network.links, l)
	l.network.mu.Unlock()
	return l.TCPConn.Close()
}

// drop closes the connections of a node.
func (w *network) drop(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l := range w.links {
		if l.from == node || l.to == node {
			_ = l.TCPConn.Close() // it may be closed already
		}
	}
}

func (w *network) setCut(node string, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[node] = cut
}

func (w *network) isCut(node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut[node]
}
