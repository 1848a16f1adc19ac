package amqporacle

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// A step is one request with all that follows from it.
type step struct {
	Request string
	Answer  []string // the methods of the server, and then the counts of the queues
}

// A server is RabbitMQ or MetaQ.
type server interface {
	// address returns where one of the two connections goes.
	address(connection int) string
	// settle returns the answer to the player's request once it is complete. It calls [player.observe] for that.
	settle(p *player, request string) (answer []string, goOn bool)
}

// player plays one sequence. It learns the state from the answers, so it sends the same to each server while they answer alike.
type player struct {
	*rand.Rand
	t      *testing.T
	seed   int
	server server
	theme  *theme
	host   string
	prefix string // of all names, which keeps sequences apart

	connections [2]*connection
	queues      []*queue // those that exist
	exchanges   []*wire.ExchangeDeclare
	bindings    []binding // all that were tried
	generated   []string  // the names that the server has made
	requester   string    // the latest address for a direct reply
	events      []event   // of the current step
	steps       []step
	ended       bool
}

type connection struct {
	*amqptest.Conn
	index    int
	closed   bool
	channels [3]*channel // the first one only counts queues
}

// queue is a queue from its creation to its deletion.
type queue struct {
	wire.QueueDeclare
	owner *connection // nil unless it is exclusive
	ready uint32      // messages at the latest count
}

// hideConsumers hides the consumer count of a quorum queue, in which RabbitMQ includes all who hold a message.
func (q *queue) hideConsumers(ok *wire.QueueDeclareOK) {
	if q.isQuorum() {
		ok.ConsumerCount = 0
	}
}

// An event is a method from the server. Only the events of one stream have an order.
type event struct{ stream, text string }

func play(t *testing.T, s server, run string, seed int) []step {
	p := &player{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), t: t, seed: seed, server: s, theme: themeOf(seed), host: hostOf(seed), prefix: fmt.Sprintf("%s%d-", run, seed)}
	for i := range p.connections {
		p.connections[i] = &connection{index: i, closed: true}
	}
	p.reopen()
	defer p.cleanUp()
	p.generate()
	return p.steps
}

// reopen replaces the connections and channels that are closed.
func (p *player) reopen() {
	for _, c := range p.connections {
		if c.closed {
			var err error
			c.Conn, err = amqptest.Dial(p.server.address(c.index), amqptest.Options{Host: p.host})
			require.NoError(p.t, err)
			c.closed, c.channels = false, [3]*channel{{connection: c, number: 1}}
		}
		for i, ch := range c.channels {
			if ch == nil || ch.ended {
				c.channels[i] = &channel{connection: c, number: uint16(i + 1)}
				require.IsType(p.t, &wire.ChannelOpenOK{}, p.call(c.channels[i], &wire.ChannelOpen{}).Method)
			}
		}
	}
}

// cleanUp deletes all that the sequence has made.
func (p *player) cleanUp() {
	for _, q := range p.queues {
		p.call(p.observerOf(q), &wire.QueueDelete{Queue: q.Queue})
	}
	for _, e := range p.exchanges {
		if strings.HasPrefix(e.Exchange, p.prefix) {
			p.call(p.connections[0].channels[0], &wire.ExchangeDelete{Exchange: e.Exchange})
		}
	}
	for _, c := range p.connections {
		p.call(c.channels[0], &wire.ConnectionClose{Code: wire.ReplySuccess})
		c.Close()
	}
}

// do plays a step with a method that has no content.
func (p *player) do(ch *channel, m wire.Method) { p.doMessage(ch, amqptest.Message{Method: m}) }

func (p *player) doMessage(ch *channel, m amqptest.Message) {
	if p.ended {
		return
	}
	p.events = nil
	ch.sending(m.Method)
	reply := p.exchange(ch, m)
	if ch.isOpen() {
		p.succeeded(ch, m.Method, reply.Method)
	}
	if reply.Method != nil {
		p.addEvent(ch, reply)
	}
	for ch.isOpen() && len(ch.unconfirmed) > 0 {
		if unasked := p.receive(ch.connection); unasked.Method != nil {
			p.addEvent(ch, unasked)
		}
	}
	p.reopen()
	request := p.anonymous(ch.String() + " " + describe(m))
	answer, goOn := p.server.settle(p, request)
	p.steps, p.ended = append(p.steps, step{request, answer}), !goOn
}

// exchange sends a request, and returns its reply. If it needs none, exchange waits until the channel has handled it, and returns only a close.
func (p *player) exchange(ch *channel, m amqptest.Message) amqptest.Message {
	if hasReply(m.Method) {
		return p.call(ch, m.Method)
	}
	if publish, ok := m.Method.(*wire.BasicPublish); ok {
		_ = ch.Publish(ch.number, publish, m.Properties, m.Body) // the next read fails too
	} else {
		_ = ch.Send(ch.number, m.Method) // likewise
	}
	return p.flush(ch)
}

