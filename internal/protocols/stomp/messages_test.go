package stomp_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

func TestDestinations(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(t)
	for _, row := range []struct{ subscribe, missed, send, shown string }{
		{"/queue/a%2Fb", "/queue/other", "/queue/a%2Fb", "/queue/a%2Fb"},
		{"plain", "/amq/queue/missing", "/amq/queue/plain", "/queue/plain"},
		{"/amq/queue/other", "", "", "/queue/other"},
		{"/topic/prices.*", "/topic/prices.eu.gold", "/topic/prices.eu", "/topic/prices.eu"},
		{"/exchange/amq.direct/red", "/exchange/amq.direct/blue", "/exchange/amq.direct/red", "/exchange/amq.direct/red"},
		{"/exchange/amq.fanout", "/exchange/amq.direct", "/exchange/amq.fanout", "/exchange/amq.fanout"},
	} {
		c.subscribe(row.subscribe)
		want := "missed" // of the first row
		if row.send != "" {
			want = "wanted"
			c.send(row.missed, "missed")
			c.send(row.send, want)
		}
		got := c.expect(want)[0]
		require.Equal(t, []string{row.subscribe, row.shown, ""}, []string{got["subscription"], got["destination"], got["ack"]})
	}
	require.Equal(t, -1, r.ready(t, "missing"))

	elsewhere := r.dial(t, "host", "shop")
	elsewhere.send("/queue/plain", "own")
	elsewhere.subscribe("/queue/plain")
	elsewhere.expect("own")
}

func TestTheQueueOfASubscriptionEndsWithItUnlessItIsDurable(t *testing.T) {
	r := newRig(t, 1, nil)
	topics := func() (n int) {
		list, _, _ := r.servers[0].Broker().Registry.Topics()
		for _, topic := range list {
			if strings.HasPrefix(topic.Name, "stomp-subscription-") {
				n++
			}
		}
		return n
	}
	awaitTopics := func(n int) {
		testcluster.Until(t, func() error {
			if topics() != n {
				return errors.New("a queue is left")
			}
			return nil
		})
	}
	c := r.dial(t)
	c.subscribe("/topic/news")
	c.subscribe("/exchange/amq.topic/news")
	require.Equal(t, 2, topics())
	c.call(frame.Unsubscribe, "id", "/topic/news")
	awaitTopics(1)
	c.Close()
	awaitTopics(0)

	durable := []string{"id", "1", "durable", "true", "auto-delete", "false"}
	c = r.dial(t)
	c.subscribe("/topic/news", durable...)
	c.subscribe("/topic/news", "durable", "true", "auto-delete", "false", "x-queue-name", "named")
	c.call(frame.Disconnect)
	c.requireClosed()
	c = r.dial(t)
	c.send("/topic/news", "a b")
	require.Equal(t, 2, r.ready(t, "named"))
	require.Equal(t, 2, r.ready(t, "stomp-subscription-7whgzwrHHBdP6lXLi09vXA"), "RabbitMQ 4.2 gives it this name")
	c.subscribe("/topic/news", durable...)
	c.expect("a b")
	c.call(frame.Unsubscribe, durable...)
	require.Zero(t, topics())
}

func TestAcknowledgements(t *testing.T) {
	r := newRig(t, 1, nil)
	for _, row := range []struct{ version, header, mode, left string }{
		{"1.2", "id", "client", "c'"},
		{"1.2", "id", "client-individual", "a' c'"},
		{"1.1", "message-id", "client-individual", "a' c'"},
		{"1.0", "message-id", "client", "c'"},
	} {
		c, queue := r.dial(t, "accept-version", row.version), "/queue/"+row.mode+row.version
		c.send(queue+"-other", "other")
		c.subscribe(queue+"-other", "ack", row.mode)
		c.expect("other")
		c.send(queue, "a b c")
		c.subscribe(queue, "ack", row.mode)
		b := c.expect("a b c")[1]
		require.Equal(t, row.version == "1.2", b["ack"] == b["message-id"])
		c.call(frame.Unsubscribe, "id", queue)
		c.call(frame.Ack, row.header, b["message-id"])
		c.Close()

		c = r.dial(t)
		c.subscribe(queue)
		c.expect(row.left)
		c.subscribe(queue + "-other")
		c.expect("other'")
		c.call(frame.Disconnect)
		require.Zero(t, r.ready(t, strings.TrimPrefix(queue, "/queue/")))
	}
}

