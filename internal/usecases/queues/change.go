package queues

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// handleChange registers an operation of the control shard. Its result is the position of the log that has the change.
func handleChange[In any](s *Service, op leader.Op[In, message.Position], run func(context.Context, *broker.Caller, In) error) {
	leader.Handle(s.opts.Router, op, func(ctx context.Context, at leader.Shard, in In) (message.Position, error) {
		if err := s.control.ConfirmLead(ctx); err != nil {
			return 0, err
		}
		err := run(ctx, at.Caller, in)
		return s.control.Shard().Applied(), err
	})
}

// callChange runs an operation of handleChange, and waits until this node's replica has its effect.
func callChange[In any](ctx context.Context, s *Service, id broker.Identity, op leader.Op[In, message.Position], in In) error {
	ctx, cancel := context.WithTimeout(ctx, leader.CallTime)
	defer cancel()
	at, err := op.Call(ctx, s.opts.Router, leader.Target{Shard: s.opts.Router.Control(), Identity: id}, in)
	if err != nil {
		return err
	}
	return s.control.AwaitApplied(ctx, at)
}

// exclusively runs f while this node leads the control shard and changes no other queue. If f has stored something, exclusively then waits
// for the other nodes and shards.
func (s *Service) exclusively(ctx context.Context, f func(context.Context) (stored bool, _ error)) error {
	select {
	case s.changing <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	stored, err := func() (bool, error) {
		defer func() { <-s.changing }()
		l := s.control.Leader()
		if !l.Here {
			return false, refusal.ErrFollower
		}
		return f(s.control.InTerm(ctx, l.Term))
	}()
	if stored {
		s.opts.Manage.Settle(ctx)
	}
	return err
}
