package connections

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // what the protocol asks for
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
	"github.com/metaqio/metaq/internal/testing/toy"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// A row is how a protocol does what the columns ask for.
type row struct {
	protocol, listener string
	// greeting begins a connection, and shows no credentials. oversized begins a first frame that is larger than any limit.
	greeting, oversized []byte
	connect             func(t *testing.T, dial dialer, secret string) client
}

// A client signs in with its first request. It belongs to one goroutine at a time.
type client interface {
	send(body []byte) error
	// receive asks for many messages, and waits as long as it may. The request has so many further bytes that mean nothing.
	receive(padding int) error
	// amplify prepares small requests that would be much work if the server did all that they say. The result makes them, and checks the answers.
	amplify() func() error
}

const (
	longWait   = 5 * time.Minute
	http2Hello = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"
)

var rows = map[string]row{
	admission.Classic: {
		admission.Classic, "broker", (&protocol.Command{Code: protocol.ReqHeartBeat}).Append(nil), []byte("\x10\x00\x00\x00\x00\x00\x00\x00"),
		func(t *testing.T, dial dialer, secret string) client {
			return &classicClient{t: t, dial: dial, secret: secret}
		},
	},
	admission.GRPC: {admission.GRPC, "broker", []byte(http2Hello), []byte(http2Hello + "\xff\xff\xff\x01\x04\x00\x00\x00\x01"), connectGRPC},
	admission.Kafka: {
		admission.Kafka, "kafka", kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1), []byte("\x05\x00\x00\x00\x00\x00"),
		func(_ *testing.T, dial dialer, secret string) client { return &kafkaClient{dial: dial, secret: secret} },
	},
	admission.AMQP: {
		admission.AMQP, "amqp", []byte(wire.ProtocolHeader), []byte(wire.ProtocolHeader + "\x01\x00\x00\x10\x00\x00\x00"),
		func(_ *testing.T, dial dialer, secret string) client { return &amqpClient{dial: dial, secret: secret} },
	},
	admission.STOMP: {
		admission.STOMP, "stomp", []byte("\n"), []byte("CONNECT\nlogin:"),
		func(_ *testing.T, dial dialer, secret string) client { return &stompClient{dial: dial, secret: secret} },
	},
	admission.HTTP: {admission.HTTP, "broker", []byte("GET /healthz HTTP/1.1\r\n"), []byte("GET /healthz HTTP/1.1\r\nX: "), connectHTTP},
	toy.Protocol.Name: {
		toy.Protocol.Name, "toy", toy.Encode(toy.Request{Op: "Credit"}), []byte("\x01\x00\x00\x00"),
		func(_ *testing.T, dial dialer, secret string) client { return &toyClient{dial: dial, secret: secret} },
	},
}

// bomb compresses so many zeros.
func bomb[W io.WriteCloser](newWriter func(io.Writer) W, size int) []byte {
	var packed bytes.Buffer
	w := newWriter(&packed)
	w.Write(make([]byte, size))
	w.Close()
	return packed.Bytes()
}

// repeated returns a function that calls f until it fails, at most so often.
func repeated(times int, f func() error) func() error {
	return func() (err error) {
		for i := 0; i < times && err == nil; i++ {
			err = f()
		}
		return err
	}
}

// The classic protocol, HTTP and the toy store a compressed body as it is. Unpacking each of these would take a gigabyte in all.
const bombs, bombBytes = 64, 16 << 20

type classicClient struct {
	t      *testing.T
	dial   dialer
	secret string
	conn   *remoting.Client
}

func (c *classicClient) call(code int32, h interface{ Encode(*protocol.Ext) }, body []byte) (err error) {
	if c.conn == nil {
		dial := func(context.Context, string, string) (net.Conn, error) { return c.dial() }
		if c.conn, err = remoting.Dial(c.t.Context(), "server", remoting.ClientOptions{Timeout: patience, Dial: dial}); err != nil {
			return err
		}
		c.t.Cleanup(func() { c.conn.Close() })
	}
	request := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	h.Encode(&request.Ext)
	(&protocol.Credentials{AccessKey: user, SecretKey: c.secret}).Sign(request)
	answer, err := c.conn.Call(c.t.Context(), request)
	if err == nil && answer.Code != protocol.RespSuccess {
		err = fmt.Errorf("%s: %s", protocol.RespName(answer.Code), answer.Remark)
	}
	return err
}

