package amqporacle

import (
	"slices"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// shared is the predefined exchange that all sequences use, each with its own keys.
const shared = "amq.direct"

var (
	routingKeys = []string{"a", "a", "b", "a.b", "a.b", "a.b.c", "", "a..b", ".", "*", "ü b"}
	patterns    = []string{"#", "*", "a.*", "*.b", "a.#", "#.b", "a.#.c", "*.*", "#.#", "*.#", "a.*.b", "a*"}
)

func (p *player) newExchange(name string) *wire.ExchangeDeclare {
	var f fields
	f.maybe(p, 0.25, "alternate-exchange", p.name("x", p.IntN(p.theme.exchanges)))
	f.maybe(p, p.theme.odd/2, "alternate-exchange", 1, "", "nowhere")
	f.maybe(p, p.theme.odd, "x-unknown", 1, 2)
	m := &wire.ExchangeDeclare{
		Exchange: name, Type: pick(p, "direct", "fanout", "topic", "topic", "headers"),
		Durable: p.chance(0.5), AutoDelete: p.chance(0.25), Internal: p.chance(0.07), Arguments: f.table(),
	}
	if p.chance(p.theme.odd / 4) {
		m.Type = pick(p, "", "Direct", "other")
	}
	return m
}

func (p *player) exchangeName() string {
	if p.isOdd() {
		return p.oddName("x")
	}
	return p.name("x", p.IntN(p.theme.exchanges))
}

// declarationOf returns the latest declaration of an exchange that has succeeded, or an empty one.
func (p *player) declarationOf(name string) wire.ExchangeDeclare {
	if i := slices.IndexFunc(p.exchanges, func(e *wire.ExchangeDeclare) bool { return e.Exchange == name }); i >= 0 {
		return *p.exchanges[i]
	}
	return wire.ExchangeDeclare{}
}

func declareExchange(p *player, ch *channel) {
	m := p.newExchange(p.exchangeName())
	if p.isOdd() {
		m.Exchange, m.Durable = pick(p, shared, "amq.fanout", "amq.topic", "amq.headers", "amq.match"), true
	}
	if earlier := p.declarationOf(m.Exchange); earlier.Exchange != "" {
		switch p.IntN(8) {
		case 0:
			earlier.Type = m.Type
		case 1:
			earlier.Durable = !earlier.Durable
		case 2:
			earlier.AutoDelete = !earlier.AutoDelete
		case 3:
			earlier.Internal = !earlier.Internal
		case 4, 5:
			earlier.Arguments = m.Arguments
		}
		m = &earlier
	}
	m.Passive, m.NoWait = p.chance(0.2), p.chance(0.1)
	p.do(ch, m)
}

func deleteExchange(p *player, ch *channel) {
	m := &wire.ExchangeDelete{Exchange: p.exchangeName(), IfUnused: p.chance(0.5), NoWait: p.chance(0.1)}
	if p.isOdd() {
		m.Exchange = shared
	}
	p.do(ch, m)
}

// A binding leads to a queue, unless toExchange is set.
type binding struct {
	wire.ExchangeBind
	toExchange bool
}

func (p *player) newBinding() binding {
	b := binding{wire.ExchangeBind{Source: p.exchangeName(), Destination: p.queueName(), RoutingKey: pick(p, routingKeys...)}, p.chance(0.25)}
	if b.toExchange {
		b.Destination = p.exchangeName()
	}
	var f fields
	switch kind := p.declarationOf(b.Source).Type; {
	case p.chance(0.05):
		b.Source, b.RoutingKey = shared, p.prefix
	case kind == "topic" && p.chance(0.7):
		b.RoutingKey = pick(p, patterns...)
	case kind == "headers":
		f = p.matchedHeaders()
		f.maybe(p, p.theme.odd, "x-match", "some", 1)
		f.maybe(p, 0.7, "x-match", "all", "any", "any", "all-with-x", "any-with-x")
	default:
		f.maybe(p, 0.1, "other", 1, 2)
	}
	b.Arguments = f.table()
	return b
}

// matchedHeaders returns headers for a message or a binding.
func (p *player) matchedHeaders() (f fields) {
	f.maybe(p, 0.5, "colour", "red", "red", "blue", wire.VoidValue())
	f.maybe(p, 0.4, "size", 1, wire.Int64Value(1), 2, wire.Float64Value(1.5), true)
	f.maybe(p, 0.2, "x-own", "a", "b")
	f.maybe(p, 0.01, "size", "", []any{1})
	return f
}

func bind(p *player, ch *channel) {
	b := p.newBinding()
	if len(p.bindings) > 0 && p.chance(0.1) {
		b = pick(p, p.bindings...)
	}
	p.bindings = append(p.bindings, b)
	b.NoWait = p.chance(0.1)
	if b.toExchange {
		p.do(ch, &b.ExchangeBind)
		return
	}
	p.do(ch, &wire.QueueBind{Queue: b.Destination, Exchange: b.Source, RoutingKey: b.RoutingKey, NoWait: b.NoWait, Arguments: b.Arguments})
}

func unbind(p *player, ch *channel) {
	b := p.newBinding()
	if len(p.bindings) > 0 && p.chance(0.8) {
		b = pick(p, p.bindings...)
	}
	if p.chance(0.1) {
		b.Arguments = wire.Table{}
	}
	if b.toExchange {
		p.do(ch, (*wire.ExchangeUnbind)(&b.ExchangeBind))
		return
	}
	p.do(ch, &wire.QueueUnbind{Queue: b.Destination, Exchange: b.Source, RoutingKey: b.RoutingKey, Arguments: b.Arguments})
}
