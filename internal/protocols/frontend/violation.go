package frontend

import "errors"

// violationReason says which connection rule a client has broken. Metrics count closed connections by this reason.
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
	// ErrNotSignedIn is the reason for closing a connection that has exceeded one of the limits that apply before the client signs in.
	ErrNotSignedIn error = violationError{errors.New("it has not signed in, and require-authentication is on"), violationNotSignedIn}
)

// BadRequest marks cause as the client's violation of the protocol. If a handler returns the result, or passes it to [Conn.Abort], the
// connection is closed without a response, and the violation is logged and counted.
func BadRequest(cause error) error { return violationError{cause, violationBadRequest} }

// Abort makes all reads and writes of the connection fail. If cause is a violation, such as [BadRequest] or [ErrNotSignedIn], Abort also
// logs and counts it. A timeout is only logged.
func (c *Conn) Abort(cause error) {
	c.reportViolation(cause)
	c.reportTimeout(cause)
	c.Interrupt()
}

// reportViolation logs and counts cause if it is a violationError and no reason for closing the connection has been logged yet.
func (c *Conn) reportViolation(cause error) {
	if v, ok := errors.AsType[violationError](cause); ok && !c.reported.Swap(true) {
		l := c.listener
		l.closed[v.reason].Add(1)
		l.Log.Warn("closing a connection", "protocol", l.protocol.Name, "remote", c.identity.Addr.String(), "error", cause)
	}
}
