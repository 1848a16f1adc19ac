package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

// OpenTime bounds the opening of a stream: connecting, handshake, hello and verdict.
const OpenTime = 5 * time.Second

// PurposeCall is the purpose of a stream that carries one [Request]. It is the only purpose that needs no more than the cluster secret.
const PurposeCall = "call"

// Hello is the dialer's first message after the handshake. The answer is the reason why the stream is refused, or "".
type Hello struct {
	Purpose string            `json:"purpose"`
	Cluster string            `json:"cluster,omitempty"`
	From    noderecord.Member `json:"from,omitzero"`
	To      uint64            `json:"to,omitempty"`
	Shared  map[string]string `json:"shared,omitempty"`
}

// Refusal is the reason that a node has given for refusing a stream.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// DialFunc makes a connection, as [net.Dialer.DialContext] does.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Peer is a node that is dialed.
type Peer struct {
	Address     string
	Dial        DialFunc // default a net.Dialer's
	Credentials *handshake.Credentials
}

// Open opens a stream. ctx bounds only the opening; the caller closes the stream.
func (p Peer) Open(ctx context.Context, h Hello) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, OpenTime)
	defer cancel()
	if p.Dial == nil {
		p.Dial = new(net.Dialer).DialContext
	}
	c, err := p.Dial(ctx, "tcp", p.Address)
	if err != nil {
		return nil, err
	}
	var opened net.Conn
	verdict := ""
	err = Within(ctx, c, func() (err error) {
		if opened, err = handshake.Greet(c, p.Credentials); err != nil {
			return err
		}
		return Exchange(opened, h, &verdict)
	})
	if err == nil && verdict != "" {
		err = Refusal(verdict)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return opened, nil
}

// Within runs f, and closes c if ctx ends first.
func Within(ctx context.Context, c net.Conn, f func() error) error {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	err := f()
	if stop() {
		return err
	}
	return fmt.Errorf("no answer: %w", context.Cause(ctx))
}

// Serve performs the acceptor's part of opening a stream, and runs the function that route returns for its hello. An error of route is the verdict.
// After an error the caller closes the connection.
func Serve(accepted net.Conn, credentials *handshake.Credentials, route func(Hello) (func(from uint64, c net.Conn), error)) error {
	accepted.SetDeadline(time.Now().Add(OpenTime))
	var h Hello
	c, err := handshake.Welcome(accepted, credentials)
	if errors.Is(err, handshake.ErrPlainText) && ReadJSON(accepted, &h) == nil { // commands of older releases show the verdict too
		return errors.Join(err, WriteJSON(accepted, err.Error()))
	} else if err != nil {
		return err
	}
	if err := ReadJSON(c, &h); err != nil {
		return err
	}
	serve, err := route(h)
	if err != nil {
		return errors.Join(err, WriteJSON(c, err.Error()))
	}
	if err := WriteJSON(c, ""); err != nil {
		return err
	}
	c.SetDeadline(time.Time{})
	serve(h.From.ID, c)
	return nil
}

// Bind returns a connection that is closed when ctx ends.
func Bind(ctx context.Context, c net.Conn) net.Conn {
	return &stream{Conn: c, release: context.AfterFunc(ctx, func() { c.Close() })}
}

// stream is an accepted connection, which ends with a context.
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

// NetConn returns the wrapped connection, whose socket tells whether the other node has closed the stream.
func (s *stream) NetConn() net.Conn { return s.Conn }
