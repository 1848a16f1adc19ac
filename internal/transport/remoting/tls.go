package remoting

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"
)

// maxRecord is the largest plain text in one TLS record.
const maxRecord = 16 << 10

// tlsState is the encryption of one connection.
type tlsState struct {
	conn      *tls.Conn
	transport tlsTransport

	// These are set by the handshake, and do not change after it.
	name    string
	problem error
}

// CertifiedName is the common name of the client's certificate if Options.VerifyClient has accepted it, and otherwise empty.
func (s *Session) CertifiedName() string {
	if s.tls == nil {
		return ""
	}
	return s.tls.name
}

// CertificateProblem says why the certificate that the client has sent does not count. It is nil without one.
func (s *Session) CertificateProblem() error {
	if s.tls == nil {
		return nil
	}
	return s.tls.problem
}

// CertifiedName is [Session.CertifiedName] and [Session.CertificateProblem] for the connection of [WithConn].
func CertifiedName(ctx context.Context) (name string, problem error) {
	if c, ok := ctx.Value(connKey{}).(secureConn); ok {
		return c.tls.name, c.tls.problem
	}
	return "", nil
}

// secureConn is a replayConn that is encrypted. http.Server looks for its method ConnectionState.
type secureConn struct {
	*replayConn
	tls *tlsState
}

// ConnectionState says what was agreed on with the peer.
func (c secureConn) ConnectionState() tls.ConnectionState { return c.tls.conn.ConnectionState() }

// tlsTransport is the connection below a tls.Conn. While an event loop has the socket, it reads and writes memory instead, and never blocks.
type tlsTransport struct {
	net.Conn      // closed while detached
	detached bool // an event loop has the socket

	handshaking bool
	read        int // bytes during the handshake

	in  []byte // read by the loop, and not decrypted yet
	out []byte // encrypted, and not written by the loop yet
}

var errLongHandshake = errors.New("it has more than 64 KiB")

// Read implements net.Conn.
func (t *tlsTransport) Read(b []byte) (n int, err error) {
	switch {
	case t.detached && len(t.in) == 0:
		return 0, syscall.EAGAIN // a temporary error, after which crypto/tls continues with the same record
	case t.detached:
		n = copy(b, t.in)
		t.in = t.in[n:]
		return n, nil
	case !t.handshaking:
		return t.Conn.Read(b)
	case t.read > maxHandshakeBytes:
		return 0, errLongHandshake
	}
	n, err = t.Conn.Read(b)
	t.read += n
	return n, err
}

// Write implements net.Conn.
func (t *tlsTransport) Write(b []byte) (int, error) {
	if t.detached {
		t.out = append(t.out, b...)
		return len(b), nil
	}
	if unsent := t.out; len(unsent) > 0 {
		t.out = nil
		if _, err := t.Conn.Write(unsent); err != nil {
			return 0, err
		}
	}
	return t.Conn.Write(b)
}

// SetWriteDeadline implements net.Conn.
func (t *tlsTransport) SetWriteDeadline(at time.Time) error {
	if t.detached {
		return nil
	}
	return t.Conn.SetWriteDeadline(at)
}

// NetConn returns the wrapped connection.
func (t *tlsTransport) NetConn() net.Conn { return t.Conn }

// decrypt appends the plain text of all complete records to dst. An incomplete record is kept for the next call. The error is io.EOF if the peer has
// closed its side. REQUIRES: the transport is detached.
func (t *tlsState) decrypt(dst, records []byte) ([]byte, error) {
	for t.transport.in = records; ; {
		dst = slices.Grow(dst, maxRecord)
		n, err := t.conn.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		if err == nil {
			continue
		}
		t.transport.in = nil
		if errors.Is(err, syscall.EAGAIN) {
			return dst, nil
		}
		return dst, err
	}
}

// encrypt appends the records for plain to dst. REQUIRES: the transport is detached, and has nothing to write.
func (t *tlsState) encrypt(dst, plain []byte) ([]byte, error) {
	t.transport.out = dst
	_, err := t.conn.Write(plain)
	dst, t.transport.out = t.transport.out, nil
	return dst, err
}
