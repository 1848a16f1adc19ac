package mapping

import (
	"cmp"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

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

// ExchangeOf reads the declaration of an exchange, whose names stay those of the client. An unknown type is empty, and an error.
func ExchangeOf(name string, m *wire.ExchangeDeclare) (graph.Exchange, error) {
	a := Arguments{Table: m.Arguments}
	e := graph.Exchange{
		Name: name, Type: exchangeTypes[m.Type], Alternate: *cmp.Or(a.Name("alternate-exchange"), new("")),
		Declaration: graph.Declaration{Transient: !m.Durable, AutoDelete: m.AutoDelete, Internal: m.Internal},
	}
	if e.Delayed = m.Type == delayedType; e.Delayed {
		inner, _ := m.Arguments.Get(delayedTypeArgument).Text()
		e.Type = exchangeTypes[inner]
	}
	switch {
	case e.Type == "" && e.Delayed:
		return e, refuse(wire.PreconditionFailed, "Invalid argument, '%s' must be an existing exchange type other than '%s'", delayedTypeArgument, delayedType)
	case e.Type == "":
		return e, refuse(wire.PreconditionFailed, "unknown exchange type '%s'", m.Type)
	case e.Alternate == name: // RabbitMQ accepts it, and it has no effect
		e.Alternate = ""
	}
	return e, a.Err
}

// CheckExchange refuses a result of ExchangeOf that differs from the stored exchange e.
func CheckExchange(host string, declared graph.Exchange, e *graph.Exchange) error {
	want, alternate := queues.Stored(host, declared), e.Alternate
	if e.Declaration.AlternateByPolicy {
		alternate = ""
	}
	for _, c := range []struct {
		name              string
		received, current any
	}{
		{"type", declaredType(&want), declaredType(e)}, {delayedTypeArgument, typeName(want.Type), typeName(e.Type)},
		{"durable", !want.Declaration.Transient, !e.Declaration.Transient}, {"auto_delete", want.Declaration.AutoDelete, e.Declaration.AutoDelete},
		{"internal", want.Declaration.Internal, e.Declaration.Internal}, {"alternate-exchange", want.Alternate, alternate},
	} {
		if c.received != c.current {
			return Inequivalent(c.name, "exchange", declared.Name, host, c.received, c.current)
		}
	}
	return nil
}

// Match gives a binding the conditions that the type of its source reads from its arguments.
func Match(b *queues.Binding, source graph.Type, args wire.Table) error {
	switch source {
	case graph.Headers:
		return matchHeaders(b, args)
	case graph.Selector:
		return matchSelector(b, args)
	}
	return nil
}
