package shard

import "context"

// AwaitReceived returns when the tail has come to all messages that Receive was given so far. Who reads them from a network bounds their memory with it.
func (s *Shard) AwaitReceived(ctx context.Context) error {
	reached := make(chan struct{})
	s.do(func() { close(reached) })
	select {
	case <-reached:
		return nil
	case <-s.closed:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
