package shard

import "context"

// AwaitReceived returns when the log writer has reached all messages passed to Receive so far. A network reader calls it to bound its
// memory.
func (s *Shard) AwaitReceived(ctx context.Context) error { return s.await(ctx, func() {}) }

// await has the log writer run f. After an error it may still do so.
func (s *Shard) await(ctx context.Context, f func()) error {
	done := make(chan struct{})
	s.do(func() { f(); close(done) })
	select {
	case <-done:
		return nil
	case <-s.closed:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
