package routing

import (
	"cmp"
	"context"
	"fmt"
	"reflect"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// BindingChange is a partial update of a binding.
type BindingChange struct {
	Filter *graph.Filter `json:"filter,omitempty" doc:"Replaces the whole filter, also for the messages that wait. The caller becomes the binding's creator."`
	Paused *bool         `json:"paused,omitempty"`
	Adopt  bool          `json:"adopt,omitempty" doc:"The binding acts with the caller's rights from now on."`
}

func noBinding(name string) error {
	return &refusal.Error{Reason: refusal.NotFound, Text: "there is no binding " + quoted(name), Next: "`metaq route list` lists them"}
}

// find returns a copy of a binding's row, if the caller may pause or remove the binding.
func (s *Service) find(c *broker.Caller, name string) (graph.Row, error) {
	b := s.graph().Binding(name)
	if b == nil {
		return graph.Row{}, noBinding(name)
	}
	if s.mayManage(c, &b.Row) {
		return b.Row, nil
	}
	return b.Row, s.manage.Admit(c, admission.Intervene, b.From.Resource())
}

// mayManage reports whether a caller may pause or remove a binding: as its creator, as the owner of one of its topics, or as an operator.
func (s *Service) mayManage(c *broker.Caller, row *graph.Row) bool {
	return s.isCreator(c, row) && s.manage.Permits(c, admission.Bind, row.From.Resource()) || s.mayConsent(c, row.From) || s.mayConsent(c, row.To) ||
		s.manage.Permits(c, admission.Intervene, row.From.Resource())
}

func (s *Service) isCreator(c *broker.Caller, row *graph.Row) bool {
	own := s.CreatorOf(c)
	return own.User != "" && own.User == row.Creator.User && own.Since.Equal(row.Creator.Since)
}

func (s *Service) mayConsent(c *broker.Caller, n graph.Node) bool {
	return s.manage.Permits(c, admission.Consent, n.Resource().OwnedBy(s.ownerOf(n)))
}

// Update changes a binding.
func (s *Service) Update(ctx context.Context, c *broker.Caller, name string, change BindingChange) (Binding, error) {
	var row graph.Row
	err := s.change(ctx, c, func() (edit, error) {
		old, err := s.find(c, name)
		row = old
		if err != nil {
			return edit{}, err
		}
		row.Paused = *cmp.Or(change.Paused, &old.Paused)
		if change.Filter != nil {
			row.Filter = *change.Filter
			Normalize(&row.Definition)
		}
		if change.Adopt || !reflect.DeepEqual(row.Filter, old.Filter) {
			err = s.redefine(c, &row, &old)
		}
		if err != nil || reflect.DeepEqual(row, old) {
			return edit{}, err
		}
		return put(&row, audit.Change{Action: "update", Before: settingsOf(&old), After: settingsOf(&row)}), nil
	})
	if err != nil {
		return Binding{}, err
	}
	return s.measure(ctx, &row), nil
}

// settingsOf returns what an update can change, for the audit trail.
func settingsOf(row *graph.Row) any {
	return struct {
		graph.Filter
		Paused  bool   `json:"paused"`
		Creator string `json:"creator,omitempty"`
	}{row.Filter, row.Paused, row.Creator.User}
}

// redefine makes the caller the creator of a binding, whose filter may be new. REQUIRES: changing.
func (s *Service) redefine(c *broker.Caller, row, old *graph.Row) error {
	row.Creator = s.CreatorOf(c)
	_, kind, err := s.resolve(row.From)
	if err := cmp.Or(err, s.manage.Admit(c, admission.Bind, row.From.Resource()), row.Check(kind), s.checkRights(c, row)); err != nil {
		return err
	}
	if !row.AwaitsConsent && s.needsConsent(row) && !s.mayConsent(c, row.To) {
		return &refusal.Error{
			Reason: refusal.NoPermission, Text: fmt.Sprintf("%s, who owns topic %s, has agreed to the binding as it is", s.ownerOf(row.To), shown(row.To)),
			Next: "make a new binding, and remove this one",
		}
	}
	if kind != "" && row.Key+row.Pattern != old.Key+old.Pattern {
		return s.checkLimits(row, kind)
	}
	return nil
}

// Consent lets a binding take effect on behalf of its destination's owner.
func (s *Service) Consent(ctx context.Context, c *broker.Caller, name string) (Binding, error) {
	var row graph.Row
	err := s.change(ctx, c, func() (edit, error) {
		b := s.graph().Binding(name)
		if b == nil {
			return edit{}, noBinding(name)
		}
		if row = b.Row; !s.mayConsent(c, row.To) {
			return edit{}, refusal.New(refusal.NoPermission, "only %s, or an administrator, can agree to a binding to %s", cmp.Or(s.ownerOf(row.To), "its owner"), shown(row.To))
		}
		if !row.AwaitsConsent {
			return edit{}, nil
		}
		err := s.activate(&row)
		row.AwaitsConsent = false
		return put(&row, audit.Change{Action: "consent", After: row.Definition}), err
	})
	if err != nil {
		return Binding{}, err
	}
	return s.awaitStart(ctx, &row), nil
}

// MayConsent reports whether a binding waits for a consent that the caller can give.
func (s *Service) MayConsent(c *broker.Caller, b *Binding) bool {
	return b.State == AwaitingConsent && s.mayConsent(c, b.To)
}

// MayChange reports whether a caller may pause or remove a binding.
func (s *Service) MayChange(c *broker.Caller, name string) bool {
	b := s.graph().Binding(name)
	return b != nil && s.mayManage(c, &b.Row)
}

// Unbind removes a binding. Its dead letters stay. Without discard, it refuses while the binding is stopped or behind with messages that wait.
func (s *Service) Unbind(ctx context.Context, c *broker.Caller, name string, discard bool) error {
	row, err := s.find(c, name)
	if err != nil {
		return err
	}
	before := s.measure(ctx, &row)
	if err := manage.RequireAll(before.Missing, nil); err != nil && !discard {
		return err
	}
	if before.Lag > 0 && (before.State != Active || before.LagMillis > catchUpMillis) && !discard {
		return &refusal.Error{
			Reason: refusal.Conflict, Text: fmt.Sprintf("binding %s has not forwarded all messages of topic %s yet (lag %d)", name, shown(row.From), before.Lag),
			Next: "wait until its lag is 0; to give the messages up, repeat the removal with discard (--discard)",
		}
	}
	return s.change(ctx, c, func() (edit, error) {
		_, err := s.find(c, name)
		return edit{[]records.Change{graph.Bindings.Delete(name)}, audit.Change{Action: "delete", Kind: kindBinding, Name: name, Before: before}}, err
	})
}

// catchUpMillis is the age of a message up to which a binding keeps up with its source.
const catchUpMillis = 1000
