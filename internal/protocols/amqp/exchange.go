package amqp

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

const reservedPrefix = queues.ReservedPrefix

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
	_, missing := client.CurrentExchange(ch.conn.work, name)
	want, err := mapping.ExchangeOf(name, m)
	switch {
	case m.Passive, missing != nil && !refusal.Is(missing, refusal.NotFound):
		return missing
	case want.Type != "" && missing != nil && strings.HasPrefix(name, reservedPrefix):
		return reservedName("exchange", name)
	case err != nil:
		return err
	}
	e, err := client.DeclareExchange(ch.conn.work, want)
	if err != nil {
		return err
	}
	return mapping.CheckExchange(client.Host(), want, e)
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
	source, err := ch.conn.client.CurrentExchange(ch.conn.work, b.Source)
	if err == nil {
		err = mapping.Match(b, source.Type, args)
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
