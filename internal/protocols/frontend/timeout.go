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
	// memoryTimeout is an interruption by the node's memory budget.
	memoryTimeout timeoutKind = "it sends or reads too slowly while other requests wait for request-memory-bytes"
)

// timeoutError is an expired deadline with its cause.
type timeoutError struct {
	kind  timeoutKind
	limit time.Duration // 0: none applies
}

func (e timeoutError) Unwrap() error { return os.ErrDeadlineExceeded }

func (e timeoutError) Error() string {
	if e.limit == 0 {
		return string(e.kind)
	}
	return fmt.Sprintf("%s: the limit is %v", e.kind, e.limit)
}

// toTimeoutError gives an expired deadline its cause, unless that is the shutdown. Any other error, or nil, is returned as it is.
func (c *Conn) toTimeoutError(err error, kind timeoutKind, limit time.Duration) error {
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded) || c.stopCtx.Err() != nil:
		return err
	case c.interrupted.Load(): // any other interruption has been reported already
		return timeoutError{kind: memoryTimeout}
	}
	return timeoutError{kind, limit}
}

// reportTimeout logs cause if it is a timeout that ends the connection. Idle connections are common, so their message is throttled apart.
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
