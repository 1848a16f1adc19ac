package amqp_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestQueues(t *testing.T) {
	onOneAndThree(t, map[string]func(*testing.T, conn, conn){
		"declarations": declarations, "a name is used again": nameIsUsedAgain, "exclusive queues": exclusiveQueues, "auto-delete": autoDelete,
		"exclusive consumers": exclusiveConsumers, "unused queues expire": unusedQueuesExpire, "deletions race with declarations": deletionsRace,
	})
}

func declarations(t *testing.T, a, b conn) {
	a.refused(wire.NotFound, &wire.QueuePurge{})
	a.refused(wire.NotFound, &wire.QueueDeclare{Queue: "q", Passive: true})
	a.refused(wire.AccessRefused, &wire.QueueDeclare{Queue: "amq.mine"})
	a.refused(wire.AccessRefused, &wire.ExchangeDeclare{Exchange: "amq.mine", Type: "direct"})
	a.refused(wire.PreconditionFailed, &wire.ExchangeDeclare{Exchange: "amq.direct", Type: "fanout", Durable: true})
	a.refused(wire.PreconditionFailed, &wire.QueueDeclare{Queue: "q", Arguments: fields("x-message-ttl", "soon")})
	a.declare("q", "x-message-ttl", 60_000)
	b.declare("q", "x-message-ttl", wire.Int64Value(60_000), "x-queue-type", "classic", "unknown", 1)
	e := b.refused(wire.PreconditionFailed, &wire.QueueDeclare{Queue: "q", Durable: true})
	require.Equal(t, wire.IDQueueDeclare, e.Method)
	require.Contains(t, e.Text, "inequivalent arg 'x-message-ttl' for queue 'q'")
	b.refused(wire.AccessRefused, &wire.QueueBind{Queue: "q"})
	b.refused(wire.NotFound, &wire.QueueBind{Queue: "q", Exchange: "missing"})
	long := strings.Repeat("é", 127)
	for _, name := range []string{long + "1", long + "2", "a.b", "a|b", "%RETRY%q", "/"} {
		a.declare(name)
		a.publish("", name, "1")
		require.EqualValues(t, 1, a.status(name).MessageCount, name)
	}
}

func nameIsUsedAgain(t *testing.T, a, b conn) {
	a.declare("q")
	a.bind("q", "amq.fanout", "")
	a.publish("", "q", "1 2")
	tag := b.consume("q", 1)
	b.expect("1")
	a.refused(wire.PreconditionFailed, &wire.QueueDelete{Queue: "q", IfEmpty: true})
	a.refused(wire.PreconditionFailed, &wire.QueueDelete{Queue: "q", IfUnused: true})
	require.EqualValues(t, 1, call[*wire.QueueDeleteOK](a, &wire.QueueDelete{Queue: "q"}).MessageCount)
	call[*wire.QueueDeleteOK](a, &wire.QueueDelete{Queue: "q"})
	require.Equal(t, &wire.QueueDeclareOK{Queue: "q"}, a.declare("q"))
	a.publish("amq.fanout", "", "unbound")
	a.publish("", "q", "3")
	a.get("q", false)
	cancelled, _ := await[*wire.BasicCancel](b)
	require.Equal(t, tag, cancelled.ConsumerTag)
	b.send(&wire.BasicAck{DeliveryTag: 1})
	b.status("q")
	a.close()
	require.Equal(t, "3'", b.drain("q"), "the acknowledgement was for the first queue")

	b.consume("q", 0)
	call[*wire.QueueDeleteOK](b, &wire.QueueDelete{Queue: "q"})
	require.Empty(t, b.Skipped(), "the answer comes first")
	await[*wire.BasicCancel](b)
}

func deletionsRace(_ *testing.T, a, b conn) {
	for range 20 {
		a.declare("q")
		a.send(&wire.QueueDelete{Queue: "q"})
		b.send(&wire.QueueDeclare{Queue: "q", Durable: true})
		await[*wire.QueueDeleteOK](a)
		await[*wire.QueueDeclareOK](b)
	}
}

