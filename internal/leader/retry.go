package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// CallTime bounds a call, apart from the time that it asks to wait.
const CallTime = 28 * time.Second

const (
	electionTime = 4 * time.Second        // how long a call waits for a leader
	retryPause   = 25 * time.Millisecond  // between two attempts, at most
	downTime     = 15 * time.Second       // how long later calls do not wait, after no leader was elected in time
	deposedTime  = 2 * time.Second        // how long a deposed leader gets to answer
	watchDelay   = 250 * time.Millisecond // before a call gets a goroutine that watches its leader
)

// notSentError says that an attempt has not left this node.
type notSentError struct{ cause error }

func (e *notSentError) Error() string {
	if e.cause == nil {
		return "no leader can be reached"
	}
	return "no leader can be reached: " + e.cause.Error()
}

func (e *notSentError) Unwrap() error { return e.cause }

// NotSent is the error of an attempt that has not left this node.
func NotSent(cause error) error { return &notSentError{cause} }

// Unanswered is the error of an attempt that may have run.
func Unanswered(shard string, cause error) error {
	who := "the node"
	if shard != "" {
		who = "the leader of shard " + shard
	}
	return &refusal.Error{
		Reason: refusal.Unavailable, Detail: refusal.Unanswered, Text: fmt.Sprintf("%s has not answered: %v", who, cause),
		Next: "check whether the request has taken effect, then try again",
	}
}

// classify converts the error of an operation that has run into the error for its caller.
func classify(ctx context.Context, shard string, err error) error {
	switch why := refusal.Of(err); {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if !refusal.OutcomeUnknown(err) {
			return Unanswered(shard, err)
		}
	case why.Detail == refusal.Unreachable: // of a call that the operation has made, after other work
		own := *why
		own.Detail = 0
		return &own
	}
	return err
}

// Do calls attempt with the leader of a shard until a leader has answered. It waits out an election, and ends an attempt whose node has lost the lead.
// An attempt whose outcome is unknown is repeated only if repeatable is set; unless a later one is answered, its error is the result.
// An attempt may take effect after the deadline of ctx, so [context.DeadlineExceeded] is also an error of [refusal.OutcomeUnknown].
func (r *Router) Do(ctx context.Context, shard string, repeatable bool, attempt func(context.Context, broker.Leader) error) error {
	err := r.untilAnswered(ctx, shard, repeatable, attempt)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w%.0w", Unanswered(shard, err), err) // %.0w wraps err without repeating its text
	}
	return err
}

func (r *Router) untilAnswered(ctx context.Context, shard string, repeatable bool, attempt func(context.Context, broker.Leader) error) error {
	if !r.Clustered() {
		return attempt(ctx, r.Leader(shard))
	}
	var unknown error
	for waited, pause := time.Duration(0), time.Millisecond; ; pause = min(2*pause, retryPause) {
		l, began, err := r.Leader(shard), time.Now(), NotSent(nil)
		if l.ID != 0 {
			err = r.whileLeading(ctx, shard, l, attempt)
		}
		_, notSent := errors.AsType[*notSentError](err)
		if !notSent {
			r.gaveUp.Delete(shard)
			began = time.Now() // the time at a leader does not count as waiting for one
		}
		switch {
		case !notSent && !refusal.NotExecuted(err) && !refusal.OutcomeUnknown(err):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case refusal.OutcomeUnknown(err) && !repeatable:
			return err
		case refusal.OutcomeUnknown(err):
			unknown = err
		}
		if waited += time.Since(began) + pause; waited > electionTime || r.down(shard) || r.life.Err() != nil {
			return r.giveUp(shard, unknown, err)
		}
		if !period.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
}

// giveUp records that a shard is down, and returns the error of the call.
func (r *Router) giveUp(shard string, unknown, last error) error {
	r.gaveUp.Store(shard, time.Now())
	if unknown != nil {
		return unknown
	}
	if refusal.NotExecuted(last) { // its text would make a proxy repeat the request
		last = NotSent(nil)
	}
	return &refusal.Error{
		Reason: refusal.NotLeading, Detail: refusal.Unreachable, Text: fmt.Sprintf("shard %s: %v", shard, last),
		Next: "try another node, and see `metaq cluster status`",
	}
}

// down reports whether a recent wait for the leader of a shard has timed out.
func (r *Router) down(shard string) bool {
	at, ok := r.gaveUp.Load(shard)
	return ok && time.Since(at.(time.Time)) < downTime
}

var errDeposed = errors.New("it has lost the lead")

// whileLeading makes an attempt, and cancels it if its node has lost the lead: the node may hang, or be cut off.
func (r *Router) whileLeading(ctx context.Context, shard string, l broker.Leader, attempt func(context.Context, broker.Leader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(watchDelay, func() {
		if r.awaitDeposed(ctx, shard, l) {
			cancel(Unanswered(shard, errDeposed))
		}
	}).Stop()
	return attempt(ctx, l)
}

// awaitDeposed returns true when a leadership has been over for deposedTime, and false when ctx ends.
func (r *Router) awaitDeposed(ctx context.Context, shard string, l broker.Leader) bool {
	for over := false; ; {
		now := r.Leader(shard)
		switch same := now.ID == l.ID && now.Term == l.Term; {
		case same:
			over = false
			select {
			case <-now.Changed:
			case <-ctx.Done():
				return false
			}
		case over:
			return true
		default:
			over = true
			if !period.Sleep(ctx, deposedTime) {
				return false
			}
		}
	}
}
