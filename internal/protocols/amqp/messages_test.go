package amqp_test

import (
	"bytes"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// onOneAndThree runs subtests on one server and on a cluster. There, the two connections are to different nodes.
func onOneAndThree(t *testing.T, tests map[string]func(t *testing.T, a, b conn)) {
	t.Parallel()
	for name, size := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, size, nil)
			for name, test := range tests {
				t.Run(name, func(t *testing.T) {
					a, b := r.dialWith(0, amqptest.Options{Host: name}), r.dialWith(size-1, amqptest.Options{Host: name})
					a.t, b.t = t, t
					test(t, a, b)
				})
			}
		})
	}
}

func TestMessages(t *testing.T) {
	onOneAndThree(t, map[string]func(*testing.T, conn, conn){
		"content comes back exactly": contentComesBack, "confirms and returns": confirmsAndReturns, "prefetch": prefetch,
		"requeues keep the order": requeuesKeepTheOrder, "transactions": transactions, "priorities": priorities, "exchanges": exchanges,
		"dead letters": deadLetters, "expiry": expiry, "lengths": lengths, "delivery limit": deliveryLimit, "direct replies": directReplies,
	})
}

func contentComesBack(t *testing.T, a, b conn) {
	a.declare("q")
	a.exchange("x:\x01 é", "fanout")
	a.bind("q", "x:\x01 é", "")
	typed := headers("z", wire.Int8Value(-1), "DELAY", "3", "TAGS", "other", "\x01\x02", wire.BytesValue([]byte{0, 1, 2, 255}), "nan", wire.Float32Value(float32(math.NaN())),
		"trace", strings.Repeat("at line\n", 10_000), "table", wire.TableValue(fields("void", wire.VoidValue())), "METAQ_EXPIRATION", "0")
	for _, p := range []wire.Properties{{}, typed} {
		for _, body := range [][]byte{nil, bytes.Repeat([]byte{1, 2, 3}, 100_000)} {
			for _, key := range []string{"", "a\x02b", "a || b"} {
				require.NoError(t, a.Publish(1, &wire.BasicPublish{Exchange: "x:\x01 é", RoutingKey: key}, p, body))
				require.EqualValues(t, 1, a.status("q").MessageCount)
				ok, m := b.get("q", false)
				require.Equal(t, []string{"x:\x01 é", key}, []string{ok.Exchange, ok.RoutingKey})
				require.Equal(t, p.Bytes(), m.Properties.Bytes())
				require.Equal(t, body, m.Body)
			}
		}
	}
}

func confirmsAndReturns(t *testing.T, a, b conn) {
	const total = 3000
	a.declare("q")
	call[*wire.ConfirmSelectOK](a, &wire.ConfirmSelect{})
	require.NoError(t, a.Publish(1, &wire.BasicPublish{RoutingKey: "nowhere", Mandatory: true}, wire.Properties{}, []byte("lost")))
	m, err := a.Next(1, wire.IDBasicReturn, wire.IDBasicAck)
	require.NoError(t, err)
	require.Equal(t, &wire.BasicReturn{Code: wire.NoRoute, Text: "NO_ROUTE", RoutingKey: "nowhere"}, m.Method)
	a.publish("", "q", strings.Repeat("same ", total))
	for confirmed := uint64(0); confirmed <= total; {
		ack, _ := await[*wire.BasicAck](a)
		require.True(t, ack.DeliveryTag == confirmed+1 || ack.Multiple && ack.DeliveryTag > confirmed)
		confirmed = ack.DeliveryTag
	}
	require.EqualValues(t, total, b.status("q").MessageCount)
	require.EqualValues(t, total, call[*wire.QueuePurgeOK](b, &wire.QueuePurge{Queue: "q"}).MessageCount)
}

