package amqp

import (
	"cmp"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

const reservedPrefix = "amq."

// exchangeTypes has the types of exchanges under the names that clients use.
var exchangeTypes = map[string]graph.Type{
	"direct": graph.Direct, "fanout": graph.Fanout, "topic": graph.Topic, "headers": graph.Headers, "x-jms-topic": graph.Selector,
}

// A delayed exchange has its own type, and names the type by which it routes in an argument.
const delayedType, delayedTypeArgument = "x-delayed-message", "x-delayed-type"

// declaredType returns the type with which clients declare an exchange.
func declaredType(e *graph.Exchange) string {
	if e.Delayed {
		return delayedType
	}
	return typeName(e.Type)
}

func typeName(t graph.Type) string {
	for name, known := range exchangeTypes {
		if known == t {
			return name
		}
	}
	return string(t)
}

// withoutLineEnds removes from the name of a queue or an exchange what RabbitMQ removes.
var withoutLineEnds = strings.NewReplacer("\n", "", "\r", "").Replace

var errDefaultExchange = refuse(wire.AccessRefused, "operation not permitted on the default exchange")

func reservedName(kind, name string) error {
	return refuse(wire.AccessRefused, "%s name '%s' contains reserved prefix 'amq.*'", kind, name)
}

func (ch *channel) dispatchExchange(m wire.Method) error {
	var err error
	switch m := m.(type) {
	case *wire.ExchangeDeclare:
		if err = ch.declareExchange(m); err == nil {
			return ch.reply(m.NoWait, &wire.ExchangeDeclareOK{})
		}
	case *wire.ExchangeDelete:
		if err = ch.deleteExchange(m); err == nil {
			return ch.reply(m.NoWait, &wire.ExchangeDeleteOK{})
		}
	case *wire.ExchangeBind:
		if err = ch.bind(exchangeBinding(m), m.Arguments); err == nil {
			return ch.reply(m.NoWait, &wire.ExchangeBindOK{})
		}
	case *wire.ExchangeUnbind:
		if err = ch.unbind(exchangeBinding((*wire.ExchangeBind)(m))); err == nil {
			return ch.reply(m.NoWait, &wire.ExchangeUnbindOK{})
		}
	default:
		return unexpected(m)
	}
	return err
}

func (ch *channel) declareExchange(m *wire.ExchangeDeclare) error {
	client, name := ch.conn.client, withoutLineEnds(m.Exchange)
	if name == "" {
		return errDefaultExchange
	}
	_, missing := client.Exchange(name)
	a := mapping.Arguments{Table: m.Arguments}
	want := graph.Exchange{
		Name: name, Type: exchangeTypes[m.Type], Alternate: *cmp.Or(a.Name("alternate-exchange"), new("")),
		Declaration: graph.Declaration{Transient: !m.Durable, AutoDelete: m.AutoDelete, Internal: m.Internal},
	}
	if want.Delayed = m.Type == delayedType; want.Delayed {
		inner, _ := m.Arguments.Get(delayedTypeArgument).Text()
		want.Type = exchangeTypes[inner]
	}
	switch {
	case m.Passive:
		return missing
	case want.Type == "" && want.Delayed:
		return refuse(wire.PreconditionFailed, "Invalid argument, '%s' must be an existing exchange type other than '%s'", delayedTypeArgument, delayedType)
	case want.Type == "":
		return refuse(wire.PreconditionFailed, "unknown exchange type '%s'", m.Type)
	case missing != nil && strings.HasPrefix(name, reservedPrefix):
		return reservedName("exchange", name)
	case a.Err != nil:
		return a.Err
	}
	e, err := client.DeclareExchange(ch.conn.work, want)
	if err != nil {
		return err
	}
	if want.Alternate != "" {
		want.Alternate = client.StoredExchange(want.Alternate)
	}
	for _, c := range []struct {
		name              string
		received, current any
	}{
		{"type", m.Type, declaredType(e)}, {delayedTypeArgument, typeName(want.Type), typeName(e.Type)},
		{"durable", m.Durable, !e.Declaration.Transient}, {"auto_delete", m.AutoDelete, e.Declaration.AutoDelete},
		{"internal", m.Internal, e.Declaration.Internal}, {"alternate-exchange", want.Alternate, e.Alternate},
	} {
		if c.received != c.current {
			return mapping.Inequivalent(c.name, "exchange", name, client.Host(), c.received, c.current)
		}
	}
	return nil
}

func (ch *channel) deleteExchange(m *wire.ExchangeDelete) error {
	switch name := withoutLineEnds(m.Exchange); {
	case name == "":
		return errDefaultExchange
	case strings.HasPrefix(name, reservedPrefix):
		return refuse(wire.AccessRefused, "deletion of system exchange '%s' in vhost '%s' not allowed", name, ch.conn.client.Host())
	default:
		return ch.conn.client.DeleteExchange(ch.conn.work, name, m.IfUnused)
	}
}

func exchangeBinding(m *wire.ExchangeBind) *queues.Binding {
	b := mapping.BindingOf(m.RoutingKey, m.Arguments)
	b.Source, b.Destination, b.ToExchange = withoutLineEnds(m.Source), withoutLineEnds(m.Destination), true
	return b
}

func (ch *channel) bind(b *queues.Binding, args wire.Table) error {
	if b.Source == "" || b.Destination == "" {
		return errDefaultExchange
	}
	source, err := ch.conn.client.Exchange(b.Source)
	if err == nil && source.Type == graph.Headers {
		err = mapping.MatchHeaders(b, args)
	} else if err == nil && source.Type == graph.Selector {
		err = mapping.MatchSelector(b, args)
	}
	if err != nil {
		return err
	}
	return ch.conn.client.Bind(ch.conn.work, b)
}

func (ch *channel) unbind(b *queues.Binding) error {
	if b.Source == "" || b.Destination == "" {
		return errDefaultExchange
	}
	return ch.conn.client.Unbind(ch.conn.work, b)
}
