package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
)

// Admit authorizes an action against this node's replica of the control shard.
func (m *Service) Admit(c *broker.Caller, action admission.Action, on admission.Resource) error {
	return m.catalog.Admit(c, action, on)
}

// Permits reports whether Admit would allow an action, without recording a denial.
func (m *Service) Permits(c *broker.Caller, action admission.Action, on admission.Resource) bool {
	return m.catalog.Permits(c, action, on)
}

// Admitted runs an operation at a shard if the caller may perform the action.
func (op Op[In, Out]) Admitted(
	ctx context.Context, m *Service, c *broker.Caller, action admission.Action, on admission.Resource, shard string, in In,
) (out Out, err error) {
	if err := m.Admit(c, action, on); err != nil {
		return out, err
	}
	return op.On(ctx, m, c, shard, in)
}
