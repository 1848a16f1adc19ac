package amqporacle

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// never is a time in milliseconds that no sequence reaches.
const never = 3_600_000

// isLimited says that messages may leave the queue by themselves, or be refused.
func (q *queue) isLimited() bool {
	ttl, hasTTL := q.Arguments.Get("x-message-ttl").Int64()
	return hasTTL && ttl < never || q.Arguments.Has("x-max-length") || q.Arguments.Has("x-max-length-bytes")
}

// hasRoomForOne is false if a message could be expired and surplus at once.
func hasRoomForOne(arguments wire.Table) bool {
	length, hasLength := arguments.Get("x-max-length").Int64()
	return (!hasLength || length > 0) && !arguments.Has("x-max-length-bytes")
}

func (q *queue) isSingle() bool {
	single, _ := q.Arguments.Get("x-single-active-consumer").Bool()
	return single
}

func (q *queue) isQuorum() bool {
	kind, _ := q.Arguments.Get("x-queue-type").Text()
	return kind == "quorum"
}

// An argument has values that RabbitMQ accepts, and others.
type argument struct {
	name         string
	right, wrong []any
}

var queueArguments = []argument{
	{"x-expires", []any{never, wire.Int64Value(never), 2 * never}, []any{0, -1, "1", wire.Int64Value(1 << 40)}},
	{"x-message-ttl", []any{0, wire.Uint8Value(0), never, wire.Uint32Value(never)}, []any{-1, "1", wire.Float64Value(1), wire.Int64Value(1 << 40)}},
	{"x-max-length", []any{0, 1, wire.Int8Value(1), wire.Int16Value(2)}, []any{-1, "1", true}},
	{"x-overflow", []any{"drop-head", "reject-publish", "reject-publish-dlx"}, []any{"", "drop-tail", 1}},
	{"x-max-priority", []any{0, 1, wire.Uint8Value(1), 5}, []any{-1, 256, "1"}},
	{"x-dead-letter-exchange", []any{"nowhere", "elsewhere"}, []any{1, wire.VoidValue()}},
	{"x-dead-letter-routing-key", []any{"a", ""}, []any{1}},
	{"x-queue-type", []any{"classic"}, []any{"other"}},
	{"x-max-length-bytes", []any{0, 5, wire.Int64Value(5)}, []any{-1, "1"}},
	{"x-single-active-consumer", []any{true, false}, []any{1, "true"}},
	{"x-unknown", []any{1, "a"}, nil},
	{"unknown", []any{1, fields{}}, nil},
}

func anyQueue(p *player, index int) *wire.QueueDeclare {
	var f fields
	for _, a := range queueArguments {
		if len(a.right) > 0 {
			f.maybe(p, 0.08, a.name, a.right...)
		}
		if len(a.wrong) > 0 {
			f.maybe(p, 0.012, a.name, a.wrong...)
		}
	}
	f.maybe(p, 0.005, "x-queue-mode", "lazy", "eager")
	f.maybe(p, 0.005, "x-delivery-limit", 1)
	return &wire.QueueDeclare{Queue: p.name("q", index), Durable: p.chance(0.6), Exclusive: p.chance(0.25), AutoDelete: p.chance(0.25), Arguments: f.table()}
}

// routedQueue has dead letters only for rejected messages: those of two queues would race.
func routedQueue(p *player, index int) *wire.QueueDeclare {
	var f fields
	if p.chance(0.6) {
		f.add("x-dead-letter-exchange", p.name("x", p.IntN(p.theme.exchanges)))
		f.maybe(p, 0.4, "x-dead-letter-routing-key", "a", "a.b")
	}
	return &wire.QueueDeclare{Queue: p.name("q", index), Durable: p.chance(0.5), Arguments: f.table()}
}

func consumedQueue(p *player, index int) *wire.QueueDeclare {
	var f fields
	f.maybe(p, 0.3, "x-max-priority", 1, 3, 9)
	f.maybe(p, 0.25, "x-single-active-consumer", true)
	return &wire.QueueDeclare{Queue: p.name("q", index), Durable: p.chance(0.5), Exclusive: p.chance(0.1), AutoDelete: p.chance(0.15), Arguments: f.table()}
}

