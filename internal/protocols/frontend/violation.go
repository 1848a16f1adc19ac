package frontend

import "errors"

// violationReason classifies a violation for the metrics.
type violationReason byte

const (
	violationPlainText violationReason = iota
	violationNotSignedIn
	violationBadRequest
)

var violationReasonNames = [...]string{violationPlainText: "plain-text", violationNotSignedIn: "not-signed-in", violationBadRequest: "bad-request"}

// violationError reports that a client has broken a connection rule. The connection is closed, and the violation is logged and counted.
type violationError struct {
	error
	reason violationReason
}

var (
	errPlainText = violationError{errors.New("it is not encrypted, and tls-mode is enforcing"), violationPlainText}
	// ErrNotSignedIn closes a connection that has exceeded one of the limits on anonymous connections.
	ErrNotSignedIn error = violationError{errors.New("it has not signed in, and require-authentication is on"), violationNotSignedIn}
)

// BadRequest wraps cause in an error that closes the connection without a response, and is counted as a violation.
func BadRequest(cause error) error { return violationError{cause, violationBadRequest} }

// Abort interrupts the connection. If cause is a violation, such as [BadRequest] or [ErrNotSignedIn], Abort also logs and counts it.
// A timeout is only logged.
func (c *Conn) Abort(cause error) {
	c.reportViolation(cause)
	c.reportTimeout(cause)
	c.Interrupt()
}

// reportViolation logs and counts cause if it is the connection's first violation.
func (c *Conn) reportViolation(cause error) {
	if v, ok := errors.AsType[violationError](cause); ok && !c.reported.Swap(true) {
		l := c.listener
		l.closed[v.reason].Add(1)
		l.Log.Warn("closing a connection", "protocol", l.protocol.Name, "remote", c.identity.Addr.String(), "error", cause)
	}
}
