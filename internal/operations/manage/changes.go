package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/audit"
)

var changesOp = Define("changes", func(_ context.Context, s Shard, q audit.Query) (page Page[audit.Event], _ error) {
	page.Items, page.Next = s.Audit.List(q)
	return page, nil
})

// Changes lists the audit trails of all shards as one, newest first.
func (m *Service) Changes(ctx context.Context, c *broker.Caller, q audit.Query) (Page[audit.Event], error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return Page[audit.Event]{}, err
	}
	parts, missing, err := changesOp.All(ctx, m, c, q)
	page, more := Page[audit.Event]{Missing: missing}, false
	for _, p := range parts {
		page.Items, more = append(page.Items, p.Items...), more || p.Next != ""
	}
	page.Items, page.Next = q.Page(page.Items, more)
	return page, err
}