// flush waits until a channel has handled and sent all that it has. It returns only a close.
func (p *player) flush(ch *channel) amqptest.Message {
	reply := p.call(ch, &wire.ChannelFlow{Active: true})
	if !ch.isOpen() {
		return reply
	}
	return amqptest.Message{}
}

// call sends a method, and returns the reply or the close. It returns no method if the connection is lost.
func (p *player) call(ch *channel, m wire.Method) amqptest.Message {
	number := ch.number
	if m.ID().Class() == wire.ClassConnection {
		number = 0
	}
	_ = ch.Send(number, m) // the next read fails too
	for !ch.closed {
		reply := p.receive(ch.connection)
		if reply.Method != nil && (reply.Channel == number || reply.Channel == 0) {
			return reply
		} else if reply.Method != nil {
			p.addEvent(ch.channels[reply.Channel-1], reply)
		}
	}
	return amqptest.Message{}
}

// receive reads a method, and returns it if it is a reply or a close. Any other one becomes an event.
func (p *player) receive(c *connection) amqptest.Message {
	m, err := c.Receive()
	if err != nil {
		p.events = append(p.events, event{text: "the connection is lost"})
		p.t.Logf("%sconnection %d: %v", p.prefix, c.index, err)
	}
	switch m.Method.(type) {
	case *wire.ConnectionClose:
		_ = c.Send(0, &wire.ConnectionCloseOK{}) // the server may be gone
	case *wire.ConnectionCloseOK, nil:
	default:
		if p.note(c.channels[m.Channel-1], m) {
			return amqptest.Message{}
		}
		return m
	}
	c.closed = true
	c.Close()
	return m
}

func (p *player) addEvent(ch *channel, m amqptest.Message) {
	stream := "replies"
	switch m.Method.(type) {
	case *wire.BasicConsumeOK, *wire.BasicDeliver, *wire.BasicCancel, *wire.BasicCancelOK:
		stream = "deliveries"
	case *wire.BasicReturn, *wire.BasicAck, *wire.BasicNack, *wire.TxCommitOK:
		stream = "confirms"
	}
	p.events = append(p.events, event{ch.String() + stream, ch.String() + " " + describe(m)})
}

func (p *player) observerOf(q *queue) *channel { return cmp.Or(q.owner, p.connections[0]).channels[0] }

// observe counts the messages and consumers of each queue, reads what the consumers have got, and returns the answer so far.
func (p *player) observe() (answer []string) {
	counts := "queues"
	for _, q := range slices.Clone(p.queues) {
		observer := p.observerOf(q)
		switch reply := p.call(observer, &wire.QueueDeclare{Queue: q.Queue, Passive: true}).Method.(type) {
		case *wire.QueueDeclareOK:
			q.ready = reply.MessageCount
			q.hideConsumers(reply)
			counts += fmt.Sprintf(" %.40q:%d/%d", p.anonymous(q.Queue), reply.MessageCount, reply.ConsumerCount)
		case *wire.ChannelClose:
			counts += p.noteMissing(q, reply.Code)
		default:
			counts += fmt.Sprintf(" %+v", reply)
		}
		p.reopen()
	}
	for _, ch := range p.channels() {
		if ch.consumer == nil {
			continue
		}
		if closed := p.flush(ch); closed.Method != nil {
			p.addEvent(ch, closed)
		}
	}
	p.reopen()
	slices.SortStableFunc(p.events, func(a, b event) int { return strings.Compare(a.stream, b.stream) })
	for _, e := range p.events {
		answer = append(answer, p.anonymous(e.text))
	}
	return append(answer, counts)
}

// noteMissing forgets a queue that is not found, and describes any other refusal of a count.
func (p *player) noteMissing(q *queue, code wire.Code) string {
	if code != wire.NotFound {
		return fmt.Sprintf(" %.40q:%v", p.anonymous(q.Queue), code)
	}
	p.queues = slices.DeleteFunc(p.queues, func(other *queue) bool { return other == q })
	for _, ch := range p.channels() {
		if t := ch.transaction; t != nil && t.published != nil {
			t.outdated = true
		}
	}
	return ""
}

var generatedName = regexp.MustCompile(`amq\.(gen-|ctag-|rabbitmq\.reply-to\.)[\w.+/=-]+`)

// anonymous removes what differs between two runs.
func (p *player) anonymous(text string) string {
	return generatedName.ReplaceAllStringFunc(strings.ReplaceAll(text, p.prefix, ""), func(name string) string {
		if !slices.Contains(p.generated, name) {
			p.generated = append(p.generated, name)
		}
		return fmt.Sprint("amq.", generatedName.FindStringSubmatch(name)[1], slices.Index(p.generated, name))
	})
}