func exclusiveQueues(t *testing.T, a, b conn) {
	name := call[*wire.QueueDeclareOK](a, &wire.QueueDeclare{Exclusive: true}).Queue
	require.True(t, strings.HasPrefix(name, "amq.gen-"))
	call[*wire.QueueDeclareOK](a, &wire.QueueDeclare{Queue: "mine", Exclusive: true})
	for _, m := range []wire.Method{
		&wire.QueueDeclare{Queue: "mine", Exclusive: true}, &wire.BasicConsume{Queue: name}, &wire.BasicGet{Queue: name}, &wire.QueuePurge{Queue: name},
		&wire.QueueDelete{Queue: name}, &wire.QueueBind{Queue: name, Exchange: "amq.direct"},
	} {
		b.refused(wire.ResourceLocked, m)
	}
	a.consume(name, 0)
	b.publish("", name, "reply")
	a.expect("reply")
	a.close()
	require.False(t, b.exists(name))
	call[*wire.QueueDeclareOK](b, &wire.QueueDeclare{Queue: "mine", Exclusive: true})
}

func autoDelete(t *testing.T, a, b conn) {
	call[*wire.QueueDeclareOK](a, &wire.QueueDeclare{Queue: "q", AutoDelete: true})
	call[*wire.ExchangeDeclareOK](a, &wire.ExchangeDeclare{Exchange: "x", Type: "fanout", AutoDelete: true})
	a.bind("q", "x", "")
	first := a.consume("q", 0)
	b.consume("q", 0)
	call[*wire.BasicCancelOK](a, &wire.BasicCancel{ConsumerTag: first})
	require.True(t, a.exists("q"))
	require.NoError(t, b.Close())
	a.awaitDeletion("q")
	a.declare("q") // it waits for the end of the deletion
	a.refused(wire.NotFound, &wire.ExchangeDeclare{Exchange: "x", Passive: true})
}

func exclusiveConsumers(_ *testing.T, a, b conn) {
	a.declare("q")
	tag := a.consume("q", 0)
	b.refused(wire.AccessRefused, &wire.BasicConsume{Queue: "q", Exclusive: true})
	call[*wire.BasicCancelOK](a, &wire.BasicCancel{ConsumerTag: tag})
	call[*wire.BasicConsumeOK](b, &wire.BasicConsume{Queue: "q", Exclusive: true})
	a.refused(wire.AccessRefused, &wire.BasicConsume{Queue: "q"})
	b.close()
	a.consume("q", 0)
}

func unusedQueuesExpire(_ *testing.T, a, b conn) {
	a.send(&wire.QueueDeclare{Queue: "q", NoWait: true, Arguments: fields("x-expires", 200)})
	call[*wire.ChannelFlowOK](a, &wire.ChannelFlow{Active: true})
	b.awaitDeletion("q")
}

func TestAQueueIsATopicWithAGroup(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("own")
	var topic manage.Topic
	require.NoError(t, r.api(http.MethodGet, "/topics/own", nil, &topic))
	require.Contains(t, fmt.Sprint(topic), "retention.unconsumed:keep")
	c.consume("own", 0)
	require.NoError(t, r.api(http.MethodDelete, "/topics/own", nil, nil))
	await[*wire.BasicCancel](c)
	c.declare("own")

	require.NoError(t, r.api(http.MethodPost, "/groups", manage.NewGroup{Name: "billing"}, nil))
	c.refused(wire.PreconditionFailed, &wire.QueueDeclare{Queue: "billing"})
	c.refused(wire.AccessRefused, &wire.QueueDeclare{Queue: "TBW102"})

	require.NoError(t, r.api(http.MethodPost, "/topics", manage.NewTopic{Name: "older"}, nil))
	c.publish("", "older", "1")
	c.refused(wire.PreconditionFailed, &wire.QueueDeclare{Queue: "older", AutoDelete: true})
	require.EqualValues(t, 1, c.declare("older").MessageCount)
	require.EqualValues(t, 1, call[*wire.QueueDeleteOK](c, &wire.QueueDelete{Queue: "older"}).MessageCount)
	require.NoError(t, r.api(http.MethodGet, "/topics/older", nil, &topic), "an adopted topic stays")
	require.Zero(t, c.declare("older").MessageCount)
}