// limitedQueue sends each dead letter to one queue, mostly the next. The last queue has no limits.
func limitedQueue(p *player, index int) *wire.QueueDeclare {
	var f fields
	if index < p.theme.queues-1 {
		f.maybe(p, 0.55, "x-max-length", 0, 1, 1, 2, 2, 3)
		f.maybe(p, 0.25, "x-max-length-bytes", 0, 3, 5, 6, 9)
		if hasRoomForOne(f.table()) {
			f.maybe(p, 0.4, "x-message-ttl", 0, 0, never)
		}
	}
	if index == 0 { // a later queue may get several dead letters at once
		f.maybe(p, 0.3, "x-max-priority", 2)
	}
	next := p.name("q", (index+pick(p, 1, 1, 1, 2))%p.theme.queues)
	if t := f.table(); t.Has("x-max-length") || t.Has("x-max-length-bytes") { // a cycle of lengths could go on without changing a count
		next = p.name("q", min(index+pick(p, 1, 1, 2), p.theme.queues-1))
	}
	if p.seed%2 == 0 { // the first queue may be full, so it gets no dead letters
		next = p.name("q", 1+p.IntN(p.theme.queues-1))
		if index == 0 {
			f.add("x-overflow", pick(p, "reject-publish", "reject-publish-dlx"))
		}
	}
	if p.chance(0.8) {
		f.add("x-dead-letter-exchange", "")
		if index == 0 || p.chance(0.9) {
			f.add("x-dead-letter-routing-key", next)
		}
	}
	return &wire.QueueDeclare{Queue: p.name("q", index), Durable: p.chance(0.5), Arguments: f.table()}
}

// quorumQueue returns a quorum queue, or the classic one for its dead letters.
func quorumQueue(p *player, index int) *wire.QueueDeclare {
	if index > 0 {
		return &wire.QueueDeclare{Queue: p.name("q", index)}
	}
	var f fields
	f.add("x-queue-type", "quorum")
	f.maybe(p, 0.6, "x-delivery-limit", 0, 1, 2)
	f.maybe(p, 0.2, "x-max-length", 1, 2)
	f.add("x-dead-letter-exchange", "")
	f.add("x-dead-letter-routing-key", p.name("q", 1))
	return &wire.QueueDeclare{Queue: p.name("q", index), Durable: !p.isOdd(), Arguments: f.table()}
}

// oddName returns a name that is reserved, or that MetaQ has to escape.
func (p *player) oddName(kind string) string {
	return pick(p, "", "", "amq."+p.prefix, p.prefix+kind+"\r\n0", p.prefix+kind+".a|b", p.prefix+kind+" ü/%2F:*", p.prefix+strings.Repeat(kind, 150))
}

// queueName mostly returns the name of a queue that exists.
func (p *player) queueName() string {
	switch {
	case p.isOdd():
		return p.oddName("q")
	case p.isOdd() || len(p.queues) == 0:
		return p.name("q", p.IntN(p.theme.queues))
	}
	return pick(p, p.queues...).Queue
}

func declareQueue(p *player, ch *channel) {
	index := p.IntN(p.theme.queues)
	m := p.theme.queue(p, index)
	if q := p.queueOf(ch, m.Queue); q != nil && p.chance(0.8) {
		m = p.similar(q.QueueDeclare, m)
	}
	if m.Passive = p.chance(0.15); m.Passive {
		m.Queue = p.queueName()
	} else if p.isOdd() && !p.theme.cascades {
		m.Queue = p.oddName("q")
	}
	m.NoWait = m.Queue != "" && p.chance(0.1)
	p.do(ch, m)
}

// similar returns a declaration with at most one change, which may come from another.
func (p *player) similar(m wire.QueueDeclare, other *wire.QueueDeclare) *wire.QueueDeclare {
	switch p.IntN(8) {
	case 0:
		m.Durable = !m.Durable
	case 1:
		m.Exclusive = !m.Exclusive
	case 2:
		m.AutoDelete = !m.AutoDelete
	case 3:
		m.Arguments = other.Arguments
	case 4, 5:
		a := pick(p, queueArguments...)
		m.Arguments = must(m.Arguments.With(a.name, valueOf(pick(p, slices.Concat(a.right, a.right, a.wrong)...))))
	}
	return &m
}

func deleteQueue(p *player, ch *channel) {
	conditions := 0.3
	if p.theme.quorum {
		conditions = p.theme.odd
	}
	p.do(ch, &wire.QueueDelete{Queue: p.queueName(), IfUnused: p.chance(conditions), IfEmpty: p.chance(conditions), NoWait: p.chance(0.1)})
}

func purge(p *player, ch *channel) {
	p.do(ch, &wire.QueuePurge{Queue: p.queueName(), NoWait: p.chance(0.1)})
}