func prefetch(t *testing.T, a, b conn) {
	a.declare("q")
	a.publish("", "q", "1 2 3 4 5 6 7")
	a.status("q")
	tag := b.consume("q", 2)
	b.expect("1 2")
	require.Equal(t, &wire.QueueDeclareOK{Queue: "q", MessageCount: 5, ConsumerCount: 1}, a.status("q"))
	b.send(&wire.BasicAck{DeliveryTag: 2})
	b.expect("3")
	call[*wire.BasicQosOK](b, &wire.BasicQos{PrefetchCount: 1, Global: true})
	b.send(&wire.BasicAck{DeliveryTag: 3, Multiple: true})
	b.expect("4")
	call[*wire.BasicCancelOK](b, &wire.BasicCancel{ConsumerTag: tag})
	require.Empty(t, b.Skipped())
	require.Equal(t, "5 6 7", a.drain("q"))
	b.refused(wire.PreconditionFailed, &wire.BasicAck{DeliveryTag: 1})
	require.Equal(t, "4'", a.drain("q"), "a channel that ends returns its messages")
}

func requeuesKeepTheOrder(t *testing.T, a, b conn) {
	a.declare("q")
	a.publish("", "q", "1 2 3 4 5")
	a.status("q")
	b.consume("q", 3)
	b.expect("1 2 3")
	b.send(&wire.BasicNack{DeliveryTag: 2, Multiple: true, Requeue: true})
	b.expect("1' 2'")
	call[*wire.BasicRecoverOK](b, &wire.BasicRecover{Requeue: true})
	b.expect("1' 2' 3'")
	b.close()
	require.Equal(t, "1' 2' 3' 4 5", a.drain("q"))
}

func transactions(t *testing.T, a, b conn) {
	a.declare("q")
	a.refused(wire.PreconditionFailed, &wire.TxCommit{})
	call[*wire.TxSelectOK](a, &wire.TxSelect{})
	a.publish("", "q", "gone")
	call[*wire.TxRollbackOK](a, &wire.TxRollback{})
	a.publish("", "q", "1 2")
	require.Zero(t, a.status("q").MessageCount)
	call[*wire.TxCommitOK](a, &wire.TxCommit{})
	a.get("q", false)
	a.get("q", false)
	a.send(&wire.BasicAck{DeliveryTag: 1})
	call[*wire.TxRollbackOK](a, &wire.TxRollback{})
	a.send(&wire.BasicAck{DeliveryTag: 2})
	call[*wire.TxCommitOK](a, &wire.TxCommit{})
	a.send(&wire.BasicAck{DeliveryTag: 1})
	a.close()
	require.Equal(t, "1'", b.drain("q"))
}

func priorities(t *testing.T, a, _ conn) {
	a.declare("q", "x-max-priority", 2)
	a.bind("q", "amq.fanout", "")
	for i, body := range []string{"a0", "b2", "c1", "d9", "e0", "f1"} {
		a.publishWith([]string{"", "amq.fanout"}[i%2], "q", body, property(wire.Priority, wire.Uint8Value(body[1]-'0')))
	}
	require.Equal(t, "b2 d9 c1 f1 a0 e0", a.drain("q"))
}

func exchanges(t *testing.T, a, b conn) {
	a.exchange("in", "topic", "alternate-exchange", "rest")
	a.exchange("rest", "fanout")
	for _, q := range []string{"orders", "empty", "rest", "matched"} {
		a.declare(q)
	}
	a.bind("orders", "in", "order.*")
	a.bind("orders", "in", "*.new")
	a.bind("empty", "in", "")
	a.bind("rest", "rest", "ignored")
	a.bind("matched", "amq.headers", "", "x-match", "all", "size", 7, "gift", wire.VoidValue())
	call[*wire.ExchangeBindOK](a, &wire.ExchangeBind{Source: "in", Destination: "amq.headers", RoutingKey: "order.#"})
	b.publish("in", "order.new", "1")
	b.publishWith("in", "order.a.b", "2", headers("size", wire.Int64Value(7), "gift", wire.VoidValue()))
	b.publish("in", "", "3")
	b.publish("in", "other", "4")
	further, err := wire.NewArray(wire.StringValue("orders"), wire.StringValue("rest"))
	require.NoError(t, err)
	b.publishWith("", "rest", "5", headers("BCC", wire.ArrayValue(further)))
	further, err = wire.NewArray(wire.StringValue("order.old"))
	require.NoError(t, err)
	b.publishWith("in", "", "cc", headers("CC", wire.ArrayValue(further)))
	for q, want := range map[string]string{"orders": "1 5 cc", "matched": "2", "empty": "3 cc", "rest": "4 5"} {
		require.Equal(t, want, b.drain(q), q)
	}
	call[*wire.QueueUnbindOK](a, &wire.QueueUnbind{Queue: "empty", Exchange: "in"})
	b.publish("in", "", "6")
	require.Equal(t, "6", b.drain("rest"))
	a.refused(wire.PreconditionFailed, &wire.ExchangeDelete{Exchange: "in", IfUnused: true})
	call[*wire.ExchangeDeleteOK](a, &wire.ExchangeDelete{Exchange: "in"})
	b.publish("in", "", "7")
	b.refused(wire.NotFound, nil)
}

