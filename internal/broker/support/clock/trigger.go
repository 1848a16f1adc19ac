package clock

import "context"

// Trigger asks a goroutine with scheduled work to do what is due now. It is used after the clock was set.
type Trigger chan Round

// Round is one request of a Trigger. Nobody waits for the zero value.
type Round chan struct{}

// Pull triggers the work, and returns when nothing is due any more, or with the cause for which ctx has ended.
func (t Trigger) Pull(ctx context.Context) error {
	r := make(Round)
	select {
	case t <- r:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case <-r:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Done reports to the requester that the work is done.
func (r Round) Done() {
	if r != nil {
		close(r)
	}
}