func TestARestartKeepsQueuesAndEndsThoseOfConnections(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("q")
	c.bind("q", "amq.topic", "#")
	call[*wire.QueueDeclareOK](c, &wire.QueueDeclare{Queue: "mine", Exclusive: true})
	c.publish("", "q", "1 2")
	c.get("q", false)
	r.restart(0)
	c.refused(wire.ConnectionForced, nil)
	c = r.dial(0)
	call[*wire.QueueDeclareOK](c, &wire.QueueDeclare{Queue: "mine", Exclusive: true})
	c.publish("amq.topic", "any", "3")
	require.Equal(t, "1' 2 3", c.drain("q"))
}

// A client that recovers its connection declares all its queues, and only then binds and consumes them.
func TestAutoDeleteQueuesAreRecoveredWhileTheFormerOnesAreDeleted(t *testing.T) {
	t.Parallel()
	const total = 40
	r := newRig(t, 3, map[string]string{"shards": "1"})
	follower := (findLeader(t, r) + 1) % 3
	before, after := r.dial(follower), r.dial(follower)
	var all []string
	for i := range total {
		all = append(all, fmt.Sprint("q", i))
		call[*wire.QueueDeclareOK](before, &wire.QueueDeclare{Queue: all[i], AutoDelete: true})
		call[*wire.BasicConsumeOK](before, &wire.BasicConsume{Queue: all[i]})
	}
	require.NoError(t, before.Close())
	testcluster.Until(t, func() error {
		if !slices.ContainsFunc(all, func(queue string) bool { return !after.exists(queue) }) {
			return fmt.Errorf("all %d queues exist", total)
		}
		return nil
	})
	for _, queue := range all {
		require.Zero(t, call[*wire.QueueDeclareOK](after, &wire.QueueDeclare{Queue: queue, AutoDelete: true}).ConsumerCount)
	}
	for _, queue := range all {
		after.bind(queue, "amq.direct", queue)
		call[*wire.BasicConsumeOK](after, &wire.BasicConsume{Queue: queue})
	}
}

func findLeader(t *testing.T, r *rig) (node int) {
	testcluster.Until(t, func() error {
		for node = range r.servers {
			if r.servers[node].Broker().Leader().Here {
				return nil
			}
		}
		return fmt.Errorf("none of %d nodes leads", len(r.servers))
	})
	return node
}

func TestANodeThatIsBehindLeavesOutNoQueue(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	leads := findLeader(t, r)
	behind := (leads + 1) % 3
	current, byName, byBinding, toQueue, toExchange := r.dial(leads), r.dial(behind), r.dial(behind), r.dial(behind), r.dial(behind)
	current.declare("old")
	current.bind("old", "amq.fanout", "")
	for _, c := range []conn{byName, byBinding} {
		call[*wire.ConfirmSelectOK](c, &wire.ConfirmSelect{})
		c.publish("amq.direct", "nowhere", "0") // the node takes a lease
		await[*wire.BasicAck](c)
	}
	r.nodes.Isolate(r.nodes[behind])
	current.declare("new")
	current.bind("new", "amq.fanout", "")
	current.exchange("e", "direct")
	byName.publish("", "new", "named")
	byBinding.publish("amq.fanout", "", "bound")
	toQueue.send(&wire.QueueDeclare{Queue: "new", Passive: true})
	toExchange.send(&wire.ExchangeDeclare{Exchange: "e", Passive: true})
	current.declare("another") // meanwhile the requests arrive
	r.nodes.Heal(r.nodes[behind])
	await[*wire.BasicAck](byName)
	await[*wire.BasicAck](byBinding)
	require.ElementsMatch(t, []string{"named", "bound"}, strings.Fields(current.drain("new")))
	require.Equal(t, "bound", current.drain("old"))
	await[*wire.QueueDeclareOK](toQueue)
	await[*wire.ExchangeDeclareOK](toExchange)
}

func TestANodeThatIsCutOffConfirmsNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	leads := findLeader(t, r)
	cut := (leads + 1) % 3
	c := r.dial(cut)
	call[*wire.ConfirmSelectOK](c, &wire.ConfirmSelect{})
	c.publish("", "q", "0")
	await[*wire.BasicAck](c)
	r.nodes.Isolate(r.nodes[cut])
	defer r.nodes.Heal(r.nodes[cut])
	r.dial(leads).declare("q")
	require.NoError(t, c.Publish(1, &wire.BasicPublish{RoutingKey: "q", Mandatory: true}, wire.Properties{}, []byte("1")))
	answer, err := c.Next(1, wire.IDBasicReturn, wire.IDBasicAck, wire.IDBasicNack)
	require.NoError(t, err)
	require.IsType(t, &wire.BasicNack{}, answer.Method)
}

func TestUnroutableMessagesShareALease(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	leads := findLeader(t, r)
	c, control := r.dial((leads+1)%3), r.servers[leads].Broker().Shard()
	call[*wire.ConfirmSelectOK](c, &wire.ConfirmSelect{})
	publish := func() bool {
		before := control.Applied()
		c.publish("amq.direct", "nowhere", "x")
		await[*wire.BasicAck](c)
		return control.Applied() > before
	}
	const total = 200
	var written int
	for range total {
		if publish() {
			written++
		}
	}
	require.Less(t, written, total/2, "messages for which the control shard has written")
}

// Celery's worker ends if the declaration of its exclusive queue is refused after it has connected again.
func TestAClientOfALostNodeGetsItsExclusiveUsesBack(t *testing.T) {
	t.Parallel()
	for name, afterLeader := range map[string]int{"the leader": 0, "a follower": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 3, map[string]string{"shards": "1"})
			lost := (findLeader(t, r) + afterLeader) % 3
			before, owner, consumer := r.dial(lost), r.dial((lost+1)%3), r.dial((lost+2)%3)
			declare, consume := &wire.QueueDeclare{Queue: "mine", Exclusive: true}, &wire.BasicConsume{Queue: "q", Exclusive: true}
			call[*wire.QueueDeclareOK](before, declare)
			consumer.declare("q")
			before.declare("q")
			call[*wire.BasicConsumeOK](before, consume)
			r.nodes.Isolate(r.nodes[lost])
			defer r.nodes.Heal(r.nodes[lost])
			consumer.send(consume)
			call[*wire.QueueDeclareOK](owner, declare)
			await[*wire.BasicConsumeOK](consumer)
			owner.refused(wire.AccessRefused, consume)
			consumer.refused(wire.ResourceLocked, declare)
		})
	}
}

// The lost node leads the control shard and the queues, and has clients of its own.
func TestClientsOfOtherNodesOutlastALostLeader(t *testing.T) {
	t.Parallel()
	const total = 400
	r := newRig(t, 3, map[string]string{"shards": "1"})
	lost := findLeader(t, r)
	doomed, publisher, consumer := r.dial(lost), r.dial((lost+1)%3), r.dial((lost+2)%3)
	call[*wire.QueueDeclareOK](doomed, &wire.QueueDeclare{Queue: "doomed", Exclusive: true})
	call[*wire.QueueDeclareOK](consumer, &wire.QueueDeclare{Queue: "q", Exclusive: true, AutoDelete: true})
	consumer.consume("q", 10)
	call[*wire.ConfirmSelectOK](publisher, &wire.ConfirmSelect{})
	missing := map[string]bool{}
	for i := 1; i <= total; i++ {
		if i == total/2 {
			r.nodes.Isolate(r.nodes[lost])
		}
		publisher.publish("", "q", fmt.Sprint(i))
		m, err := publisher.Next(1, wire.IDBasicAck, wire.IDBasicNack)
		require.NoError(t, err)
		if m.Method.ID() == wire.IDBasicAck {
			missing[fmt.Sprint(i)] = true
		}
	}
	require.Contains(t, missing, fmt.Sprint(total))
	for len(missing) > 0 {
		d, m := await[*wire.BasicDeliver](consumer)
		delete(missing, string(m.Body))
		consumer.send(&wire.BasicAck{DeliveryTag: d.DeliveryTag})
	}
	publisher.awaitDeletion("doomed")
	require.EqualValues(t, 1, consumer.status("q").ConsumerCount, "the new leader knows the uses of the other nodes")
	r.nodes.Heal(r.nodes[lost])
}

