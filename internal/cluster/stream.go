package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// The purposes of this package's own streams.
const (
	purposeRaft   = "raft"
	purposeResume = "resume" // a snapshot of what the dialer lacks
	compressed    = "-s2"    // follows purposeRaft and purposeResume between regions
	purposeRepair = "repair" // the bytes of a damaged part of the log
	purposeWatch  = "watch"
	purposeBeat   = "beat"
)

// Dial opens an authenticated stream to what another node has given to [Node.Handle]. ctx bounds only the opening; the caller closes the stream.
func (n *Node) Dial(ctx context.Context, to uint64, purpose string) (net.Conn, error) {
	m, ok := n.Member(to)
	if !ok {
		return nil, fmt.Errorf("the address of node %d is not known yet", to)
	}
	if err := n.confirmRelease(ctx, m); err != nil {
		return nil, fmt.Errorf("node %s: %w", m.Address, err)
	}
	r := n.record.Load()
	c, err := n.peerAt(m.Address).Open(ctx, wire.Hello{Purpose: purpose, Cluster: r.Cluster, From: r.Self, To: to, Shared: n.shared()})
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", m.Address, err)
	}
	return c, nil
}

// Handle registers serve for the streams that nodes of the cluster open for a purpose. Each call of serve runs in a new goroutine and owns
// its stream; [Node.Close] closes the stream at the latest, and waits for serve. A nil serve removes the registration.
func (n *Node) Handle(purpose string, serve func(from uint64, c net.Conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.handlers[purpose] = serve
}

// Accept takes a connection that another node or an operator has opened. It does not block.
func (n *Node) Accept(c net.Conn) {
	s := wire.Bind(n.life, c)
	n.spawn(func() {
		if err := wire.Serve(s, n.credentials, n.handler); err != nil {
			_ = s.Close() // it is of no use either way
			if errors.Is(err, handshake.ErrSecret) || errors.Is(err, handshake.ErrNoSecret) || errors.Is(err, handshake.ErrPlainText) {
				n.opts.Throttled.Warn("a connection to the cluster is refused", "remote", c.RemoteAddr().String(), "error", err)
			}
		}
	})
}

// handler returns the function that serves a stream. The error is worded for the dialer.
func (n *Node) handler(h wire.Hello) (func(uint64, net.Conn), error) {
	if h.Purpose == wire.PurposeCall {
		return n.serveCall, nil
	}
	if err := checkRelease(h.From); err != nil {
		return nil, err
	}
	n.mu.Lock()
	serve := n.handlers[h.Purpose]
	n.mu.Unlock()
	switch r := n.record.Load(); {
	case n.control.shard.Load() == nil:
		return nil, errStarting
	case h.Cluster != r.Cluster:
		return nil, errForeign
	case h.To != r.Self.ID:
		return nil, errReplaced
	case serve == nil && strings.Contains(h.Purpose, "/"):
		return nil, errNoReplica
	case serve == nil:
		return nil, fmt.Errorf("it serves no streams for %q: run the same release of metaq everywhere", h.Purpose)
	}
	if err := cmp.Or(Shared(h.Shared).check(n.opts.Shared), n.checkFormats(h.From, h.Shared)); err != nil {
		return nil, err
	}
	n.learn(h.From, nil)
	return serve, nil
}
