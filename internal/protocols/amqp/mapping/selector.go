package mapping

import (
	"math"

	"github.com/metaqio/metaq/internal/filter/jms"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// selectorArgument is the argument of a binding in which RabbitMQ's JMS client sends a selector.
const selectorArgument = "rjms_erlang_selector"

// matchSelector gives the binding of a selector exchange its condition.
func matchSelector(b *queues.Binding, args wire.Table) error {
	term, ok := args.Get(selectorArgument).Text()
	if !ok {
		return refuse(wire.PreconditionFailed, "a binding of exchange '%s' needs a string in the argument '%s'", b.Source, selectorArgument)
	}
	b.Selector = term
	return nil
}

// TypedHeaders finds the headers of a stored message as its publisher has encoded them. It returns nil for a message of another protocol.
func TypedHeaders(properties []byte) jms.Lookup {
	p, ok := encodedProperties(properties)
	if !ok {
		return nil
	}
	headers := p.Headers()
	return func(name string) jms.Value { return selectorValue(headers.Get(name)) }
}

// selectorValue converts a header. Tables and arrays count as absent.
func selectorValue(v wire.Value) jms.Value {
	if b, ok := v.Bytes(); ok {
		return jms.TextBytes(b)
	}
	if n, ok := v.Int64(); ok {
		return jms.Int(n)
	}
	if f, ok := v.Float64(); ok {
		return jms.Float(f)
	}
	if b, ok := v.Bool(); ok {
		return jms.Bool(b)
	}
	if seconds, ok := v.Timestamp(); ok {
		return jms.Int(int64(seconds))
	}
	if scale, unscaled, ok := v.Decimal(); ok {
		return jms.Float(float64(unscaled) / math.Pow10(int(scale)))
	}
	return jms.Value{}
}
