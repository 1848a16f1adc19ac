package client

import (
	"errors"
	"time"

	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/internal/base/failure"
)

// retryLaterError is a handler's error that requests redelivery after a delay.
type retryLaterError struct {
	after time.Duration
	exact bool  // the delay is not rounded up to one of the server's delay levels
	cause error // the handler's reason for the retry; may be nil
}

func (p *retryLaterError) Error() string {
	if p.cause != nil {
		return p.cause.Error()
	}
	return "try again in " + p.after.String()
}

func (p *retryLaterError) Unwrap() error { return p.cause }

// RetryAfter returns an error with which a handler requests redelivery after d, limited by the server's setting max-delay. cause may be
// nil; like the text of any handler error, its text is attached to the redelivered message and to the dead letter. With servers other than
// MetaQ, and in ordered queues, RetryAfter acts like [Later].
func RetryAfter(d time.Duration, cause error) error {
	return &retryLaterError{max(d, time.Millisecond), true, cause}
}

// RetryAt is like [RetryAfter], but takes the time of the redelivery.
func RetryAt(t time.Time, cause error) error { return RetryAfter(time.Until(t), cause) }

// Later returns an error with which a handler requests redelivery after about d. The delay is rounded up to one of the server's delay
// levels, and is at most two hours. An ordered queue is blocked meanwhile; see [Suspend].
func Later(d time.Duration) error { return &retryLaterError{after: d} }

// Suspend returns an error with which the handler of an ordered queue pauses the queue for d, limited to between 10 ms and 30 s. The same
// message is then delivered again.
func Suspend(d time.Duration) error { return &retryLaterError{after: d} }

// permanentError is a handler's error that makes the message a dead letter without further retries.
type permanentError struct{ error }

func (h permanentError) Unwrap() error { return h.error }

// DeadLetter wraps a handler's error to mark the failure as permanent. The message becomes a dead letter at once.
func DeadLetter(err error) error {
	if err == nil {
		err = errors.New("given up")
	}
	return permanentError{err}
}

// delayLevelOf returns the delay level for the retry after a handler's error. Level 0 lets the server choose by the number of attempts, and
// -1 makes the message a dead letter.
func delayLevelOf(err error) int32 {
	if _, ok := errors.AsType[permanentError](err); ok {
		return -1
	}
	p, ok := errors.AsType[*retryLaterError](err)
	if !ok {
		return 0
	}
	return retry.Level(p.after)
}

// failureReportOf converts a handler's error to the report for the server, which has the error text and any exact retry delay.
func failureReportOf(err error) (r failure.Report) {
	p, isPostponed := errors.AsType[*retryLaterError](err)
	if !isPostponed || p.cause != nil {
		r.Error = failure.Clean(err.Error())
	}
	if isPostponed && p.exact {
		r.After = (p.after + time.Millisecond - 1).Milliseconds()
	}
	return r
}

// sendBackToBroker returns a failed message to the broker, which retries it after the given delay level, or makes it a dead letter if level
// is -1. An error means that this member has lost the queue, whose next owner then gets the message.
func (l *assignedQueue) sendBackToBroker(d *Delivery, level int32, cause error) error {
	stored := retry.Message{
		Body: d.Body, Properties: d.keyPatch.Apply(nil, d.props), Flag: d.Flag, SysFlag: d.sysFlag, Born: d.born, Position: d.position,
		Retried: d.retried, Attempt: d.Attempt, Report: failureReportOf(cause),
	}
	if d.raw != nil {
		stored.Body = d.raw
	}
	return l.m.retries.Send(l.ctx, l.location, &stored, level)
}
