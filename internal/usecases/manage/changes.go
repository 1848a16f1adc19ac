package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

var changesOp = DefineRead("changes", func(_ context.Context, s Shard, q audit.Query) (page Page[audit.Event], err error) {
	page.Items, page.Next, err = s.Audit.List(q)
	return page, err
})

// Changes lists the audit trails of all shards as one, newest first.
func (m *Service) Changes(ctx context.Context, c *broker.Caller, q audit.Query) (Page[audit.Event], error) {
	if err := cmp.Or(m.Admit(c, admission.View, admission.Cluster.Any()), q.Check()); err != nil {
		return Page[audit.Event]{}, err
	}
	q.Name = names.Stored(q.Kind, q.Name)
	parts, missing, err := changesOp.All(ctx, m, c, q)
	page, more := Page[audit.Event]{Missing: missing}, false
	for _, p := range parts {
		page.Items, more = append(page.Items, p.Items...), more || p.Next != ""
	}
	page.Items, page.Next = q.Page(page.Items, more)
	return page, err
}

type changeQuery struct {
	ID       string
	Personal bool
}

var changeOp = DefineRead("change", func(_ context.Context, s Shard, q changeQuery) (audit.Event, error) {
	e, ok, err := s.Audit.Get(q.ID, q.Personal)
	if !ok && err == nil {
		err = noChange(q.ID)
	}
	return e, err
})

func noChange(id string) error {
	return &refusal.Error{Reason: refusal.NotFound, Text: fmt.Sprintf("there is no change with the ID %.100q; old ones are deleted", id), Next: "see `metaq audit`"}
}

// Change finds an event of the audit trail, with its whole states.
func (m *Service) Change(ctx context.Context, c *broker.Caller, id string) (audit.Event, error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return audit.Event{}, err
	}
	if !slices.Contains(m.shards(), audit.ShardOf(id)) {
		return audit.Event{}, noChange(id)
	}
	return changeOp.On(ctx, m, c, audit.ShardOf(id), changeQuery{id, m.catalog.Permits(c, admission.ManageUsers, admission.User.Any())})
}
