package apiclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/usecases/problem"
)

// A server that is starting answers only HTTP in plain text. Other connections wait for it, or are closed.

// handshakeTime is how long a TLS handshake runs before the server is asked whether it is starting.
const handshakeTime = 250 * time.Millisecond

// Starting returns the server's error response if the server at host:port is still starting, and otherwise nil. It sends no credential.
func Starting(ctx context.Context, address string, timeout time.Duration) error {
	plain := Client{Address: address, Timeout: timeout}
	if err := plain.Do(ctx, http.MethodGet, "/version", nil, nil); isStarting(err) {
		return err
	}
	return nil
}

func isStarting(err error) bool {
	p, ok := errors.AsType[*problem.Problem](err)
	return ok && p.Code == problem.Starting
}

// Silent reports whether an error says that a server has accepted a connection, and has then closed it or not answered in time.
func Silent(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

type tlsDialer struct{ tls.Dialer }

// dial does not wait for a server that is starting. A handshake without an answer fails as a dial, so that the next address is tried.
func (d tlsDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	handshake, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(handshakeTime, func() {
		if err := Starting(handshake, address, d.NetDialer.Timeout); err != nil {
			cancel(err)
		}
	}).Stop()
	conn, err := d.DialContext(handshake, network, address)
	switch cause := context.Cause(handshake); {
	case err == nil:
		return conn, nil
	case isStarting(cause):
		return nil, cause
	case NotServed(err), !Silent(err):
		return nil, err
	}
	failed := error(&net.OpError{Op: "dial", Net: network, Err: err})
	if errors.Is(err, context.DeadlineExceeded) { // it has been asked meanwhile
		return nil, failed
	}
	return nil, cmp.Or(Starting(handshake, address, d.NetDialer.Timeout), failed)
}