func TestWrongFramesEndOnlyTheirConnection(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"max-message-bytes": "100000"})
	other := r.dial(0)
	other.declare("q")
	publish, err := (&wire.BasicPublish{RoutingKey: "q"}).Append(nil, 1)
	require.NoError(t, err)
	header := func(size uint64) []byte {
		return wire.AppendContentHeader(slices.Clip(publish), 1, wire.ContentHeader{BodySize: size})
	}
	for name, c := range map[string]struct {
		frames []byte
		code   wire.Code
		text   string
	}{
		"a large message":       {header(100_001), wire.PreconditionFailed, "max-message-bytes"},
		"a large frame":         {[]byte{3, 0, 1, 0, 0xff, 0, 0}, wire.FrameError, "131072"},
		"a wrong end":           {[]byte{8, 0, 0, 0, 0, 0, 0, 0}, wire.FrameError, ""},
		"a body alone":          {wire.AppendBody(nil, 1, []byte("x"), 0), wire.UnexpectedFrame, ""},
		"a long body":           {wire.AppendBody(header(1), 1, []byte("xy"), 0), wire.UnexpectedFrame, "1 bytes"},
		"a method in a message": {append(header(1), publish...), wire.UnexpectedFrame, ""},
		"another channel":       {wire.AppendBody(nil, 2, []byte("x"), 0), wire.ChannelError, ""},
	} {
		conn := r.dial(0)
		require.NoError(t, conn.SendBytes(c.frames))
		require.Contains(t, conn.refused(c.code, nil).Text, c.text, name)
	}
	require.Empty(t, other.drain("q"))
}

func TestASilentClientLosesItsConnectionAndNoMessage(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	silent, other := r.dialWith(0, amqptest.Options{Heartbeat: 1}), r.dial(0)
	other.declare("q")
	other.publish("", "q", "1")
	silent.consume("q", 1)
	silent.expect("1")
	other.consume("q", 1)
	other.expect("1'")
}

// FuzzFrames sends any frames on an open channel. The rig fails for a panic, which is an error in the log.
func FuzzFrames(f *testing.F) {
	for _, m := range []wire.Method{
		&wire.QueueDeclare{Queue: "q", Arguments: fields("x-max-length", 1, "x-dead-letter-exchange", "amq.fanout")}, &wire.BasicConsume{Queue: "q"},
		&wire.QueueBind{Queue: "q", Exchange: "amq.headers", Arguments: fields("a", 1)}, &wire.BasicNack{Multiple: true}, &wire.TxSelect{},
		&wire.BasicPublish{RoutingKey: "q"},
	} {
		frames, err := wire.AppendMethod(nil, 1, m)
		require.NoError(f, err)
		f.Add(wire.AppendContent(frames, 1, headers("a", 1), []byte("body"), wire.DefaultFrameMax))
	}
	r := newRig(f, 1, nil)
	f.Fuzz(func(t *testing.T, frames []byte) {
		c, err := amqptest.Dial(r.nodes[0].AMQPAddr(), amqptest.Options{})
		require.NoError(t, err)
		defer c.Close()
		if c.SendBytes(frames) == nil && c.Conn.(interface{ CloseWrite() error }).CloseWrite() == nil {
			_, _ = c.Next(0) // until the server closes the connection
		}
		require.Zero(t, r.errors.Load())
	})
}

func TestAQueueIsLedByTheNodeOfItsClient(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "3"})
	testcluster.WaitPreferredLeaders(t, r.nodes[0].Addr(), 3)
	countLocal := func(node int, prefix string, arguments ...any) (local int) {
		c, s := r.dial(node), r.servers[node]
		for i := range 6 {
			c.declare(fmt.Sprint(prefix, i), arguments...)
			topic, _ := s.Broker().CatalogTopic(fmt.Sprint(prefix, i))
			if s.Leader(topic.Attributes[sending.AttributeShard]).Here {
				local++
			}
		}
		return local
	}
	require.Equal(t, 6, countLocal(1, "a"))
	require.Equal(t, 6, countLocal(2, "b", "x-queue-leader-locator", "client-local"))
	require.Less(t, countLocal(1, "c", "x-queue-leader-locator", "balanced"), 6)
}
