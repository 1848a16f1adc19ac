package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// Definitions are exchanges and bindings as a definitions file has them.
type Definitions struct {
	Exchanges []graph.Exchange    `json:"exchanges,omitempty"`
	Bindings  []BindingDefinition `json:"bindings,omitempty"`
}

// BindingDefinition is a binding in a definitions file.
type BindingDefinition struct {
	graph.Definition
	Paused   bool `json:"paused,omitempty"`
	Declared bool `json:"declared,omitempty" doc:"A client has made it, and may remove it."`
}

// Definitions lists all exchanges, and the bindings between those and some topics. The caller has been admitted.
func (s *Service) Definitions(hasTopic func(string) bool) (d Definitions) {
	listed := map[graph.Node]bool{}
	for _, e := range s.graph().Exchanges() {
		d.Exchanges, listed[graph.ExchangeNode(e.Name)] = append(d.Exchanges, *e), true
	}
	has := func(n graph.Node) bool { return listed[n] || n.IsTopic() && (hasTopic(string(n)) || isServersTopic(n)) }
	for _, b := range s.bindingsByName("") {
		if has(b.From) && has(b.To) && !s.isOrphan(b) {
			d.Bindings = append(d.Bindings, BindingDefinition{b.Definition, b.Paused, b.Declared})
		}
	}
	return d
}

// isServersTopic is true for dead letters, which can be a source although no definition names them.
func isServersTopic(n graph.Node) bool { return strings.HasPrefix(string(n), "%") }

// definer checks definitions against the graph that the server would have, and plans their changes.
type definer struct {
	*Service
	plan     *definitions.Plan
	caller   *broker.Caller
	next     *graph.Graph
	hasTopic func(string) bool
}

// Plan adds the changes that some definitions ask for. hasTopic knows the topics that exist after the earlier steps. With keep, what
// exists stays as it is. The caller has been admitted to configure the cluster.
func (s *Service) Plan(p *definitions.Plan, c *broker.Caller, wanted *Definitions, keep bool, hasTopic func(string) bool) {
	d := definer{Service: s, plan: p, caller: c, next: graph.New(), hasTopic: hasTopic}
	for _, e := range s.graph().Exchanges() {
		d.next.SetExchange(e.Name, e)
	}
	for _, b := range s.graph().Bindings("") {
		if !s.isOrphan(b) {
			d.next.SetBinding(b.Name, &b.Row, 0)
		}
	}
	defined := map[string]bool{}
	for _, e := range wanted.Exchanges {
		defined[e.Name] = true
	}
	for _, e := range wanted.Exchanges {
		if !keep || s.graph().Exchange(e.Name) == nil {
			d.planExchange(e, defined[e.Alternate])
		}
	}
	for _, b := range wanted.Bindings {
		Normalize(&b.Definition)
		if !keep || s.graph().Binding(b.Name) == nil {
			d.planBinding(b)
		}
	}
}

func (d *definer) planExchange(e graph.Exchange, alternateIsDefined bool) {
	before := d.next.Exchange(e.Name)
	switch declaration := &e.Declaration; {
	case before != nil && *declaration == graph.Declaration{}: // else the client's next declaration would differ
		*declaration = withAlternate(before, e.Alternate).Declaration
	case declaration.Declared && declaration.By == "" && before != nil && before.Declaration.Declared:
		declaration.By = before.Declaration.By
	case declaration.Declared && declaration.By == "":
		declaration.By = d.caller.User
	}
	err := CheckExchange(&e)
	switch {
	case before != nil && !sameType(before, &e):
		err = fmt.Errorf("it has the type %s, which cannot be changed: delete it first", before.Type.Describe(before.Delayed))
	case e.Alternate == "", before != nil && before.Alternate == e.Alternate:
	case !e.Declaration.Declared && !alternateIsDefined && d.next.Exchange(e.Alternate) == nil:
		err = fmt.Errorf("its alternate %.200q does not exist", e.Alternate)
	default:
		err = cmp.Or(err, CheckCycle(d.next, graph.ExchangeNode(e.Name), graph.ExchangeNode(e.Alternate)))
	}
	if !d.plan.Accept(kindExchange, e.Name, err) {
		return
	}
	d.next.SetExchange(e.Name, &e)
	d.plan.Change(kindExchange, e.Name, before != nil, definitions.Differences(cmp.Or(before, &e), e), func(ctx context.Context) error {
		return d.changeExchange(ctx, d.caller, &e, func() (edit, error) { return d.storeExchange(&e) })
	})
}

