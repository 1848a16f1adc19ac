package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// wayIn is a producer and a consumer of one protocol. Each may be called again after an error, and ends with the test.
type wayIn struct {
	name, topic string
	send        func(body string) error
	receive     func(handle func(body string)) error // returns after some messages, or after an error
}

// waysIn returns all protocols, spread over the nodes. AMQP and STOMP have a queue each, and the others share the topic.
func (g group) waysIn() []wayIn {
	return []wayIn{g.classicWay(), g[0].grpcWay(), g[1].httpWay(), g[2].kafkaWay(), g[1].amqpWay(), g[2].stompWay()}
}

func (n *node) portOf(protocol string) (address string) {
	eventually(n.t, func() error {
		ready, err := localcluster.ReadReady(n.server.ReadyFile())
		address = ready.Addresses[protocol]
		return err
	})
	return address
}

func (g group) classicWay() wayIn {
	t := g[0].t
	c, err := client.New(g.addresses(), client.WithLogger(nil))
	require.NoError(t, err)
	t.Cleanup(func() { c.Shutdown(t.Context()) })
	producer, err := c.Producer()
	require.NoError(t, err)
	return wayIn{"classic", topic, func(body string) error {
		_, err := producer.Send(t.Context(), &client.Message{Topic: topic, Body: []byte(body)})
		return err
	}, func(handle func(string)) error {
		_, err := c.Consumer("classic", func(_ context.Context, d *client.Delivery) error { handle(string(d.Body)); return nil },
			client.Subscribe(topic, ""), client.FromFirst())
		if err == nil {
			<-t.Context().Done()
		}
		return err
	}}
}

func (n *node) grpcWay() wayIn {
	channel, err := grpc.NewClient("passthrough:///"+n.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(n.t, err)
	n.t.Cleanup(func() { channel.Close() })
	stub, ctx := v2.NewMessagingServiceClient(channel), metadata.AppendToOutgoingContext(n.t.Context(), "x-mq-client-id", "grpc", "x-mq-language", "JAVA")
	resource, group, number := &v2.Resource{Name: topic}, &v2.Resource{Name: "grpc"}, 0
	return wayIn{"gRPC", topic, func(body string) error {
		number++
		system := &v2.SystemProperties{MessageId: fmt.Sprintf("%032X", number), MessageType: v2.MessageType_NORMAL}
		answer, err := stub.SendMessage(ctx, &v2.SendMessageRequest{Messages: []*v2.Message{{Topic: resource, SystemProperties: system, Body: []byte(body)}}})
		return errors.Join(err, errorUnless(answer.GetStatus().GetCode() == v2.Code_OK, answer.GetStatus().String()))
	}, func(handle func(string)) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		stream, err := stub.ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
			Group: group, MessageQueue: &v2.MessageQueue{Topic: resource}, BatchSize: 32, FilterExpression: &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"},
			InvisibleDuration: durationpb.New(20 * time.Second), LongPollingTimeout: durationpb.New(5 * time.Second),
		})
		ack := &v2.AckMessageRequest{Group: group, Topic: resource}
		for err == nil {
			var answer *v2.ReceiveMessageResponse
			if answer, err = stream.Recv(); answer.GetMessage() != nil {
				m := answer.GetMessage()
				handle(string(m.GetBody()))
				ack.Entries = append(ack.Entries, &v2.AckMessageEntry{MessageId: m.GetSystemProperties().GetMessageId(), ReceiptHandle: m.GetSystemProperties().GetReceiptHandle()})
			}
		}
		if !errors.Is(err, io.EOF) {
			return err
		}
		if len(ack.Entries) == 0 {
			return nil
		}
		_, err = stub.AckMessage(ctx, ack)
		return err
	}}
}

func (n *node) httpWay() wayIn {
	api, ctx := newAPIClient(n.t, ""), n.t.Context()
	return wayIn{"HTTP", topic, func(body string) error {
		_, err := api.send(ctx, n, topic, "", body)
		return err
	}, func(handle func(string)) error {
		messages, err := api.receive(ctx, n, topic, "max=32&wait=1s&invisible=20s")
		if len(messages) == 0 {
			return err
		}
		for _, m := range messages {
			handle(m.Body)
		}
		return api.ack(ctx, n, topic, messages...)
	}}
}