func (c *classicClient) sendWithFlag(body []byte, sysFlag int32) error {
	return c.call(protocol.ReqSendMessage, &protocol.SendMessageRequest{ProducerGroup: []byte("p"), Topic: []byte(topic), SysFlag: sysFlag}, body)
}

func (c *classicClient) send(body []byte) error { return c.sendWithFlag(body, 0) }

func (c *classicClient) receive(padding int) error {
	const suspend, hasSubscription = 2, 4
	return c.call(protocol.ReqPullMessage, &protocol.PullMessageRequest{
		ConsumerGroup: []byte(group), Topic: []byte(topic), MaxMsgNums: 32, SysFlag: suspend | hasSubscription,
		SuspendTimeoutMillis: longWait.Milliseconds(), Subscription: []byte("*"), ExpressionType: []byte("TAG"),
	}, make([]byte, padding))
}

func (c *classicClient) amplify() func() error {
	body := bomb(zlib.NewWriter, bombBytes)
	return repeated(bombs, func() error { return c.sendWithFlag(body, message.FlagCompressed|message.FlagCompressionZLIB) })
}

type grpcClient struct {
	v2.MessagingServiceClient
	ctx context.Context
}

func connectGRPC(t *testing.T, dial dialer, secret string) client {
	conn, err := grpc.NewClient("passthrough:///server", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return dial() }))
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	const date = "20260101T000000Z"
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(date))
	return grpcClient{v2.NewMessagingServiceClient(conn), metadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "client", "x-mq-date-time", date,
		"authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", user, mac.Sum(nil)))}
}

func grpcMessage(body []byte, encoding v2.Encoding) *v2.Message {
	system := &v2.SystemProperties{MessageId: "id", MessageType: v2.MessageType_NORMAL, BodyEncoding: encoding}
	return &v2.Message{Topic: &v2.Resource{Name: topic}, SystemProperties: system, Body: body}
}

func (c grpcClient) send(body []byte) error {
	answer, err := c.SendMessage(c.ctx, &v2.SendMessageRequest{Messages: []*v2.Message{grpcMessage(body, v2.Encoding_IDENTITY)}})
	if err == nil && answer.GetStatus().GetCode() != v2.Code_OK {
		err = errors.New(answer.GetStatus().String())
	}
	return err
}

func (c grpcClient) receive(padding int) error {
	request := &v2.ReceiveMessageRequest{
		Group: &v2.Resource{Name: group}, MessageQueue: &v2.MessageQueue{Topic: &v2.Resource{Name: topic}}, BatchSize: 32,
		InvisibleDuration: durationpb.New(time.Minute), LongPollingTimeout: durationpb.New(longWait),
	}
	const unknownField = 1000
	request.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, unknownField, protowire.BytesType), make([]byte, padding)))
	stream, err := c.ReceiveMessage(c.ctx, request)
	for err == nil {
		_, err = stream.Recv()
	}
	return err
}

func (c grpcClient) amplify() func() error {
	request := &v2.SendMessageRequest{Messages: slices.Repeat([]*v2.Message{grpcMessage(bomb(gzip.NewWriter, 5<<20), v2.Encoding_GZIP)}, 256)}
	return func() error {
		answer, err := c.SendMessage(c.ctx, request)
		if err == nil && answer.GetStatus().GetCode() != v2.Code_MESSAGE_BODY_TOO_LARGE {
			err = errors.New(answer.GetStatus().String())
		}
		return err
	}
}

type kafkaClient struct {
	dial   dialer
	secret string
	conn   *kafkatest.Conn
}

func (c *kafkaClient) call(request kmsg.Request) (kmsg.Response, error) {
	if c.conn == nil {
		raw, err := c.dial()
		if err == nil {
			c.conn, err = kafkatest.Open(raw)
		}
		if err == nil {
			err = c.conn.SignIn(user, c.secret)
		}
		if err != nil {
			return nil, err
		}
	}
	return kafkatest.Do[kmsg.Response](c.conn, request)
}

