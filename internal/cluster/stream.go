package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/cluster/handshake"
)

// openTime bounds the opening of a stream: connecting, handshake, hello and verdict.
const openTime = 5 * time.Second

// The purposes of this package's own streams.
const (
	purposeRaft   = "raft"
	purposeResume = "resume" // a snapshot of what the dialer lacks
	compressed    = "-s2"    // follows purposeRaft and purposeResume between regions
	purposeWatch  = "watch"
	purposeBeat   = "beat"
	purposeCall   = "call" // the only one that needs no more than the secret
)

// hello follows the handshake. Its answer is the verdict: why the stream is refused, or "".
type hello struct {
	Purpose string `json:"purpose"`
	Cluster string `json:"cluster,omitempty"`
	From    Member `json:"from,omitzero"`
	To      uint64 `json:"to,omitempty"`
	Shared  Shared `json:"shared,omitempty"`
}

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
	c, err := n.at(m.Address).open(ctx, hello{Purpose: purpose, Cluster: r.Cluster, From: r.Self, To: to, Shared: n.shared()})
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", m.Address, err)
	}
	return c, nil
}

// DialFunc makes a connection, as [net.Dialer.DialContext] does.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func (o Operator) open(ctx context.Context, h hello) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	c, err := o.Dial(ctx, "tcp", o.Address)
	if err != nil {
		return nil, err
	}
	if o.credentials == nil {
		o.credentials = handshake.NewCredentials(o.Secret, "")
	}
	var opened net.Conn
	verdict := ""
	err = within(ctx, c, func() (err error) {
		if opened, err = handshake.Greet(c, o.credentials); err != nil {
			return err
		}
		return exchange(opened, h, &verdict)
	})
	if err == nil && verdict != "" {
		err = refusedStream(verdict)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return opened, nil
}

// within runs f, and closes c if ctx ends first.
func within(ctx context.Context, c net.Conn, f func() error) error {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	if err := f(); stop() {
		return err
	}
	return fmt.Errorf("no answer: %w", context.Cause(ctx))
}

func exchange(c net.Conn, out, in any) error {
	if err := writeJSON(c, out); err != nil {
		return err
	}
	return readJSON(c, in)
}

// Handle has serve called, in a goroutine of its own, with each stream that a node of the cluster opens for a purpose. serve owns the stream;
// [Node.Close] closes it at the latest, and waits for serve. With nil the purpose is served no more.
func (n *Node) Handle(purpose string, serve func(from uint64, c net.Conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.handlers[purpose] = serve
}

// Accept takes a connection that another node or an operator has opened. It does not block.
func (n *Node) Accept(c net.Conn) {
	s := &stream{Conn: c, release: context.AfterFunc(n.life, func() { c.Close() })}
	n.spawn(func() {
		if err := n.serve(s); err != nil {
			_ = s.Close() // it is of no use either way
			if errors.Is(err, handshake.ErrSecret) || errors.Is(err, handshake.ErrNoSecret) || errors.Is(err, handshake.ErrPlainText) {
				n.opts.Throttled.Warn("a connection to the cluster is refused", "remote", c.RemoteAddr().String(), "error", err)
			}
		}
	})
}

// stream is an accepted connection, which ends with the node.
type stream struct {
	net.Conn
	release func() bool
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.release()
	return s.Conn.Close()
}

// CloseWrite closes our side of the stream.
func (s *stream) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (n *Node) serve(accepted net.Conn) error {
	accepted.SetDeadline(time.Now().Add(openTime))
	var h hello
	c, err := handshake.Welcome(accepted, n.credentials)
	if errors.Is(err, handshake.ErrPlainText) && readJSON(accepted, &h) == nil { // commands of older releases show the verdict too
		return errors.Join(err, writeJSON(accepted, err.Error()))
	} else if err != nil {
		return err
	}
	if err := readJSON(c, &h); err != nil {
		return err
	}
	serve, err := n.handler(h)
	if err != nil {
		return errors.Join(err, writeJSON(c, err.Error()))
	}
	if err := writeJSON(c, ""); err != nil {
		return err
	}
	c.SetDeadline(time.Time{})
	serve(h.From.ID, c)
	return nil
}

// handler finds who serves a stream. The error is worded for the dialer.
func (n *Node) handler(h hello) (func(uint64, net.Conn), error) {
	if h.Purpose == purposeCall {
		return n.serveCall, nil
	}
	if err := h.From.checkRelease(); err != nil {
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
	if err := cmp.Or(h.Shared.check(n.opts.Shared), n.checkFormats(h.From, h.Shared)); err != nil {
		return nil, err
	}
	n.learn(h.From, nil)
	return serve, nil
}
