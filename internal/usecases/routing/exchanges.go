package routing

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// The limits of exchanges.
const (
	MaxExchanges         = 10_000
	MaxExchangeNameBytes = 127
)

// Exchange describes an exchange.
type Exchange struct {
	graph.Exchange
	Bindings int `json:"bindings" doc:"From it."`
}

// ExchangeChange replaces what can be changed of an exchange.
type ExchangeChange struct {
	Alternate string `json:"alternate" doc:"Empty for none."`
}

func noExchange(name string) error {
	return &refusal.Error{Reason: refusal.NotFound, Text: "there is no exchange " + quoted(name), Next: "`metaq route exchange list` lists them, and `metaq route exchange create` makes one"}
}

func (s *Service) describeExchange(e *graph.Exchange) Exchange {
	return Exchange{*e, s.graph().SizeWith(&graph.Definition{From: graph.ExchangeNode(e.Name)}).FromNode}
}

// Exchanges lists the exchanges by name.
func (s *Service) Exchanges(_ context.Context, c *broker.Caller, p manage.Paging) (manage.Page[Exchange], error) {
	if !s.manage.Permits(c, admission.View, admission.Cluster.Any()) { // that right shows them in the graph, and exports the definitions
		if err := s.manage.Admit(c, admission.View, admission.Resource{Kind: admission.Exchange, List: true}); err != nil {
			return manage.Page[Exchange]{}, err
		}
	}
	return manage.ConvertPage(manage.PageOf(s.graph().Exchanges(), p, func(e *graph.Exchange) string { return e.Name }), s.describeExchange), nil
}

// Exchange describes an exchange.
func (s *Service) Exchange(c *broker.Caller, name string) (Exchange, error) {
	if err := s.manage.Admit(c, admission.View, admission.Exchange.Named(name)); err != nil {
		return Exchange{}, err
	}
	e := s.graph().Exchange(name)
	if e == nil {
		return Exchange{}, noExchange(name)
	}
	return s.describeExchange(e), nil
}

// CheckExchange refuses a definition that is wrong in itself.
func CheckExchange(e *graph.Exchange) error {
	if !slices.Contains(graph.Types, e.Type) {
		return invalid("%.60q is no type of exchange: use direct, fanout, topic, headers or selector", e.Type)
	}
	if e.Alternate == e.Name && e.Name != "" {
		return invalid("exchange %s cannot be its own alternate", quoted(e.Name))
	}
	if e.Declaration.Declared { // its name may have escapes, and begin with punctuation
		return checkName("an exchange", strings.NewReplacer("%", "x", ".", "x", "_", "x", "-", "x").Replace(e.Name), MaxExchangeNameBytes)
	}
	return checkName("an exchange", e.Name, MaxExchangeNameBytes)
}

// CreateExchange makes an exchange, unless an equal one exists.
func (s *Service) CreateExchange(ctx context.Context, c *broker.Caller, e graph.Exchange) (Exchange, error) {
	e.Declaration = graph.Declaration{} // only a client's own declaration counts
	if err := cmp.Or(s.manage.Admit(c, admission.Create, admission.Exchange.Named(e.Name)), CheckExchange(&e)); err != nil {
		return Exchange{}, err
	}
	err := s.changeExchange(ctx, c, &e, func() (edit, error) {
		switch old := s.graph().Exchange(e.Name); {
		case old != nil && old.Type == e.Type && old.Delayed == e.Delayed && old.Alternate == e.Alternate:
			return edit{}, nil
		case old != nil:
			return edit{}, refusal.New(refusal.Conflict, "exchange %s exists already, with the type %s and the alternate %q", e.Name, old.Type.Describe(old.Delayed), old.Alternate)
		}
		return putExchange(&e), cmp.Or(s.checkExchangeLimit(), s.checkAlternate(c, &e))
	})
	return s.describeExchange(&e), err
}

// changeExchange is change for the creation of an exchange. The first delayed one gives all shards the topic for due messages.
func (s *Service) changeExchange(ctx context.Context, c *broker.Caller, e *graph.Exchange, plan func() (edit, error)) error {
	if !e.Delayed {
		return s.change(ctx, c, plan)
	}
	defer s.manage.Settle(ctx)
	return s.change(ctx, c, func() (edit, error) {
		planned, err := plan()
		if err == nil {
			err = s.control.RequireFormat(ctx, entry.FormatRouting)
		}
		if err == nil {
			err = s.control.Registry.EnsureQueueEverywhere(ctx, admission.DelayedTopic)
		}
		return planned, err
	})
}