func (c *kafkaClient) produce(b kafkatest.Batch) error {
	answer, err := c.call(kafkatest.Produce(topic, 0, b.Bytes()))
	if err != nil {
		return err
	}
	if p := answer.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
		return fmt.Errorf("code %d: %s", p.ErrorCode, kafkatest.Text(p.ErrorMessage))
	}
	return nil
}

func (c *kafkaClient) send(body []byte) error { return c.produce(kafkatest.Values(string(body))) }

func (c *kafkaClient) receive(padding int) error {
	fetch := kafkatest.Fetch(topic, 0, 0)
	fetch.MaxWaitMillis, fetch.Topics[0].Partitions[0].PartitionMaxBytes = int32(longWait.Milliseconds()), 64<<20
	const unknownTag = 1000
	fetch.UnknownTags.Set(unknownTag, make([]byte, padding))
	_, err := c.call(fetch)
	return err
}

// amplify has tiny zstd frames that name a window of 128 MiB, and a search by time that names its partition thousands of times.
func (c *kafkaClient) amplify() func() error {
	const zstd = 4
	tiny := kafkatest.Values("x")
	tiny.Attributes, tiny.Pack = zstd, func(plain []byte) []byte {
		head := len(plain)<<3 | 1 // the last block, not compressed
		return append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3, byte(head), byte(head >> 8), 0}, plain...)
	}
	search := kmsg.NewPtrListOffsetsRequest()
	search.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: slices.Repeat([]kmsg.ListOffsetsRequestTopicPartition{{Timestamp: 1}}, 5000)}}
	return func() error {
		if err := repeated(24, func() error { return c.produce(tiny) })(); err != nil {
			return err
		}
		answer, err := c.call(search)
		if err == nil && answer.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode != int16(code.InvalidRequest) {
			err = errors.New("a repeated partition is searched")
		}
		return err
	}
}

type amqpClient struct {
	dial   dialer
	secret string
	conn   *amqptest.Conn
}

func (c *amqpClient) open() error {
	if c.conn != nil {
		return nil
	}
	raw, err := c.dial()
	if err != nil {
		return err
	}
	c.conn = amqptest.NewConn(raw)
	if err = c.conn.Open(amqptest.Options{User: user, Secret: c.secret}); err == nil {
		_, err = amqptest.Call[*wire.ConfirmSelectOK](c.conn, 1, &wire.ConfirmSelect{})
	}
	return err
}

func (c *amqpClient) publish(p wire.Properties, body []byte) error {
	err := c.open()
	if err == nil {
		err = c.conn.Publish(1, &wire.BasicPublish{RoutingKey: topic, Mandatory: true}, p, body)
	}
	if err != nil {
		return err
	}
	answer, err := c.conn.Next(1, wire.IDBasicAck, wire.IDBasicNack, wire.IDBasicReturn)
	if err == nil && answer.Method.ID() != wire.IDBasicAck {
		err = fmt.Errorf("the answer is %v", answer.Method.ID())
	}
	return err
}

func (c *amqpClient) send(body []byte) error { return c.publish(wire.Properties{}, body) }

// receive has only as much padding as fits a frame.
func (c *amqpClient) receive(padding int) error {
	arguments, err := wire.NewTable(wire.Field{Name: "padding", Value: wire.BytesValue(make([]byte, min(padding, wire.DefaultFrameMax-1024)))})
	if err == nil {
		err = c.open()
	}
	if err == nil {
		_, err = amqptest.Call[*wire.QueueDeclareOK](c.conn, 1, &wire.QueueDeclare{Queue: topic, Durable: true})
	}
	if err == nil {
		_, err = amqptest.Call[*wire.BasicDeliver](c.conn, 1, &wire.BasicConsume{Queue: topic, Arguments: arguments})
	}
	return err
}

// amplify has a message whose header CC names its queue a thousand times.
func (c *amqpClient) amplify() func() error {
	keys, _ := wire.NewArray(slices.Repeat([]wire.Value{wire.StringValue(topic)}, 1000)...) // they are valid
	p, _ := wire.Properties{}.WithHeader("CC", wire.ArrayValue(keys))                       // likewise
	body := make([]byte, 1<<20)
	return func() error { return c.publish(p, body) }
}

