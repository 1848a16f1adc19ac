package routing

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// Question asks where a message would go. It has either a stored message, or a source with what bindings look at.
type Question struct {
	From       graph.Node        `json:"from,omitempty" doc:"A topic, or exchange:NAME. Default: the topic of the stored message."`
	Message    *manage.Ref       `json:"message,omitempty" doc:"A stored message."`
	Tag        string            `json:"tag,omitempty" doc:"It is the routing key."`
	Keys       []string          `json:"keys,omitempty"`
	Properties map[string]string `json:"properties,omitempty"`
}

// Answer lists the copies that the present bindings would make.
type Answer struct {
	From   graph.Node `json:"from"`
	Copies []Way      `json:"copies" doc:"A copy's own copies follow it."`
	More   bool       `json:"more,omitempty" doc:"The list stops at 1,000."`
}

// Way is how a copy would get into a topic.
type Way struct {
	From     graph.Node `json:"from"`
	Topic    string     `json:"topic"`
	Bindings []string   `json:"bindings" doc:"In the order in which it passes them."`
	Problem  string     `json:"problem,omitempty" doc:"Why the copy would not be made now."`
}

// Explain answers a question. It stores nothing.
func (s *Service) Explain(ctx context.Context, c *broker.Caller, q Question) (a Answer, _ error) {
	if err := s.admitView(c); err != nil {
		return a, err
	}
	if q.Message != nil {
		if q.Tag != "" || len(q.Keys)+len(q.Properties) > 0 {
			return a, invalid("ask either about a stored message, or about a tag, keys and properties")
		}
		stored, err := s.opts.Browse.WholeMessage(ctx, c, *q.Message)
		if err != nil {
			return a, err
		}
		q.From, q.Tag, q.Keys, q.Properties = cmp.Or(q.From, graph.Node(stored.Topic)), stored.Tag, stored.Keys, stored.Properties
	}
	if q.From == "" {
		return a, invalid("name a stored message, or the topic or exchange that would get the message")
	}
	d := graph.Definition{Name: "-", From: q.From}
	Normalize(&d)
	properties, err := (&messaging.Outgoing{Tag: q.Tag, Keys: q.Keys, Properties: without(q.Properties, message.PropertyHalf)}).Check(s.control.Config().MaxMessageBytes)
	if _, _, missing := s.resolve(d.From); cmp.Or(missing, err) != nil {
		return a, cmp.Or(missing, err)
	}
	a.From, a.Copies = d.From, []Way{}
	s.follow(&a, d.From, new(graph.MessageOf(properties)))
	return a, nil
}

func without(properties map[string]string, name string) map[string]string {
	rest := map[string]string{}
	for other, value := range properties {
		if other != name {
			rest[other] = value
		}
	}
	return rest
}

// follow adds the copies that a node makes, each with its own copies.
func (s *Service) follow(a *Answer, from graph.Node, m *graph.Message) {
	matches := s.match(s.graph().NewWalk(s.opts.Graph.Check), from, m)
	slices.SortFunc(matches, func(x, y graph.Match) int {
		return strings.Compare(string(x.Path.Binding.To), string(y.Path.Binding.To))
	})
	for _, match := range matches {
		if a.More = len(a.Copies) == manage.MaxLimit; a.More {
			return
		}
		way := Way{From: from, Topic: string(match.Path.Binding.To), Bindings: bindingsOf(match.Path)}
		if match.Path.Stop != nil {
			way.Problem = match.Path.Stop.Error()
		}
		a.Copies = append(a.Copies, way)
		s.follow(a, match.Path.Binding.To, m)
	}
}

// match routes a message from a node to the topics that exist.
func (s *Service) match(w *graph.Walk, from graph.Node, m *graph.Message) (matches []graph.Match) {
	if name, ok := from.Exchange(); ok {
		matches = w.FromExchange(name, m)
	} else {
		matches = w.FromTopic(slices.DeleteFunc(s.graph().From(name), func(b *graph.Binding) bool { return !s.exists(b.From, b.FromID) }), m)
	}
	return slices.DeleteFunc(matches, func(match graph.Match) bool { return !s.exists(match.Path.Binding.To, match.Path.Binding.ToID) })
}

func bindingsOf(p *graph.Path) (names []string) {
	for ; p != nil; p = p.Parent {
		names = append(names, p.Binding.Name)
	}
	slices.Reverse(names)
	return names
}