func putExchange(e *graph.Exchange) edit {
	return edit{[]records.Change{graph.Exchanges.Put(e.Name, *e)}, audit.Change{Action: "create", Kind: kindExchange, Name: e.Name, After: *e}}
}

func (s *Service) checkExchangeLimit() error {
	return atLimit(s.graph().SizeWith(&graph.Definition{}).Exchanges, MaxExchanges, "exchanges")
}

func (s *Service) checkAlternate(c *broker.Caller, e *graph.Exchange) error {
	if e.Alternate != "" && s.graph().Exchange(e.Alternate) == nil {
		return noExchange(e.Alternate)
	}
	return s.checkAlternateEdge(c, e)
}

// checkAlternateEdge treats an alternate like a binding, whose rights are checked only now.
func (s *Service) checkAlternateEdge(c *broker.Caller, e *graph.Exchange) error {
	if e.Alternate == "" {
		return nil
	}
	from, to := graph.ExchangeNode(e.Name), graph.ExchangeNode(e.Alternate)
	return cmp.Or(s.manage.Admit(c, admission.Consume, from.Resource()), s.manage.Admit(c, admission.Send, to.Resource()), CheckCycle(s.graph(), from, to))
}

// withAlternate changes an exchange for an operator. If its clients declare no alternate, they need not begin to.
func withAlternate(old *graph.Exchange, alternate string) graph.Exchange {
	e := *old
	undeclared := old.Alternate == "" || old.Declaration.AlternateByPolicy
	e.Alternate, e.Declaration.AlternateByPolicy = alternate, old.Declaration.Declared && undeclared && alternate != ""
	return e
}

// UpdateExchange changes the alternate of an exchange.
func (s *Service) UpdateExchange(ctx context.Context, c *broker.Caller, name string, change ExchangeChange) (Exchange, error) {
	if err := s.manage.Admit(c, admission.Change, admission.Exchange.Named(name)); err != nil {
		return Exchange{}, err
	}
	var e graph.Exchange
	err := s.change(ctx, c, func() (edit, error) {
		old := s.graph().Exchange(name)
		if old == nil {
			return edit{}, noExchange(name)
		}
		if e = withAlternate(old, change.Alternate); e == *old {
			return edit{}, nil
		}
		err := cmp.Or(CheckExchange(&e), s.checkAlternate(c, &e))
		return edit{[]records.Change{graph.Exchanges.Put(name, e)}, audit.Change{Action: "update", Kind: kindExchange, Name: name, Before: *old, After: e}}, err
	})
	return s.describeExchange(&e), err
}

// DeleteExchange deletes an exchange. With discard, it also removes the bindings from and to it; otherwise there must be none.
func (s *Service) DeleteExchange(ctx context.Context, c *broker.Caller, name string, discard bool) error {
	if err := s.manage.Admit(c, admission.Delete, admission.Exchange.Named(name)); err != nil {
		return err
	}
	return s.change(ctx, c, func() (e edit, _ error) {
		old := s.graph().Exchange(name)
		if old == nil {
			return e, noExchange(name)
		}
		for _, other := range s.graph().Exchanges() {
			if other.Alternate == name {
				return e, refusal.New(refusal.Conflict, "exchange %s is the alternate of %s: change that first", name, other.Name)
			}
		}
		bindings := sortedNames(s.graph().Bindings(graph.ExchangeNode(name)))
		if len(bindings) > 0 && !discard {
			return e, &refusal.Error{
				Reason: refusal.Conflict, Text: "exchange " + name + " has bindings: " + firstFew(bindings), Next: "remove them, or repeat the deletion with discard (--discard)",
			}
		}
		for _, binding := range bindings {
			e.changes = append(e.changes, graph.Bindings.Delete(binding))
		}
		e.changes = append(e.changes, graph.Exchanges.Delete(name))
		e.audit = audit.Change{Action: "delete", Kind: kindExchange, Name: name, Before: map[string]any{"exchange": old, "bindings": firstFew(bindings)}}
		return e, nil
	})
}

func sortedNames(bindings []*graph.Binding) []string {
	names := make([]string, len(bindings))
	for i, b := range bindings {
		names[i] = b.Name
	}
	slices.Sort(names)
	return names
}

func firstFew(names []string) string {
	const shown = 10
	if len(names) > shown {
		return strings.Join(names[:shown], ", ") + " and more"
	}
	return strings.Join(names, ", ")
}
