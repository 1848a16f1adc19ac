package clock

import "context"

// Trigger has a goroutine that works by the clock do what is due now, for somebody who has set the clock.
type Trigger chan Round

// Round is one such request. The zero value is one that nobody waits for.
type Round chan struct{}

// Pull returns when nothing is due any more, or with the cause for which ctx has ended.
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

// Done says that the work is done.
func (r Round) Done() {
	if r != nil {
		close(r)
	}
}
