package frontend

import (
	"errors"
	"fmt"
	"os"
	"time"
)

// timeoutKind says what a client has not done in time.
type timeoutKind string

const (
	idleTimeout  timeoutKind = "it has sent no request within the idle time"
	readTimeout  timeoutKind = "it has not sent the rest of a request in time"
	writeTimeout timeoutKind = "it has not read a response in time"
	// memoryTimeout means that a slow client was interrupted early, because other requests were waiting for the memory of its request.
	memoryTimeout timeoutKind = "it sends or reads too slowly while other requests wait for request-memory-bytes"
)

// timeoutError reports that a connection's read or write deadline has expired, and says what the client failed to do in time.
type timeoutError struct {
	kind  timeoutKind
	limit time.Duration // the time limit that was exceeded, or 0 if there was no fixed limit
}

func (e timeoutError) Unwrap() error { return os.ErrDeadlineExceeded }

func (e timeoutError) Error() string {
	if e.limit == 0 {
		return string(e.kind)
	}
	return fmt.Sprintf("%s: the limit is %v", e.kind, e.limit)
}

// toTimeoutError converts os.ErrDeadlineExceeded into a timeoutError of the given kind and limit. It returns err unchanged if err is nil or
// another error, or if the server is shutting down.
func (c *Conn) toTimeoutError(err error, kind timeoutKind, limit time.Duration) error {
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded) || c.stopCtx.Err() != nil:
		return err
	case c.interrupted.Load(): // assume that the memory budget called Interrupt; if Abort has logged another cause, this error is not logged
		return timeoutError{kind: memoryTimeout}
	}
	return timeoutError{kind, limit}
}

// reportTimeout logs cause if it is a timeoutError and no reason for closing the connection has been logged yet. Idle connections are
// common, so they have their own log message, whose rate limit does not suppress the warnings about slow connections.
func (c *Conn) reportTimeout(cause error) {
	timeout, ok := errors.AsType[timeoutError](cause)
	if !ok || c.reported.Swap(true) {
		return
	}
	log := c.listener.Log.With("protocol", c.listener.protocol.Name, "remote", c.identity.Addr.String())
	if timeout.kind == idleTimeout {
		log.Info("closing an idle connection", "error", cause)
	} else {
		log.Warn("closing a slow connection", "error", cause)
	}
}
