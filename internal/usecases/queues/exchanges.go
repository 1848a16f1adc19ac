package queues

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// predefined has the exchanges that each virtual host has besides the default one. They are stored with their first binding.
var predefined = map[string]graph.Type{
	"amq.direct": graph.Direct, "amq.fanout": graph.Fanout, "amq.topic": graph.Topic, "amq.headers": graph.Headers, "amq.match": graph.Headers,
}

// PredefinedNames lists the exchanges that Predefined knows.
func PredefinedNames() []string { return slices.Sorted(maps.Keys(predefined)) }

// Predefined returns a predefined exchange of a virtual host, or nil.
func Predefined(host, name string) *graph.Exchange {
	kind, ok := predefined[name]
	if !ok {
		return nil
	}
	return new(Stored(host, graph.Exchange{Name: name, Type: kind}))
}

// Stored returns a client's exchange as the graph has it.
func Stored(host string, e graph.Exchange) graph.Exchange {
	e.Name, e.Declaration.Declared = StoredExchange(host, e.Name), true
	if e.Alternate != "" {
		e.Alternate = StoredExchange(host, e.Alternate)
	}
	return e
}

type removeExchangeRequest struct {
	Name     string
	IfUnused bool
}

var (
	declareExchangeOp = leader.Op[graph.Exchange, message.Position]{Name: "declare-exchange", Repeatable: true}
	removeExchangeOp  = leader.Op[removeExchangeRequest, message.Position]{Name: "remove-exchange", Repeatable: true}
	bindOp            = leader.Op[graph.Definition, message.Position]{Name: "declare-binding", Repeatable: true}
	unbindOp          = leader.Op[string, message.Position]{Name: "remove-binding", Repeatable: true}
)

func (s *Service) handleExchanges() {
	r := s.opts.Routing
	handleChange(s, declareExchangeOp, r.DeclareExchange)
	handleChange(s, bindOp, r.DeclareBinding)
	handleChange(s, unbindOp, r.RemoveBinding)
	handleChange(s, removeExchangeOp, func(ctx context.Context, c *broker.Caller, in removeExchangeRequest) error {
		return r.RemoveExchange(ctx, c, in.Name, in.IfUnused)
	})
}

// StoredExchange returns the name that an exchange of the client's virtual host has in the graph.
func (c *Client) StoredExchange(name string) string { return StoredExchange(c.host, name) }

// Exchange finds an exchange other than the default one.
func (c *Client) Exchange(name string) (*graph.Exchange, error) { return c.s.exchange(c.host, name) }

// CurrentExchange is [Client.Exchange], but waits if this node may be behind.
func (c *Client) CurrentExchange(ctx context.Context, name string) (*graph.Exchange, error) {
	return findCurrent(ctx, c.s, c.Exchange, name)
}

func (s *Service) exchange(host, name string) (*graph.Exchange, error) {
	if e := s.opts.Graph.Graph().Exchange(StoredExchange(host, name)); e != nil {
		return e, nil
	}
	if e := Predefined(host, name); e != nil {
		return e, nil
	}
	return nil, refusal.New(refusal.NotFound, "no exchange '%s' in vhost '%s'", name, host)
}

// DeclareExchange creates an exchange unless one has its name, and returns the exchange of that name. The caller compares the two. The
// names in e are those of the client.
func (c *Client) DeclareExchange(ctx context.Context, e graph.Exchange) (*graph.Exchange, error) {
	name := e.Name
	if existing, err := c.CurrentExchange(ctx, name); !refusal.Is(err, refusal.NotFound) {
		return existing, err
	}
	if err := callChange(ctx, c.s, c.caller.Identity, declareExchangeOp, Stored(c.host, e)); err != nil {
		return nil, err
	}
	return c.Exchange(name)
}

// DeleteExchange deletes an exchange with its bindings, if it exists.
func (c *Client) DeleteExchange(ctx context.Context, name string, ifUnused bool) error {
	return callChange(ctx, c.s, c.caller.Identity, removeExchangeOp, removeExchangeRequest{c.StoredExchange(name), ifUnused})
}

// Binding leads from an exchange to a queue or to another exchange.
type Binding struct {
	Source      string
	Destination string
	ToExchange  bool
	RoutingKey  string
	// Arguments tell bindings with the same ends and key apart. Equal arguments must have equal bytes.
	Arguments []byte
	// Headers and Any apply if the source is a headers exchange; see [graph.Filter].
	Headers map[string]string
	Any     bool
	// Selector applies if the source is a selector exchange.
	Selector string
}

// name is the same for equal bindings. Part of the on-disk format.
func (b *Binding) name(host string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %t %q %q", host, b.Source, b.Destination, b.ToExchange, b.RoutingKey, b.Arguments))
	return fmt.Sprintf("declared-%x", sum[:12])
}

// Definition returns the binding as the graph has it.
func (b *Binding) Definition(host string, source *graph.Exchange) graph.Definition {
	d := graph.Definition{Name: b.name(host), From: graph.ExchangeNode(source.Name), To: graph.Node(TopicOf(host, b.Destination))}
	switch source.Type {
	case graph.Direct:
		d.Key = b.RoutingKey
	case graph.Topic:
		d.Pattern = b.RoutingKey
	case graph.Headers:
		d.Headers, d.Any = b.Headers, b.Any
	case graph.Selector:
		d.Selector = b.Selector
	case graph.Fanout:
	}
	if b.ToExchange {
		d.To = graph.ExchangeNode(StoredExchange(host, b.Destination))
	}
	return d
}

// Bind makes a binding unless it exists. When it returns, each node routes by it.
func (c *Client) Bind(ctx context.Context, b *Binding) error {
	source, err := c.CurrentExchange(ctx, b.Source)
	if err != nil {
		return err
	}
	ends := []string{b.Source}
	if b.ToExchange {
		ends = append(ends, b.Destination)
	} else if _, err := c.Queue(b.Destination); err != nil {
		return err
	}
	for _, name := range ends {
		if err := c.storePredefined(ctx, name); err != nil {
			return err
		}
	}
	return callChange(ctx, c.s, c.caller.Identity, bindOp, b.Definition(c.host, source))
}

// storePredefined stores a predefined exchange, and fails for a missing one of another kind.
func (c *Client) storePredefined(ctx context.Context, name string) error {
	e, err := c.Exchange(name)
	if err != nil || c.s.opts.Graph.Graph().Exchange(e.Name) != nil {
		return err
	}
	if r := admission.Exchange.Named(e.Name); !c.s.opts.Manage.Permits(c.caller, admission.Send, r) {
		if err := c.s.opts.Manage.Admit(c.caller, admission.Consume, r); err != nil {
			return err
		}
	}
	return callChange(ctx, c.s, admission.ServerIdentity(), declareExchangeOp, *e)
}

// Unbind removes a binding, if it exists.
func (c *Client) Unbind(ctx context.Context, b *Binding) error {
	name := b.name(c.host)
	if q := c.s.queue(TopicOf(c.host, b.Destination)); q != nil && !b.ToExchange && c.s.opts.Graph.Graph().Binding(name) != nil {
		if err := q.checkOwner(c.connection); err != nil {
			return err
		}
	}
	return callChange(ctx, c.s, c.caller.Identity, unbindOp, name)
}