// deathsOf returns the queue, reason and count of each entry of x-death.
func deathsOf(m amqptest.Message) (list []string) {
	deaths, _ := m.Properties.Headers().Get("x-death").Array()
	for entry := range deaths.All() {
		death, _ := entry.Table()
		queue, _ := death.Get("queue").Text()
		reason, _ := death.Get("reason").Text()
		list = append(list, queue+" "+reason+" "+death.Get("count").String())
	}
	return list
}

func deadLetters(t *testing.T, a, b conn) {
	a.exchange("retry", "direct")
	a.declare("work", "x-dead-letter-exchange", "retry")
	a.declare("wait", "x-message-ttl", 5, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "work")
	a.bind("wait", "retry", "work")
	a.publishWith("", "work", "job", headers("kept", 1))
	b.consume("work", 1)
	d, m := b.expect("job")
	for range 2 {
		b.send(&wire.BasicReject{DeliveryTag: d.DeliveryTag})
		d, m = b.expect("job")
	}
	require.Equal(t, []string{"wait expired 2", "work rejected 2"}, deathsOf(m))
	first, _ := m.Properties.Headers().Get("x-first-death-reason").Text()
	require.Equal(t, "rejected", first)
	require.Equal(t, wire.Int32Value(1), m.Properties.Headers().Get("kept"))
}

