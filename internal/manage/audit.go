package manage

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/broker"
)

type auditChange struct {
	Action, Kind, Name string
	Before, After      any
}

var auditOp = Define("audit", func(ctx context.Context, s Shard, change auditChange) (done struct{}, _ error) {
	return done, s.admin().Note(ctx, change.Action, fmt.Sprintf("%s %s: %v", change.Kind, change.Name, change.After))
})

// audit records a change that no broker has made.
func (m *Service) audit(ctx context.Context, c *broker.Caller, change auditChange) error {
	_, err := auditOp.On(ctx, m, c, m.Control(), change)
	return err
}
