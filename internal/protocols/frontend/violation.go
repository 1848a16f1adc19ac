package frontend

import "errors"

// reason classifies a violation for the metrics.
type reason byte

const (
	plainText reason = iota
	notSignedIn
	badRequest
)

var reasonNames = [...]string{plainText: "plain-text", notSignedIn: "not-signed-in", badRequest: "bad-request"}

// violationError is a broken rule for which a connection is closed. It is logged and counted.
type violationError struct {
	error
	reason reason
}

var (
	errPlainText = violationError{errors.New("it is not encrypted, and tls-mode is enforcing"), plainText}
	// ErrNotSignedIn ends a connection that has exceeded the bounds of one without valid credentials.
	ErrNotSignedIn error = violationError{errors.New("it has not signed in, and require-authentication is on"), notSignedIn}
)

// BadRequest returns the error for a request that ends its connection without an answer.
func BadRequest(cause error) error { return violationError{cause, badRequest} }

// Abort interrupts the connection. If the cause is a broken rule, Abort logs and counts it.
func (c *Conn) Abort(cause error) {
	c.report(cause)
	c.Interrupt()
}

// report logs and counts the first violation of a connection.
func (c *Conn) report(cause error) {
	if v, ok := errors.AsType[violationError](cause); ok && !c.reported.Swap(true) {
		l := c.listener
		l.closed[v.reason].Add(1)
		l.Log.Warn("closing a connection", "protocol", l.protocol.Name, "remote", c.identity.Addr.String(), "error", cause)
	}
}
