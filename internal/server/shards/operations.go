package shards

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// The operations between shards. Positions are in the control shard's log.
var (
	// syncOp has another shard copy the catalog up to a position.
	syncOp = leader.Op[message.Position, struct{}]{Name: "sync-catalog", Repeatable: true}
	// awaitOp waits until a node's replica of the control shard has reached a position.
	awaitOp = leader.Op[message.Position, struct{}]{Name: "await-catalog"}

	// These are for the control shard.
	fenceOp   = leader.Op[struct{}, message.Position]{Name: "fence", Repeatable: true}
	provideOp = leader.Op[registry.Missing, message.Position]{Name: "provide", Repeatable: true}
	adminOp   = leader.Op[[]byte, []byte]{Name: "classic-admin", Repeatable: true} // frames of the classic protocol
)

func (h *Host) handleOperations() {
	router := h.opts.Router
	leader.Handle(router, unusedOp, serveUnused)
	leader.Handle(router, leaseOp, h.grantLease)
	leader.Handle(router, syncOp, func(ctx context.Context, s leader.Shard, at message.Position) (struct{}, error) {
		r := h.borrow(s.Name)
		if r == nil {
			return struct{}{}, refusal.ErrFollower
		}
		defer r.users.Done()
		defer h.opts.Refresh()
		return struct{}{}, r.catalog.Sync(ctx, at)
	})
	leader.Handle(router, awaitOp, func(ctx context.Context, _ leader.Shard, at message.Position) (struct{}, error) {
		defer h.opts.Refresh()
		return struct{}{}, h.opts.Control.AwaitApplied(ctx, at)
	})
	leader.Handle(router, fenceOp, func(ctx context.Context, s leader.Shard, _ struct{}) (message.Position, error) { return s.Fence(ctx) })
	leader.Handle(router, provideOp, func(ctx context.Context, s leader.Shard, m registry.Missing) (message.Position, error) {
		err := s.Registry.Provide(ctx, m)
		return s.Shard().Applied(), err
	})
	leader.Handle(router, adminOp, func(ctx context.Context, s leader.Shard, frame []byte) ([]byte, error) {
		return h.opts.Classic.ServeShared(ctx, s.Caller, frame)
	})
}

// callControl runs an operation at the control shard for another shard. To that shard's clients a missing leader is no reason to try another node.
func callControl[In, Out any](ctx context.Context, h *Host, op leader.Op[In, Out], by broker.Identity, in In) (Out, error) {
	to := leader.Target{Shard: h.opts.Router.Control(), Identity: by}
	out, err := op.Call(ctx, h.opts.Router, to, in)
	if refusal.NotExecuted(err) || refusal.OutcomeUnknown(err) || errors.Is(err, context.DeadlineExceeded) {
		err = refusal.New(refusal.Unavailable, "the leader of shard %s does not answer: try again, and see `metaq cluster status`", to.Shard)
	}
	return out, err
}

// request implements the callback registry.Sharing.Request.
func (h *Host) request(ctx context.Context, catalog *broker.CatalogSync, m registry.Missing) error {
	ctx, cancel := context.WithTimeout(ctx, leader.CallTime)
	defer cancel()
	at, err := callControl(ctx, h, provideOp, admission.ServerIdentity(), m)
	if err != nil {
		return err
	}
	return catalog.Sync(ctx, at)
}

func (h *Host) fence(ctx context.Context) (message.Position, error) {
	return callControl(ctx, h, fenceOp, admission.ServerIdentity(), struct{}{})
}

// askControl forwards a classic admin request to the control shard, for classic.Options.Admin.Control.
func (h *Host) askControl(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error) {
	return callControl(ctx, h, adminOp, by.Identity, frame)
}