func TestPrefetchNacksAndDeadLetters(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(t)
	c.subscribe("/queue/dead")
	c.subscribe("/queue/work", "ack", "client-individual", "prefetch-count", "1", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	c.send("/queue/work", "a b c")
	a := c.expect("a")[0]
	require.Equal(t, 2, r.ready(t, "work"))
	c.call(frame.Nack, "id", a["ack"])
	c.call(frame.Ack, "id", c.expect("a'")[0]["ack"])
	c.call(frame.Unsubscribe, "id", "/queue/dead")
	c.call(frame.Nack, "id", c.expect("b")[0]["ack"], "requeue", "false")
	c.expect("c")
	c.subscribe("/queue/dead")
	require.Equal(t, "rejected", c.expect("b")[0]["x-first-death-reason"])
	c.refused(c.Call(frame.Ack, "", "id", a["ack"]), "precondition_failed", "unknown message")
	c.requireClosed()
	require.Equal(t, 1, r.ready(t, "work"))
}

func TestAConsumerThatHangsLosesItsMessagesToOneOfLowerPriority(t *testing.T) {
	r := newRig(t, 1, nil)
	hanging, other := r.dial(t), r.dial(t)
	other.subscribe("/queue/work")
	hanging.subscribe("/queue/work", "ack", "client", "x-priority", "1", "x-consumer-timeout", "100")
	other.send("/queue/work", "a")
	hanging.refused(hanging.nextError(), "precondition_failed", "within 100ms")
	other.expect("a'")
}

func TestTransactions(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(t)
	c.send("/queue/in", "a b")
	c.send("/queue/out", "first")
	c.subscribe("/queue/in", "ack", "client", "prefetch-count", "1")
	a := c.expect("a")[0]["ack"]
	for _, id := range []string{"aborted", "committed", "open"} {
		c.call(frame.Begin, "transaction", id)
		c.send("/queue/out", id, "transaction", id)
		c.call(frame.Ack, "id", a, "transaction", id)
	}
	c.call(frame.Abort, "transaction", "aborted")
	require.Equal(t, []int{1, 1}, []int{r.ready(t, "in"), r.ready(t, "out")})
	c.call(frame.Commit, "transaction", "committed")
	b := c.expect("b")[0]["ack"]

	c.call(frame.Begin, "transaction", "failed")
	c.call(frame.Ack, "id", b, "transaction", "failed")
	c.send("/queue/out", "failed", "transaction", "failed")
	c.send("/exchange/missing", "failed", "transaction", "failed")
	c.refused(c.Call(frame.Commit, "", "transaction", "failed"), "not_found", "no exchange 'missing'")
	c.requireClosed()

	require.Equal(t, []int{1, 2}, []int{r.ready(t, "in"), r.ready(t, "out")})
	c = r.dial(t)
	c.subscribe("/queue/out")
	c.expect("first committed")
}

func TestReceiptsComeInOrderAndCoverEarlierFrames(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(t)
	var frames strings.Builder
	for i := range 500 {
		frames.WriteString("SEND\ndestination:/queue/q\nreceipt:" + strconv.Itoa(i) + "\n\nx\x00\nSEND\ndestination:/queue/q\n\ny\x00")
	}
	c.write(frames.String() + "DISCONNECT\nreceipt:500\n\n\x00")
	for i := range 501 {
		f, err := c.Next(frame.Receipt)
		require.NoError(t, err)
		require.Equal(t, strconv.Itoa(i), headersOf(f)["receipt-id"])
	}
	require.Equal(t, 1000, r.ready(t, "q"))
}

func TestMessagesPassBetweenSTOMPAndAMQP(t *testing.T) {
	r := newRig(t, 1, nil)
	c, a := r.dial(t), r.amqp(t)
	want := map[string]string{
		"content-type": "text/plain", "content-encoding": "utf-8", "correlation-id": "7", "expiration": "600000", "amqp-message-id": "m-1", "type": "order",
		"user-id": "guest", "app-id": "shop", "persistent": "true", "priority": "3", "timestamp": "1700000000", "own:name": "two\nlines",
	}
	headers := []string{"reply-to", "/temp-queue/answers"}
	for name, value := range want {
		headers = append(headers, name, value)
	}
	c.send("/queue/requests", "a\x00b", headers...)

	_, err := amqptest.Call[*wire.BasicConsumeOK](a, 1, &wire.BasicConsume{Queue: "requests", NoAck: true})
	require.NoError(t, err)
	_, request, err := amqptest.Await[*wire.BasicDeliver](a, 1)
	require.NoError(t, err)
	p := request.Properties
	own, err := wire.NewTable(wire.Field{Name: "own:name", Value: wire.StringValue("two\nlines")})
	require.NoError(t, err)
	require.Equal(t, []any{"a\x00b", "m-1", "7", uint8(2), uint8(3), own.Bytes()},
		[]any{string(request.Body), p.Text(wire.MessageID), p.Text(wire.CorrelationID), p.DeliveryMode(), p.Priority(), p.Headers().Bytes()})

	for name, value := range map[string]wire.Value{
		"count": wire.Int16Value(-5), "nested": wire.TableValue(own), "subscription": wire.StringValue("forged"), "type": wire.StringValue("second"),
	} {
		p, err = p.WithHeader(name, value)
		require.NoError(t, err)
	}
	queue := p.Text(wire.ReplyTo)
	require.NoError(t, a.Publish(1, &wire.BasicPublish{RoutingKey: queue}, p, []byte("reply")))
	got := c.expect("reply")[0]
	maps.Copy(want, map[string]string{
		"count": "-5", "subscription": "/temp-queue/answers", "destination": "/queue/" + queue, "reply-to": "/reply-queue/" + queue,
		"redelivered": "false", "content-length": "5", "message-id": got["message-id"],
	})
	require.Equal(t, want, got)
	r.dial(t).send(got["reply-to"], "again")
	c.expect("again")

	forged, err := wire.Properties{}.WithHeader("user-id", wire.StringValue("root"))
	require.NoError(t, err)
	require.NoError(t, a.Publish(1, &wire.BasicPublish{RoutingKey: queue}, forged, []byte("forged")))
	require.NotContains(t, c.expect("forged")[0], "user-id")
}

func TestAQueueThatIsFullOrDeleted(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(t)
	c.send("/queue/short", "a", "x-max-length", "1", "x-overflow", "reject-publish")
	require.Equal(t, "2", c.refused(c.Call(frame.Send, "b", "destination", "/queue/short"), "precondition_failed", "maximum length")["receipt-id"])

	c = r.dial(t)
	c.subscribe("/queue/short")
	c.expect("a")
	_, err := amqptest.Call[*wire.QueueDeleteOK](r.amqp(t), 1, &wire.QueueDelete{Queue: "short"})
	require.NoError(t, err)
	require.Equal(t, "/queue/short", c.refused(c.nextError(), "Server cancelled subscription", "short")["subscription"])
	c.send("/queue/short", "c d")
	c.subscribe("/queue/short")
	c.expect("c d")
}

func TestASendWaitsWhileTheDiskIsFull(t *testing.T) {
	r := newRig(t, 1, map[string]string{"disk-max-use": "80", "disk-stop-use": "90"})
	producer, consumer := r.dial(t), r.dial(t)
	consumer.subscribe("/queue/q")
	r.disk.Full.Store(true)
	testcluster.Until(t, func() error {
		if !r.servers[0].Broker().Refusing() {
			return errors.New("the server has not seen the full disk")
		}
		return nil
	})
	producer.write("SEND\ndestination:q\n\na\x00SEND\ndestination:q\nreceipt:b\n\nb\x00")
	probes := make([]byte, 2)
	_, err := io.ReadFull(producer, probes)
	require.NoError(t, err)
	require.Equal(t, "\n\n", string(probes))
	r.disk.Full.Store(false)
	_, err = producer.Next(frame.Receipt)
	require.NoError(t, err)
	consumer.expect("a b")
}

func TestThreeNodesThroughFollowers(t *testing.T) {
	r := newRig(t, 3, nil)
	var followers []conn
	var leader int
	for i, s := range r.servers {
		if s.Broker().Leader().Here {
			leader = i
		} else {
			followers = append(followers, r.open(t, i).connect())
		}
	}
	producer, consumer := followers[0], followers[1]
	consumer.subscribe("/topic/news", "ack", "client")
	producer.send("/topic/news", "a b", "reply-to", "/temp-queue/thanks")
	b := consumer.expect("a b")[1]
	consumer.call(frame.Ack, "id", b["ack"])
	consumer.send(b["reply-to"], "thanks")
	producer.expect("thanks")

	leaving := r.open(t, leader).connect()
	leaving.subscribe("/queue/work", "ack", "client")
	producer.send("/queue/work", "c")
	leaving.expect("c")
	r.nodes[leader].Stop()
	leaving.refused(leaving.nextError(), "connection_forced", "stopping")
	consumer.subscribe("/queue/work")
	consumer.expect("c'")
	producer.send("/topic/news", "d")
	consumer.expect("d")
}

func TestADelayedExchange(t *testing.T) {
	r := newRig(t, 1, map[string]string{"max-delay": "1h"})
	arguments, err := wire.NewTable(wire.Field{Name: "x-delayed-type", Value: wire.StringValue("direct")})
	require.NoError(t, err)
	_, err = amqptest.Call[*wire.ExchangeDeclareOK](r.amqp(t), 1, &wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Arguments: arguments})
	require.NoError(t, err)
	const to = "/exchange/later/k"
	producer, consumer := r.dial(t), r.dial(t)
	consumer.subscribe(to)
	producer.send(to, "far", "x-delay", "3600000")
	producer.send(to, "now")
	consumer.expect("now")

	began := time.Now().Truncate(time.Millisecond)
	producer.send(to, "due", "x-delay", "50")
	got := consumer.expect("due")[0]
	require.GreaterOrEqual(t, time.Since(began), 50*time.Millisecond)
	require.Equal(t, []string{to, "-50"}, []string{got["destination"], got["x-delay"]})

	producer.call(frame.Begin, "transaction", "t")
	producer.send(to, "committed", "x-delay", "1", "transaction", "t")
	producer.call(frame.Commit, "transaction", "t")
	consumer.expect("committed")
	require.ErrorContains(t, producer.Call(frame.Send, "x", "destination", to, "x-delay", "3600001"), "max-delay")
}

func TestASubscriberIsAConsumerOfItsQueueAndAMemberOfItsGroup(t *testing.T) {
	r := newRig(t, 1, nil)
	api := &apiclient.Client{Address: r.nodes[0].Addr()}
	awaitMembers := func(n int) {
		testcluster.Until(t, func() error {
			var g manage.Group
			require.NoError(t, api.Do(t.Context(), "GET", "/groups/work", nil, &g))
			if g.Members != n {
				return fmt.Errorf("the group has %d members", g.Members)
			}
			return nil
		})
	}
	c := r.dial(t)
	c.send("/queue/work", "a b c")
	c.subscribe("/queue/work", "ack", "client-individual", "prefetch-count", "1")
	c.expect("a")
	var q queues.Description
	require.NoError(t, api.Do(t.Context(), "GET", "/queues/work", nil, &q))
	require.Equal(t, []int64{2, 1}, []int64{q.Ready, q.Unacknowledged})
	require.Len(t, q.Clients, 1)
	require.Equal(t, admission.STOMP, q.Clients[0].Protocol)
	awaitMembers(1)
	c.call(frame.Unsubscribe, "id", "/queue/work")
	awaitMembers(0)
}
