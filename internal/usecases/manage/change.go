package manage

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Named is a request about a topic or a group.
type Named[T any] struct {
	Name    string
	Request T
}

// defineChange defines an operation that reads and changes the cluster-wide state in the control shard. Such operations run one at a time.
func defineChange[In, Out any](name string, run func(context.Context, Shard, In) (Out, error)) Op[In, Out] {
	return Define(name, func(ctx context.Context, s Shard, in In) (out Out, err error) {
		defer func() {
			if err == nil {
				s.m.Settle(ctx)
			}
		}()
		select {
		case s.m.changing <- struct{}{}:
			defer func() { <-s.m.changing }()
		case <-ctx.Done():
			return out, context.Cause(ctx)
		}
		return run(ctx, s, in)
	})
}

// catchUpTime is how long a change waits for this node's replica of the control shard.
const catchUpTime = 4 * time.Second

var committedOp = DefineRead("committed-position", func(ctx context.Context, s Shard, _ struct{}) (message.Position, error) {
	err := s.ConfirmLead(ctx)
	return s.Shard().Applied(), err
})

// CatchUp waits until this node has all that the control shard has committed. The API and the console call it before a change, because use cases
// read this node's replica, and a deposed leader's is out of date.
func (m *Service) CatchUp(ctx context.Context, c *broker.Caller) error {
	if !m.router.Clustered() {
		return nil
	}
	at, err := committedOp.On(ctx, m, c, m.Control(), struct{}{})
	if refusal.Is(err, refusal.Unsupported) { // a node of an older release has taken the lead
		return refusal.ErrFollower
	} else if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	if m.catalog.AwaitApplied(ctx, at) != nil {
		return refusal.ErrFollower
	}
	return nil
}

// WithDefaultReason sets reason on a refusal of an [admin.Admin] that has none, because the classic protocol reports many mistakes as "system error".
// Refusals by limits keep their reason.
func WithDefaultReason(err error, reason refusal.Reason) error {
	if why, ok := errors.AsType[*refusal.Error](err); ok && why.Reason == refusal.Internal && why.Setting == "" {
		return &refusal.Error{Reason: reason, Text: why.Text}
	}
	return err
}

// set copies *to into *value, unless to is nil.
func set[T any](value, to *T) {
	if to != nil {
		*value = *to
	}
}

// attributeEdits converts attribute changes to the broker's format: "+name" sets an attribute, and "-name" removes it.
func attributeEdits(old, changes map[string]string) map[string]string {
	out := map[string]string{}
	for name, value := range changes {
		switch value {
		case old[name]:
		case "":
			out["-"+name] = ""
		default:
			out["+"+name] = value
		}
	}
	return out
}
