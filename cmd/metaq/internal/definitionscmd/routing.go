package definitionscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// binding is a binding in a file.
type binding struct {
	graph.Definition
	Paused bool `json:"paused,omitempty"`
}

// readRouting adds the exchanges and bindings, of which a server of an older release has none.
func (s *state) readRouting(ctx context.Context, api apiclient.Doer) error {
	exchanges, err := apiclient.All[routing.Exchange](ctx, api, "/exchanges?limit=1000", 0)
	if apiclient.NotServed(err) {
		return nil
	} else if err != nil {
		return err
	}
	for _, e := range exchanges {
		s.exchanges = append(s.exchanges, e.Exchange)
	}
	bindings, err := apiclient.All[routing.Binding](ctx, api, "/bindings?limit=1000&definitions=true", 0)
	for i := range bindings {
		s.bindings = append(s.bindings, binding{bindings[i].Definition, bindings[i].Paused})
	}
	return err
}

// planRouting checks exchanges and bindings against the graph that the server would have, and plans them.
func (p *plan) planRouting(f *file) {
	g, topics, old := graph.New(), map[graph.Node]bool{}, map[string]binding{}
	for _, t := range slices.Concat(p.set.Topics, f.Topics) {
		topics[graph.Node(t.Name)] = true
	}
	for i := range p.exchanges {
		g.SetExchange(p.exchanges[i].Name, &p.exchanges[i])
	}
	for _, b := range p.bindings {
		old[b.Name] = b
		g.SetBinding(b.Name, &graph.Row{Definition: b.Definition}, 0)
	}
	var alternates []step
	for _, e := range f.Exchanges {
		alternates = append(alternates, p.planExchange(g, f, e)...)
	}
	p.steps = append(p.steps, alternates...)
	for _, b := range f.Bindings {
		routing.Normalize(&b.Definition)
		before, exists := old[b.Name]
		if !p.accept("binding", b.Name, checkBinding(g, topics, &b, &before, exists)) {
			continue
		}
		g.SetBinding(b.Name, &graph.Row{Definition: b.Definition}, 1)
		request := p.post("/bindings", routing.BindRequest{Definition: b.Definition, Paused: b.Paused})
		if exists {
			request = p.patch(cli.Path("bindings", b.Name), routing.BindingChange{Filter: &b.Filter, Paused: &b.Paused})
		}
		p.change("binding", b.Name, exists, definitions.Differences(before, b), request)
	}
}

// planExchange plans an exchange, and returns the step that sets its alternate once all exchanges exist.
func (p *plan) planExchange(g *graph.Graph, f *file, e graph.Exchange) []step {
	before, err := g.Exchange(e.Name), routing.CheckExchange(&e)
	switch defined := slices.ContainsFunc(f.Exchanges, func(other graph.Exchange) bool { return other.Name == e.Alternate }); {
	case before != nil && (before.Type != e.Type || before.Delayed != e.Delayed):
		err = fmt.Errorf("it has the type %s, which cannot be changed: delete it first", before.Type.Describe(before.Delayed))
	case e.Alternate != "" && !defined && g.Exchange(e.Alternate) == nil:
		err = fmt.Errorf("its alternate %.200q does not exist", e.Alternate)
	case e.Alternate != "":
		err = cmp.Or(err, routing.CheckCycle(g, graph.ExchangeNode(e.Name), graph.ExchangeNode(e.Alternate)))
	}
	if !p.accept("exchange", e.Name, err) {
		return nil
	}
	g.SetExchange(e.Name, &e)
	if before == nil {
		before = &graph.Exchange{Name: e.Name, Type: e.Type, Delayed: e.Delayed}
		p.change("exchange", e.Name, false, nil, p.post("/exchanges", before))
	} else {
		p.change("exchange", e.Name, true, definitions.Differences(before, e))
	}
	if before.Alternate == e.Alternate {
		return nil
	}
	return []step{{"exchange " + e.Name, p.patch(cli.Path("exchanges", e.Name), routing.ExchangeChange{Alternate: e.Alternate})}}
}

func checkBinding(g *graph.Graph, topics map[graph.Node]bool, b, before *binding, exists bool) error {
	if exists && (before.From != b.From || before.To != b.To) {
		return errors.New("its source and its destination cannot be changed: remove it first, or choose another name")
	}
	var source graph.Type
	for _, end := range []graph.Node{b.To, b.From} {
		name, isExchange := end.Exchange()
		switch e := g.Exchange(name); {
		case isExchange && e != nil && end == b.From:
			source = e.Type
		case isExchange && e == nil, !isExchange && !topics[end] && !strings.HasPrefix(name, "%"): // definitions have no topics for dead letters
			return fmt.Errorf("%.200q does not exist", end)
		}
	}
	return cmp.Or(routing.CheckBindingName(b.Name), b.Check(source), routing.CheckCycle(g, b.From, b.To))
}

func (p *plan) patch(path string, body any) func(context.Context) error {
	return func(ctx context.Context) error { return p.api.Do(ctx, http.MethodPatch, path, body, nil) }
}
