package routing

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// Some clients declare the exchanges and bindings that they use, each time they start. The methods in this file serve those at the leader of
// the control shard. Unlike an operator's requests, they succeed if there is nothing to do.

// AdmitDeclaration admits the creation of a topic or an exchange by a client. While auto-create-topics is on, whoever may use it may create it.
func (s *Service) AdmitDeclaration(c *broker.Caller, r admission.Resource) error {
	if s.control.Config().AutoCreateTopics && (s.manage.Permits(c, admission.Send, r) || s.manage.Permits(c, admission.Consume, r)) {
		return nil
	}
	return s.manage.Admit(c, admission.Create, r)
}

// AdmitRemoval admits the deletion of what a user has declared. That user needs no more rights than for the declaration.
func (s *Service) AdmitRemoval(c *broker.Caller, r admission.Resource, declaredBy string) error {
	if c.User == declaredBy && s.manage.Permits(c, admission.Consume, r) {
		return nil
	}
	return s.manage.Admit(c, admission.Delete, r)
}

// DeclareExchange makes an exchange unless one has its name. Its alternate need not exist yet.
func (s *Service) DeclareExchange(ctx context.Context, c *broker.Caller, e graph.Exchange) error {
	e.Declaration.By = c.User
	return s.changeExchange(ctx, c, &e, func() (edit, error) {
		if s.graph().Exchange(e.Name) != nil {
			return edit{}, nil
		}
		err := cmp.Or(s.AdmitDeclaration(c, admission.Exchange.Named(e.Name)), CheckExchange(&e), s.checkExchangeLimit(), s.checkAlternateEdge(c, &e))
		return putExchange(&e), err
	})
}

// RemoveExchange deletes an exchange with its bindings. With ifUnused, none may lead from it.
func (s *Service) RemoveExchange(ctx context.Context, c *broker.Caller, name string, ifUnused bool) error {
	return s.change(ctx, c, func() (edit, error) {
		e, resource := s.graph().Exchange(name), admission.Exchange.Named(name)
		var err error
		switch {
		case e == nil:
			return edit{}, nil
		case e.Declaration.Declared:
			err = s.AdmitRemoval(c, resource, e.Declaration.By)
		default:
			err = s.manage.Admit(c, admission.Delete, resource)
		}
		if err == nil && ifUnused && s.describeExchange(e).Bindings > 0 {
			err = refusal.New(refusal.Conflict, "exchange %s is in use", quoted(name))
		}
		r := s.newRemoval()
		r.addExchange(name)
		return edit{r.changes, audit.Change{Action: "delete", Kind: kindExchange, Name: name, Before: e}}, err
	})
}

// DeclareBinding makes a binding from an exchange. The caller's rights are checked only now. If the binding exists and its creator has lost
// those rights, the caller becomes the creator, who gets its alarms.
func (s *Service) DeclareBinding(ctx context.Context, c *broker.Caller, d graph.Definition) error {
	if err := cmp.Or(CheckBindingName(d.Name), checkDeclared(&d)); err != nil {
		return err
	}
	row := graph.Row{Definition: d, Creator: s.CreatorOf(c), Declared: true}
	return s.change(ctx, c, func() (edit, error) {
		if err := s.checkRights(c, &row); err != nil {
			return edit{}, err
		}
		if old := s.graph().Binding(d.Name); old != nil {
			if err := checkEqual(&old.Row, &d, 0); err != nil || s.opts.Graph.CreatorMayBind(&old.Row, false) || s.needsConsent(&row) {
				return edit{}, err
			}
			adopted := old.Row
			adopted.Creator = row.Creator
			return put(&adopted, audit.Change{Action: "update", Before: settingsOf(&old.Row), After: settingsOf(&adopted)}), nil
		}
		if s.needsConsent(&row) {
			return edit{}, refusal.New(refusal.NoPermission, "a binding to %s needs the consent of its owner %s: ask with `metaq route bind`", shown(d.To), s.ownerOf(d.To))
		}
		err := s.activate(&row)
		return put(&row, audit.Change{Action: "create", After: d}), err
	})
}

func checkDeclared(d *graph.Definition) error {
	if d.From.IsTopic() || d.Tags+d.SQL != "" {
		return invalid("a declared binding leads from an exchange, and has no tags and no SQL92 condition")
	}
	return d.CheckSize()
}

// RemoveBinding removes a declared binding, for any caller who may declare it.
func (s *Service) RemoveBinding(ctx context.Context, c *broker.Caller, name string) error {
	return s.change(ctx, c, func() (edit, error) {
		b := s.graph().Binding(name)
		if b == nil || !b.Declared {
			return edit{}, nil
		}
		r := s.newRemoval()
		r.addBinding(b)
		return edit{r.changes, audit.Change{Action: "delete", Kind: kindBinding, Name: name, Before: b.Definition}}, s.admitEnds(c, &b.Row)
	})
}

// RemoveBindingsTo removes the declared bindings that lead to a topic. The caller has been admitted.
func (s *Service) RemoveBindingsTo(ctx context.Context, c *broker.Caller, topic string) error {
	return s.change(ctx, c, func() (edit, error) {
		r := s.newRemoval()
		for _, b := range s.bindingsByName(graph.Node(topic)) {
			if b.Declared {
				r.addBinding(b)
			}
		}
		removed := firstFew(slices.Sorted(maps.Keys(r.bindings)))
		return edit{r.changes, audit.Change{Action: "delete with its queue", Kind: kindBinding, Name: removed}}, nil
	})
}

func (s *Service) bindingsByName(of graph.Node) []*graph.Binding {
	return slices.SortedFunc(slices.Values(s.graph().Bindings(of)), func(a, b *graph.Binding) int { return cmp.Compare(a.Name, b.Name) })
}

// removal collects deletions with their consequences: an exchange with AutoDelete goes with the last binding that leads from it.
type removal struct {
	s         *Service
	changes   []records.Change
	bindings  map[string]bool
	exchanges map[string]bool
	removed   map[graph.Node]int // bindings, by source
}

func (s *Service) newRemoval() *removal {
	return &removal{s: s, bindings: map[string]bool{}, exchanges: map[string]bool{}, removed: map[graph.Node]int{}}
}

func (r *removal) addBinding(b *graph.Binding) {
	if r.bindings[b.Name] {
		return
	}
	r.bindings[b.Name], r.changes = true, append(r.changes, graph.Bindings.Delete(b.Name))
	r.removed[b.From]++
	name, isExchange := b.From.Exchange()
	if e := r.s.graph().Exchange(name); isExchange && e != nil && e.Declaration.AutoDelete && r.removed[b.From] >= r.s.describeExchange(e).Bindings {
		r.addExchange(name)
	}
}

func (r *removal) addExchange(name string) {
	if r.exchanges[name] {
		return
	}
	r.exchanges[name] = true
	for _, b := range r.s.bindingsByName(graph.ExchangeNode(name)) {
		r.addBinding(b)
	}
	r.changes = append(r.changes, graph.Exchanges.Delete(name))
}