func expiry(t *testing.T, a, b conn) {
	a.declare("dead")
	a.declare("q", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	a.publishWith("", "q", "short", property(wire.Expiration, wire.StringValue("1")))
	a.publishWith("", "q", "long", property(wire.Expiration, wire.StringValue("1000000")))
	b.consume("dead", 0)
	_, m := b.expect("short")
	require.False(t, m.Properties.Has(wire.Expiration))
	require.Equal(t, "long", a.drain("q"))

	a.declare("cycle", "x-message-ttl", 0, "x-dead-letter-exchange", "")
	a.publish("", "cycle", "1")
	require.Zero(t, a.status("cycle").MessageCount)
	a.publishWith("", "q", "wrong", property(wire.Expiration, wire.StringValue("soon")))
	a.refused(wire.PreconditionFailed, nil)
}

func lengths(t *testing.T, a, b conn) {
	a.declare("dead")
	a.declare("newest", "x-max-length", 2, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	a.publish("", "newest", "1 2 3 4 5")
	require.Equal(t, "4 5", a.drain("newest"))
	require.Equal(t, "1 2 3", b.drain("dead"))
	a.publish("", "newest", "6")
	returned, _ := a.get("newest", false)
	a.publish("", "newest", "7 8")
	a.send(&wire.BasicReject{DeliveryTag: returned.DeliveryTag, Requeue: true})
	require.Equal(t, "7 8", a.drain("newest"))

	a.declare("oldest", "x-max-length", 2, "x-overflow", "reject-publish")
	call[*wire.ConfirmSelectOK](a, &wire.ConfirmSelect{})
	a.publish("", "oldest", "1 2 3")
	nack, _ := await[*wire.BasicNack](a)
	require.EqualValues(t, 3, nack.DeliveryTag)
	require.Equal(t, "1 2", b.drain("oldest"))
}

func deliveryLimit(t *testing.T, a, b conn) {
	a.declare("dead")
	a.declare("q", "x-queue-type", "quorum", "x-delivery-limit", 1, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	a.publish("", "q", "poison")
	a.consume("dead", 0)
	b.consume("q", 0)
	for _, body := range []string{"poison", "poison'"} {
		d, _ := b.expect(body)
		b.send(&wire.BasicReject{DeliveryTag: d.DeliveryTag, Requeue: true})
	}
	_, m := a.expect("poison")
	require.Equal(t, []string{"q delivery_limit 1"}, deathsOf(m))
}

func directReplies(t *testing.T, a, b conn) {
	const name = "amq.rabbitmq.reply-to"
	request := property(wire.ReplyTo, wire.StringValue(name))
	b.declare("rpc")
	b.consume("rpc", 0)
	a.publishWith("", "rpc", "early", request)
	a.refused(wire.PreconditionFailed, nil)
	a.refused(wire.PreconditionFailed, &wire.BasicConsume{Queue: name})
	tag := call[*wire.BasicConsumeOK](a, &wire.BasicConsume{Queue: name, NoAck: true}).ConsumerTag
	a.publishWith("", "rpc", "question", request)
	_, m := b.expect("question")
	address := m.Properties.Text(wire.ReplyTo)
	require.EqualValues(t, 1, b.status(address).ConsumerCount)
	b.publish("", address, "answer")
	a.expect("answer")
	call[*wire.BasicCancelOK](a, &wire.BasicCancel{ConsumerTag: tag})
	require.False(t, b.exists(address))
}

func TestOtherProtocolsShareTheMessagesOfAQueue(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("shop.orders")
	rocket, err := client.New(r.nodes[0].Addr())
	require.NoError(t, err)
	defer rocket.Close()
	large := bytes.Repeat([]byte("compressed "), 10_000)
	producer, err := rocket.Producer()
	require.NoError(t, err)
	_, err = producer.Send(t.Context(), &client.Message{Topic: "shop|orders", Tag: "paid", Body: large, Properties: map[string]string{"region": "north"}})
	require.NoError(t, err)
	ok, m := c.get("shop.orders", true)
	require.Equal(t, "paid", ok.RoutingKey)
	require.Equal(t, large, m.Body)
	require.Equal(t, fields("region", "north").Bytes(), m.Properties.Headers().Bytes())

	c.publishWith("", "shop.orders", "by-amqp", headers("region", "south", "items", 3))
	c.status("shop.orders")
	var got struct{ Items []messaging.Delivery }
	require.NoError(t, r.api(http.MethodPost, "/topics/shop.orders/receive?group=audit&max=2", nil, &got))
	require.Len(t, got.Items, 2)
	require.Subset(t, got.Items[1].Properties, map[string]string{"region": "south", "items": "3"})
}

func TestCeleryChangesThePrefetchOfRunningConsumers(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dialWith(0, amqptest.Options{Product: "py-amqp"})
	c.declare("q")
	c.publish("", "q", "1 2")
	c.consume("q", 1)
	c.expect("1")
	call[*wire.BasicQosOK](c, &wire.BasicQos{PrefetchCount: 2})
	c.expect("2")
}

func BenchmarkPublishAndConsume(b *testing.B) {
	r := newRig(b, 1, map[string]string{"segment-bytes": "256MiB"})
	publisher, consumer := r.dial(0), r.dial(0)
	publisher.declare("q")
	consumer.consume("q", 500)
	frames, err := (&wire.BasicPublish{RoutingKey: "q"}).Append(nil, 1)
	require.NoError(b, err)
	const batch = 100
	frames = bytes.Repeat(wire.AppendContent(frames, 1, wire.Properties{}, make([]byte, 1024), wire.DefaultFrameMax), batch)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if i%batch == 0 {
			require.NoError(b, publisher.SendBytes(frames))
		}
		d, _ := await[*wire.BasicDeliver](consumer)
		if i%batch == 0 {
			consumer.send(&wire.BasicAck{DeliveryTag: d.DeliveryTag, Multiple: true})
		}
	}
}