func (n *node) kafkaWay() wayIn {
	connect := func(options ...kgo.Opt) (*kgo.Client, error) {
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.portOf("kafka")), kgo.MetadataMinAge(100*time.Millisecond))...)
		if err == nil {
			context.AfterFunc(n.t.Context(), c.Close)
		}
		return c, err
	}
	producer, err := connect(kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	require.NoError(n.t, err)
	consumer, err := connect()
	require.NoError(n.t, err)
	return wayIn{"Kafka", topic, func(body string) error {
		return producer.ProduceSync(n.t.Context(), &kgo.Record{Topic: topic, Value: []byte(body)}).FirstErr()
	}, func(handle func(string)) error {
		consumer.AddConsumeTopics(topic)
		fetches := consumer.PollFetches(n.t.Context())
		fetches.EachRecord(func(r *kgo.Record) { handle(string(r.Value)) })
		return fetches.Err()
	}}
}

// connection is a client's connection that is made on first use, and again after an error.
type connection[C net.Conn] struct {
	life context.Context
	open func() (C, error)
	conn *C
}

func (c *connection[C]) use(step func(C) error) error {
	if c.conn == nil {
		conn, err := c.open()
		if err != nil {
			return err
		}
		context.AfterFunc(c.life, func() { conn.Close() })
		c.conn = &conn
	}
	err := step(*c.conn)
	if err != nil {
		(*c.conn).Close()
		c.conn = nil
	}
	return err
}

func (n *node) amqpWay() wayIn {
	const queue = "by-amqp"
	address := n.portOf("amqp")
	n.mustCallAMQP(&wire.QueueDeclare{Queue: queue, Durable: true}, wire.IDQueueDeclareOK)
	connect := func(first wire.Method) *connection[*amqptest.Conn] {
		return &connection[*amqptest.Conn]{life: n.t.Context(), open: func() (*amqptest.Conn, error) {
			c, err := amqptest.Dial(address, amqptest.Options{})
			if err == nil {
				_ = c.Send(1, first) // the next step reports a broken connection
			}
			return c, err
		}}
	}
	producer, consumer := connect(&wire.ConfirmSelect{NoWait: true}), connect(&wire.BasicConsume{Queue: queue, NoWait: true})
	return wayIn{"AMQP", queue, func(body string) error {
		return producer.use(func(c *amqptest.Conn) error {
			if err := c.Publish(1, &wire.BasicPublish{RoutingKey: queue}, wire.Properties{}, []byte(body)); err != nil {
				return err
			}
			m, err := c.Next(1, wire.IDBasicAck, wire.IDBasicNack)
			if err != nil {
				return err
			}
			return errorUnless(m.Method.ID() == wire.IDBasicAck, "the message is refused")
		})
	}, func(handle func(string)) error {
		return consumer.use(func(c *amqptest.Conn) error {
			d, m, err := amqptest.Await[*wire.BasicDeliver](c, 1)
			if err != nil {
				return err
			}
			handle(string(m.Body))
			return c.Send(1, &wire.BasicAck{DeliveryTag: d.DeliveryTag})
		})
	}}
}

func (n *node) stompWay() wayIn {
	const queue = "by-stomp"
	address := n.portOf("stomp")
	connect := func(subscribes bool) *connection[*stomptest.Conn] {
		return &connection[*stomptest.Conn]{life: n.t.Context(), open: func() (*stomptest.Conn, error) {
			raw, err := net.Dial("tcp", address)
			if err != nil {
				return nil, err
			}
			c := stomptest.NewConn(raw)
			if _, err = c.Connect("host", "/"); err == nil && subscribes {
				err = c.Call(frame.Subscribe, "", "id", "1", "destination", "/queue/"+queue, "ack", "client-individual")
			}
			if err != nil {
				c.Close()
			}
			return c, err
		}}
	}
	producer, consumer := connect(false), connect(true)
	return wayIn{"STOMP", queue, func(body string) error {
		return producer.use(func(c *stomptest.Conn) error { return c.Call(frame.Send, body, "destination", "/queue/"+queue) })
	}, func(handle func(string)) error {
		return consumer.use(func(c *stomptest.Conn) error {
			f, err := c.Next(frame.Message)
			if err != nil {
				return err
			}
			handle(string(f.Body))
			receipt, _ := f.Get("ack")
			return c.Send(frame.Ack, "", "id", receipt)
		})
	}}
}