type stompClient struct {
	dial   dialer
	secret string
	conn   *stomptest.Conn
}

func (c *stompClient) call(command string, body []byte, headers ...string) error {
	if c.conn == nil {
		raw, err := c.dial()
		if err != nil {
			return err
		}
		c.conn = stomptest.NewConn(raw)
		if _, err := c.conn.Connect("login", user, "passcode", c.secret); err != nil {
			return err
		}
	}
	return c.conn.Call(command, string(body), append(headers, "destination", "/queue/"+topic)...)
}

func (c *stompClient) send(body []byte) error { return c.call(frame.Send, body) }

func (c *stompClient) receive(padding int) error {
	err := c.call(frame.Subscribe, make([]byte, padding), "id", "1", "ack", "client")
	if err == nil {
		_, err = c.conn.Next(frame.Message)
	}
	return err
}

// amplify has messages with as many headers as fit a frame.
func (c *stompClient) amplify() func() error {
	var headers []string
	for i := range 10_000 {
		headers = append(headers, strconv.FormatInt(int64(i), 36)+"_", "")
	}
	return repeated(16, func() error { return c.call(frame.Send, []byte("x"), headers...) })
}

type httpClient struct {
	http.Client
	ctx    context.Context
	secret string
}

func connectHTTP(t *testing.T, dial dialer, secret string) client {
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return dial() }}
	t.Cleanup(transport.CloseIdleConnections)
	return &httpClient{http.Client{Transport: transport}, t.Context(), secret}
}

func (c *httpClient) post(route string, body []byte, encoding string) error {
	request, err := http.NewRequestWithContext(c.ctx, http.MethodPost, "http://localhost/api/v1/topics/"+topic+route, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.SetBasicAuth(user, c.secret)
	if encoding != "" {
		request.Header.Set("Content-Encoding", encoding)
	}
	response, err := c.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

func (c *httpClient) send(body []byte) error { return c.post("/messages", body, "") }

func (c *httpClient) receive(padding int) error {
	return c.post("/receive?max=32&wait=20s&group="+group, make([]byte, padding), "")
}

func (c *httpClient) amplify() func() error {
	body := bomb(gzip.NewWriter, bombBytes)
	return repeated(bombs, func() error { return c.post("/messages", body, "gzip") })
}

type toyClient struct {
	dial   dialer
	secret string
	conn   net.Conn
}

func (c *toyClient) write(r toy.Request) (err error) {
	if c.conn == nil {
		if c.conn, err = c.dial(); err == nil {
			err = c.call(toy.Request{Op: "SignIn", User: user, Secret: c.secret})
		}
		if err != nil {
			return err
		}
	}
	r.ID = 1
	_, err = c.conn.Write(toy.Encode(r))
	return err
}

func (c *toyClient) read() (*toy.Answer, error) {
	a, err := toy.ReadAnswer(c.conn)
	if err == nil && a.Refused != nil {
		err = a.Refused
	}
	return a, err
}

func (c *toyClient) call(r toy.Request) error {
	err := c.write(r)
	if err == nil {
		_, err = c.read()
	}
	return err
}

func toySend(body []byte) *sending.Request {
	return &sending.Request{Topic: []byte(topic), MaxReconsume: -1, Body: body}
}

func toyReceive() *popping.Request {
	return &popping.Request{Group: []byte(group), Topic: []byte(topic), QueueID: -1, Max: 32, Invisible: 60_000, Wait: longWait}
}

func (c *toyClient) send(body []byte) error {
	return c.call(toy.Request{Op: "Send", Send: toySend(body)})
}

func (c *toyClient) receive(padding int) error {
	return c.call(toy.Request{Op: "Receive", Receive: toyReceive(), Client: strings.Repeat("x", padding)})
}

func (c *toyClient) amplify() func() error {
	request := toySend(bomb(zlib.NewWriter, bombBytes))
	request.SysFlag = message.FlagCompressed | message.FlagCompressionZLIB
	return repeated(bombs, func() error { return c.call(toy.Request{Op: "Send", Send: request}) })
}
