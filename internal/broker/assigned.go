package broker

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// SetOffsets stores the offsets of a group that has a coordinator; see [pulling.Service.SetOffsets].
func (b *Broker) SetOffsets(ctx context.Context, c *Caller, r *pulling.SetRequest, isCurrent func() bool) ([]*refusal.Error, error) {
	return b.pulling.SetOffsets(ctx, c, r, isCurrent)
}

// OffsetsOf lists the committed offsets of a group; see [pulling.Service.OffsetsOf].
func (b *Broker) OffsetsOf(ctx context.Context, c *Caller, group string) ([]pulling.QueueOffset, error) {
	if err := b.ConfirmLead(ctx); err != nil { // from an old offset, a transactional loop would process its inputs twice
		return nil, err
	}
	return b.pulling.OffsetsOf(ctx, c, group)
}

// EndResets ends the pending offset resets of a group; see [pulling.Service.EndResets].
func (b *Broker) EndResets(ctx context.Context, c *Caller, group string) error {
	if err := b.Admit(c, admission.Commit, admission.Group.Named(group)); err != nil {
		return err
	}
	return b.pulling.EndResets(ctx, group)
}
