package grpcapi_test

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // what the protocol asks for
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/metaqtest"
)

// limit bounds every wait of a test.
const limit = time.Minute

// rawClient speaks the protocol with the stubs alone. Its methods fail the test on a gRPC error.
type rawClient struct {
	v2.MessagingServiceClient
	t      testing.TB
	conn   *grpc.ClientConn
	id     string
	header metadata.MD // of every call
}

var clientNumber atomic.Int64

// dial connects in plain text, unless an option says otherwise.
func dial(t testing.TB, address string, options ...grpc.DialOption) *rawClient {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(64<<20)),
	}, options...)...)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	id := fmt.Sprintf("test@%d", clientNumber.Add(1))
	return &rawClient{v2.NewMessagingServiceClient(conn), t, conn, id, metadata.Pairs("x-mq-client-id", id, "x-mq-language", "JAVA", "x-mq-client-version", "5.2.0")}
}

// sign has all later calls signed.
func (c *rawClient) sign(accessKey, secret string) *rawClient {
	const date = "20261226T120000Z"
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(date))
	c.header.Set("x-mq-date-time", date)
	c.header.Set("authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s//Rocketmq, SignedHeaders=x-mq-date-time, Signature=%X", accessKey, mac.Sum(nil)))
	return c
}

// ctx is the context of a call.
func (c *rawClient) ctx() context.Context {
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(c.t.Context(), c.header.Copy()), limit)
	c.t.Cleanup(cancel)
	return ctx
}

func named(name string) *v2.Resource { return &v2.Resource{Name: name} }

func newMessage(topic, body string) *v2.Message {
	return &v2.Message{Topic: named(topic), Body: []byte(body), SystemProperties: &v2.SystemProperties{MessageId: rand.Text(), MessageType: v2.MessageType_NORMAL}}
}

// requireStatus checks the code of a status, and parts of its message.
func requireStatus(t testing.TB, s *v2.Status, code v2.Code, parts ...string) {
	t.Helper()
	require.Equal(t, code.String(), s.GetCode().String(), s.GetMessage())
	for _, part := range parts {
		require.Contains(t, s.GetMessage(), part)
	}
}

func (c *rawClient) trySend(messages ...*v2.Message) *v2.SendMessageResponse {
	c.t.Helper()
	r, err := c.SendMessage(c.ctx(), &v2.SendMessageRequest{Messages: messages})
	require.NoError(c.t, err)
	return r
}

func (c *rawClient) send(m *v2.Message) *v2.SendResultEntry {
	c.t.Helper()
	r := c.trySend(m)
	requireStatus(c.t, r.GetStatus(), v2.Code_OK)
	return r.GetEntries()[0]
}

// receiving is the request of a simple consumer that waits for messages.
func receiving(group, topic string) *v2.ReceiveMessageRequest {
	return &v2.ReceiveMessageRequest{
		Group: named(group), MessageQueue: &v2.MessageQueue{Topic: named(topic)}, BatchSize: 32,
		InvisibleDuration: durationpb.New(time.Hour), LongPollingTimeout: durationpb.New(20 * time.Second),
	}
}

