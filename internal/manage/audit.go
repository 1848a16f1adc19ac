package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/audit"
)

var auditOp = Define("audit", func(ctx context.Context, s Shard, change audit.Change) (done struct{}, _ error) {
	return done, s.Audit.Record(ctx, s.Caller, change)
})

// audit records a change that no broker has made.
func (m *Service) audit(ctx context.Context, c *broker.Caller, change audit.Change) error {
	_, err := auditOp.On(ctx, m, c, m.Control(), change)
	return err
}
