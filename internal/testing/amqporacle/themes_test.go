package amqporacle

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// stepsOfASequence does not count the steps that read all queues at the end.
const stepsOfASequence = 40

// A theme is a kind of sequence.
type theme struct {
	name string
	// queue returns the declaration of the queue with an index.
	queue             func(p *player, index int) *wire.QueueDeclare
	queues, exchanges int // how many names there are
	actions           []weighted
	odd               float64 // the share of names and arguments that are unusual or wrong
	// cascades says that one message may push others from queue to queue, which a single count of each may not show.
	cascades bool
	quorum   bool
}

// An action plays a step on a channel, or nothing if the state does not allow it.
type weighted struct {
	weight int
	action func(*player, *channel)
}

var themes = []theme{
	{name: "declarations", queue: anyQueue, queues: 3, exchanges: 3, odd: 0.2, actions: []weighted{
		{12, declareQueue}, {4, deleteQueue}, {2, purge}, {8, declareExchange}, {4, deleteExchange}, {8, bind}, {5, unbind},
		{6, publish}, {2, get}, {4, consume}, {2, cancel}, {1, settle}, {1, selectMode}, {1, closeChannel}, {2, endConnection},
	}},
	{name: "routing", queue: routedQueue, queues: 3, exchanges: 3, odd: 0.02, actions: []weighted{
		{1, declareQueue}, {1, deleteQueue}, {1, declareExchange}, {1, deleteExchange}, {18, bind}, {3, unbind},
		{24, publish}, {12, get}, {2, consume}, {12, settle}, {3, selectMode}, {4, endTransaction},
	}},
	{name: "consumers", queue: consumedQueue, queues: 2, odd: 0.03, actions: []weighted{
		{2, declareQueue}, {1, deleteQueue}, {1, purge}, {24, publish}, {6, get}, {8, consume}, {3, cancel}, {6, qos}, {16, settle}, {2, recoverAll},
		{3, selectMode}, {6, endTransaction}, {2, closeChannel}, {1, endConnection}, {2, requestReply},
	}},
	{name: "limits", queue: limitedQueue, queues: 3, odd: 0.01, cascades: true, actions: []weighted{
		{1, declareQueue}, {1, purge}, {24, publish}, {14, get}, {1, consume}, {14, settle}, {1, recoverAll}, {4, selectMode}, {5, endTransaction}, {1, closeChannel},
	}},
}

var quorumTheme = theme{name: "quorum", queue: quorumQueue, queues: 2, odd: 0.03, cascades: true, quorum: true, actions: []weighted{
	{3, declareQueue}, {1, deleteQueue}, {1, purge}, {16, publish}, {8, get}, {4, consume}, {2, cancel}, {3, qos}, {16, settle}, {1, recoverAll},
	{3, selectMode}, {4, endTransaction}, {2, closeChannel},
}}

// hosts are the virtual hosts. MetaQ stores the names of all but the first with a prefix.
var hosts = []string{"/", "shop"}

// hostOf changes the virtual host after each round of the themes.
func hostOf(seed int) string { return hosts[seed/(2*len(themes)+1)%len(hosts)] }

// themeOf gives few seeds to quorum queues, with which RabbitMQ is slow.
func themeOf(seed int) *theme {
	if n := seed % (2*len(themes) + 1); n < 2*len(themes) {
		return &themes[n%len(themes)]
	}
	return &quorumTheme
}

func (p *player) generate() {
	for i := range p.theme.exchanges {
		p.do(pick(p, p.channels()...), p.newExchange(p.name("x", i)))
	}
	for i := range p.theme.queues {
		p.do(pick(p, p.channels()...), p.theme.queue(p, i))
	}
	var actions []func(*player, *channel)
	for _, a := range p.theme.actions {
		actions = append(actions, slices.Repeat([]func(*player, *channel){a.action}, a.weight)...)
	}
	for !p.ended && len(p.steps) < stepsOfASequence {
		pick(p, actions...)(p, pick(p, p.channels()...))
	}
	p.readAll()
}

// readAll shows what the sequence has left.
func (p *player) readAll() {
	for _, ch := range p.channels() {
		if len(ch.held()) > 0 || ch.consumer != nil {
			p.do(ch, &wire.ChannelClose{Code: wire.ReplySuccess})
		}
	}
	for _, q := range slices.Clone(p.queues) {
		for ch := p.observerOf(q).channels[1]; !p.ended && ch.isOpen() && q.ready > 0; {
			p.do(ch, &wire.BasicGet{Queue: q.Queue, NoAck: true})
		}
	}
	for _, e := range slices.Clone(p.exchanges) {
		p.do(p.channels()[0], &wire.ExchangeDeclare{Exchange: e.Exchange, Passive: true})
	}
}

func pick[T any](p *player, choices ...T) T { return choices[p.IntN(len(choices))] }

func (p *player) chance(share float64) bool { return p.Float64() < share }

func (p *player) isOdd() bool { return p.chance(p.theme.odd) }

func (p *player) name(kind string, index int) string { return fmt.Sprint(p.prefix, kind, index) }

// fields is a table in the making. Its values are those of [valueOf].
type fields []wire.Field

func (f *fields) add(name string, value any) {
	*f = append(*f, wire.Field{Name: name, Value: valueOf(value)})
}

// maybe adds a field with one of some values, in a share of the calls.
func (f *fields) maybe(p *player, share float64, name string, values ...any) {
	if p.chance(share) && !f.table().Has(name) {
		f.add(name, pick(p, values...))
	}
}

func (f *fields) table() wire.Table { return must(wire.NewTable(*f...)) }

func valueOf(value any) wire.Value {
	switch v := value.(type) {
	case string:
		return wire.StringValue(v)
	case int:
		return wire.Int32Value(int32(v))
	case bool:
		return wire.BoolValue(v)
	case fields:
		return wire.TableValue(v.table())
	case []any:
		var values []wire.Value
		for _, element := range v {
			values = append(values, valueOf(element))
		}
		return wire.ArrayValue(must(wire.NewArray(values...)))
	}
	return value.(wire.Value)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
