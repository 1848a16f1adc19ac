package shard

import "context"

// AwaitReceived returns when the tail has come to all messages that Receive was given so far. Who reads them from a network bounds their memory with it.
func (s *Shard) AwaitReceived(ctx context.Context) error { return s.await(ctx, func() {}) }

// await has the tail's holder run f. After an error it may still do so.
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
