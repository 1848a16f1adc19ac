package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

var auditOp = Define("audit", func(ctx context.Context, s Shard, change audit.Change) (done struct{}, _ error) {
	if s.Clustered() && !s.Shard().Leads() { // after a move of the lead, its event comes before the broker has noticed
		return done, refusal.ErrFollower
	}
	return done, s.Audit.Record(ctx, s.Caller, change)
})

// Audit writes an audit event for a change that no broker audits itself.
func (m *Service) Audit(ctx context.Context, c *broker.Caller, change audit.Change) error {
	_, err := auditOp.On(ctx, m, c, m.Control(), change)
	return err
}