func sameType(a, b *graph.Exchange) bool { return a.Type == b.Type && a.Delayed == b.Delayed }

// storeExchange does not need the alternate yet, which may come later in the file. REQUIRES: changing.
func (d *definer) storeExchange(e *graph.Exchange) (edit, error) {
	change, resource := putExchange(e), admission.Exchange.Named(e.Name)
	old := d.graph().Exchange(e.Name)
	if old == nil {
		return change, cmp.Or(d.manage.Admit(d.caller, admission.Create, resource), d.checkExchangeLimit(), d.checkAlternateEdge(d.caller, e))
	}
	if !sameType(old, e) {
		return edit{}, invalid("it was created meanwhile, with the type %s", old.Type.Describe(old.Delayed))
	}
	change.audit.Action, change.audit.Before = "update", *old
	return change, cmp.Or(d.manage.Admit(d.caller, admission.Change, resource), d.checkAlternateEdge(d.caller, e))
}

func (d *definer) planBinding(b BindingDefinition) {
	old := d.next.Binding(b.Name)
	if old != nil {
		b.Declared = old.Declared
	}
	row := graph.Row{Definition: b.Definition, Paused: b.Paused, Declared: b.Declared}
	if !d.plan.Accept(kindBinding, b.Name, d.checkBinding(&row, old)) {
		return
	}
	d.next.SetBinding(b.Name, &row, 1)
	switch {
	case old != nil:
		d.plan.Change(kindBinding, b.Name, true, definitions.Differences(BindingDefinition{old.Definition, old.Paused, old.Declared}, b), func(ctx context.Context) error {
			_, err := d.Update(ctx, d.caller, b.Name, BindingChange{Filter: &b.Filter, Paused: &b.Paused})
			return err
		})
	case b.Declared:
		way := strings.TrimSuffix(shown(b.From)+" → "+shown(b.To)+", "+b.Filter.String(), ", ") // its name says nothing
		d.plan.Add(definitions.Change{Action: definitions.Create, Kind: kindBinding, Name: b.Name, Details: []string{way}}, func(ctx context.Context) error {
			return d.change(ctx, d.caller, func() (edit, error) { return d.storeDeclared(row) })
		})
	default:
		d.plan.Change(kindBinding, b.Name, false, nil, func(ctx context.Context) error {
			_, err := d.Bind(ctx, d.caller, BindRequest{Definition: b.Definition, Paused: b.Paused})
			return err
		})
	}
}

func (d *definer) checkBinding(row *graph.Row, old *graph.Binding) error {
	if old != nil && (old.From != row.From || old.To != row.To) {
		return errors.New("its source and its destination cannot be changed: remove it first, or choose another name")
	}
	var source graph.Type
	for _, end := range []graph.Node{row.To, row.From} {
		name, isExchange := end.Exchange()
		switch e := d.next.Exchange(name); {
		case isExchange && e != nil && end == row.From:
			source = e.Type
		case isExchange && e == nil, !isExchange && !d.hasTopic(name) && !isServersTopic(end):
			return fmt.Errorf("%.200q does not exist", end)
		}
	}
	return cmp.Or(CheckBindingName(row.Name), checkFilter(row, source), CheckCycle(d.next, row.From, row.To))
}

// storeDeclared stores a binding even if a controlled environment has not approved its topic: it is stopped until then. REQUIRES: changing.
func (d *definer) storeDeclared(row graph.Row) (edit, error) {
	if d.graph().Binding(row.Name) != nil { // its client was faster
		return edit{}, nil
	}
	row.Creator = d.CreatorOf(d.caller)
	row.AwaitsConsent = d.needsConsent(&row) && !d.mayConsent(d.caller, row.To)
	err := cmp.Or(d.admitEnds(d.caller, &row), d.activate(&row))
	return put(&row, audit.Change{Action: "create", After: row.Definition}), err
}