// readReceive reads a whole answer.
func readReceive(stream v2.MessagingService_ReceiveMessageClient, err error) (status *v2.Status, messages []*v2.Message, _ error) {
	for err == nil {
		var frame *v2.ReceiveMessageResponse
		switch frame, err = stream.Recv(); {
		case frame.GetStatus() != nil:
			status = frame.GetStatus()
		case frame.GetMessage() != nil:
			messages = append(messages, frame.GetMessage())
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return status, messages, err
}

func (c *rawClient) tryReceive(r *v2.ReceiveMessageRequest) (*v2.Status, []*v2.Message) {
	c.t.Helper()
	status, messages, err := readReceive(c.ReceiveMessage(c.ctx(), r))
	require.NoError(c.t, err)
	return status, messages
}

// receive repeats a request until exactly n messages have come.
func (c *rawClient) receive(r *v2.ReceiveMessageRequest, n int) (all []*v2.Message) {
	c.t.Helper()
	for began := time.Now(); len(all) < n && time.Since(began) < limit; {
		status, messages := c.tryReceive(r)
		require.Contains(c.t, []v2.Code{v2.Code_OK, v2.Code_MESSAGE_NOT_FOUND}, status.GetCode(), status.GetMessage())
		all = append(all, messages...)
	}
	require.Len(c.t, all, n)
	return all
}

// requireEmpty checks that a group gets nothing now.
func (c *rawClient) requireEmpty(group, topic string) {
	c.t.Helper()
	r := receiving(group, topic)
	r.LongPollingTimeout = durationpb.New(0)
	status, _ := c.tryReceive(r)
	requireStatus(c.t, status, v2.Code_MESSAGE_NOT_FOUND)
}

func (c *rawClient) tryAck(group string, messages ...*v2.Message) *v2.AckMessageResponse {
	c.t.Helper()
	r := &v2.AckMessageRequest{Group: named(group), Topic: messages[0].GetTopic()}
	for _, m := range messages {
		s := m.GetSystemProperties()
		r.Entries = append(r.Entries, &v2.AckMessageEntry{MessageId: s.GetMessageId(), ReceiptHandle: s.GetReceiptHandle(), LiteTopic: s.LiteTopic})
	}
	answer, err := c.AckMessage(c.ctx(), r)
	require.NoError(c.t, err)
	return answer
}

func (c *rawClient) ack(group string, messages ...*v2.Message) {
	c.t.Helper()
	requireStatus(c.t, c.tryAck(group, messages...).GetStatus(), v2.Code_OK)
}

func (c *rawClient) changeInvisible(group string, m *v2.Message, d time.Duration) *v2.ChangeInvisibleDurationResponse {
	c.t.Helper()
	answer, err := c.ChangeInvisibleDuration(c.ctx(), &v2.ChangeInvisibleDurationRequest{
		Group: named(group), Topic: m.GetTopic(), ReceiptHandle: m.GetSystemProperties().GetReceiptHandle(), InvisibleDuration: durationpb.New(d),
	})
	require.NoError(c.t, err)
	return answer
}

func producerSettings(topics ...string) *v2.Settings {
	p := new(v2.Publishing)
	for _, topic := range topics {
		p.Topics = append(p.Topics, named(topic))
	}
	return &v2.Settings{ClientType: new(v2.ClientType_PRODUCER), PubSub: &v2.Settings_Publishing{Publishing: p}}
}

func consumerSettings(group string, topics ...string) *v2.Settings {
	s := &v2.Subscription{Group: named(group)}
	for _, topic := range topics {
		s.Subscriptions = append(s.Subscriptions, &v2.SubscriptionEntry{Topic: named(topic), Expression: &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"}})
	}
	return &v2.Settings{ClientType: new(v2.ClientType_PUSH_CONSUMER), PubSub: &v2.Settings_Subscription{Subscription: s}}
}

// telemetry opens the stream, and returns it with the server's settings.
func (c *rawClient) telemetry(settings *v2.Settings) (v2.MessagingService_TelemetryClient, *v2.Settings) {
	c.t.Helper()
	stream, err := c.Telemetry(metadata.NewOutgoingContext(c.t.Context(), c.header.Copy()))
	require.NoError(c.t, err)
	require.NoError(c.t, stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}))
	return stream, nextCommand(c.t, stream, (*v2.TelemetryCommand).GetSettings)
}

// nextCommand skips frames until one has the wanted command.
func nextCommand[C any](t testing.TB, stream v2.MessagingService_TelemetryClient, wanted func(*v2.TelemetryCommand) *C) *C {
	t.Helper()
	var found *C
	ended := make(chan error, 1)
	go func() {
		var err error
		for found == nil && err == nil {
			var frame *v2.TelemetryCommand
			frame, err = stream.Recv()
			found = wanted(frame)
		}
		ended <- err
	}()
	select {
	case err := <-ended:
		require.NoError(t, err)
	case <-time.After(limit):
		require.FailNow(t, "no such command has come")
	}
	return found
}

func bodiesOf(messages []*v2.Message) (bodies []string) {
	for _, m := range messages {
		bodies = append(bodies, string(m.GetBody()))
	}
	return bodies
}

func administrator(t testing.TB, address string) *admin.Client {
	t.Helper()
	a, err := admin.Connect(t.Context(), address, admin.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { a.Close() })
	return a
}

// startCluster waits until each shard has its preferred leader.
func startCluster(t *testing.T, options ...metaqtest.Option) *metaqtest.Cluster {
	t.Helper()
	c := metaqtest.StartCluster(t, options...)
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3)
	return c
}
