package grpcapi_test

import (
	"crypto/md5" //nolint:gosec // what the protocol asks for
	"fmt"
	"io"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/metaqtest"
)

// dialect is how an official client speaks that no package registry has.
type dialect struct {
	language       v2.Language
	headers        []string
	telemetryFirst bool // before any route
	reopens        bool // its telemetry stream
	assigned       bool // its simple consumer asks for assignments
	keepsHandle    bool // after it has changed the invisible time
	attempt        *int32
}

var dialects = map[string]dialect{
	"C++": {
		language: v2.Language_CPP, telemetryFirst: true, reopens: true, assigned: true, attempt: new(int32(1_700_000_000)),
		headers: []string{"x-mq-language", "CPP", "x-mq-client-version", "5.0.0", "x-mq-protocol-version", "v2", "x-mq-date-time", "20261226T120000Z"},
	},
	"C#": {
		language: v2.Language_DOT_NET, keepsHandle: true,
		headers: []string{"x-mq-language", "DOTNET", "x-mq-client-version", "5.2.0", "x-mq-date-time", "20261226T200000Z", "x-mq-request-id", "0b9f6a3c"},
	},
}

var accessPoint = &v2.Endpoints{Scheme: v2.AddressScheme_DOMAIN_NAME, Addresses: []*v2.Address{{Host: "mq.test", Port: 8081}}}

func inShop(name string) *v2.Resource { return &v2.Resource{ResourceNamespace: "shop", Name: name} }

// connect dials with TLS, as both clients do by default.
func (d dialect) connect(t *testing.T, address, id string) *rawClient {
	c := dial(t, address, withTLS())
	c.header = metadata.Pairs(append([]string{"x-mq-client-id", id, "x-mq-namespace", "shop"}, d.headers...)...)
	return c
}

// start makes the first calls of a client in their order, and returns the route and the server's settings.
func (d dialect) start(c *rawClient, own *v2.Settings) (queues []*v2.MessageQueue, stream v2.MessagingService_TelemetryClient, answer *v2.Settings) {
	own.AccessPoint, own.RequestTimeout, own.UserAgent = accessPoint, durationpb.New(3*time.Second), &v2.UA{Language: d.language}
	if d.telemetryFirst {
		stream, answer = c.telemetry(own)
	}
	route := must(c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: inShop("t"), Endpoints: accessPoint}))
	requireStatus(c.t, route.GetStatus(), v2.Code_OK)
	for _, q := range route.GetMessageQueues() {
		require.True(c.t, proto.Equal(inShop("t"), q.GetTopic()) && proto.Equal(accessPoint, q.GetBroker().GetEndpoints()), "%v", q)
		require.Zero(c.t, q.GetBroker().GetId())
	}
	if !d.telemetryFirst {
		stream, answer = c.telemetry(own)
	}
	d.beat(c, own)
	return route.GetMessageQueues(), stream, answer
}

func (dialect) beat(c *rawClient, own *v2.Settings) {
	r := &v2.HeartbeatRequest{Group: own.GetSubscription().GetGroup(), ClientType: own.GetClientType()}
	requireStatus(c.t, must(c.Heartbeat(c.ctx(), r)).GetStatus(), v2.Code_OK)
}

func shopConsumer(kind v2.ClientType) *v2.Settings {
	s := consumerSettings("g", "t")
	s.ClientType, s.GetSubscription().Group, s.GetSubscription().GetSubscriptions()[0].Topic = &kind, inShop("g"), inShop("t")
	return s
}

func shopMessage(body string) *v2.Message {
	m := newMessage("t", body)
	m.Topic = inShop("t")
	return m
}

// requireReadable checks the fields without which these clients crash or throw.
func requireReadable(t *testing.T, m *v2.Message) {
	t.Helper()
	s := m.GetSystemProperties()
	require.True(t, proto.Equal(&v2.Digest{Type: v2.DigestType_MD5, Checksum: fmt.Sprintf("%X", md5.Sum(m.GetBody()))}, s.GetBodyDigest())) //nolint:gosec // see the import
	require.Equal(t, v2.Encoding_IDENTITY, s.GetBodyEncoding())
	require.NotNil(t, s.GetBornTimestamp())
	require.NotEmpty(t, s.GetBornHost())
	require.True(t, proto.Equal(inShop("t"), m.GetTopic()), "%v", m.GetTopic())
}

func eachDialect(t *testing.T, test func(*testing.T, dialect, *metaqtest.Server)) {
	t.Parallel()
	for name, d := range dialects {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, d, metaqtest.Start(t, metaqtest.StoppedClock()))
		})
	}
}

func TestProducersOfCPPAndCSharp(t *testing.T) {
	eachDialect(t, func(t *testing.T, d dialect, server *metaqtest.Server) {
		c, own := d.connect(t, server.Addr(), "host@1#0_1"), producerSettings()
		own.GetPublishing().Topics = []*v2.Resource{inShop("t")}
		_, stream, s := d.start(c, own)
		require.True(t, proto.Equal(inShop("t"), s.GetPublishing().GetTopics()[0]), "the C++ client takes its namespace from there")
		require.Positive(t, s.GetPublishing().GetMaxBodySize())
		require.Positive(t, s.GetBackoffPolicy().GetExponentialBackoff().GetInitial().AsDuration())
		require.Positive(t, s.GetBackoffPolicy().GetExponentialBackoff().GetMax().AsDuration())

		var handles []string
		for _, body := range []string{"delayed", "recalled"} {
			m := shopMessage(body)
			m.SystemProperties.DeliveryTimestamp, m.SystemProperties.DeliveryAttempt = timestamppb.New(time.Now().Add(time.Hour)), d.attempt
			handles = append(handles, c.send(m).GetRecallHandle())
		}
		requireStatus(t, must(c.RecallMessage(c.ctx(), &v2.RecallMessageRequest{Topic: inShop("t"), RecallHandle: handles[1]})).GetStatus(), v2.Code_OK)

		half := shopMessage("checked")
		half.SystemProperties.MessageType = v2.MessageType_TRANSACTION
		c.send(half)
		server.Advance(time.Minute)
		check := nextCommand(t, stream, (*v2.TelemetryCommand).GetRecoverOrphanedTransactionCommand)
		requireReadable(t, check.GetMessage())
		requireStatus(t, c.end("t", check.GetTransactionId(), v2.TransactionResolution_COMMIT), v2.Code_OK) // neither client sets the source

		server.Advance(2 * time.Hour)
		got := c.receive(receiving("g", "t"), 2)
		require.ElementsMatch(t, []string{"delayed", "checked"}, bodiesOf(got))
		for _, m := range got {
			require.EqualValues(t, 1, m.GetSystemProperties().GetDeliveryAttempt())
		}
	})
}

func TestSimpleConsumersOfCPPAndCSharp(t *testing.T) {
	eachDialect(t, func(t *testing.T, d dialect, server *metaqtest.Server) {
		c, r := d.connect(t, server.Addr(), "host@1#0_2"), receiving("g", "t")
		queues, _, _ := d.start(c, shopConsumer(v2.ClientType_SIMPLE_CONSUMER))
		r.Group, r.MessageQueue = inShop("g"), queues[len(queues)-1]
		if d.assigned {
			r.MessageQueue = assignedQueue(c)
		}
		c.send(shopMessage("x"))
		m := c.receive(r, 1)[0]
		requireReadable(t, m)
		for range 3 {
			server.Advance(30 * time.Minute)
			changed := c.changeInvisible("g", m, time.Hour)
			requireStatus(t, changed.GetStatus(), v2.Code_OK)
			if !d.keepsHandle {
				m.SystemProperties.ReceiptHandle = new(changed.GetReceiptHandle())
			}
		}
		c.ack("g", m)
		server.Advance(2 * time.Hour)
		c.requireEmpty("g", "t") // the C++ client takes OK without a message for a fault
		server.WaitLag("shop%g", "shop%t", 0)
	})
}

func assignedQueue(c *rawClient) *v2.MessageQueue {
	r := must(c.QueryAssignment(c.ctx(), &v2.QueryAssignmentRequest{Topic: inShop("t"), Group: inShop("g"), Endpoints: accessPoint}))
	requireStatus(c.t, r.GetStatus(), v2.Code_OK)
	require.Equal(c.t, v2.Permission_READ_WRITE, r.GetAssignments()[0].GetMessageQueue().GetPermission())
	return r.GetAssignments()[0].GetMessageQueue()
}

// The C++ client ends its stream every hour and opens another. The C# client goes on without one after a restart of the server.
func TestPushConsumersOfCPPAndCSharpOutliveTheirStream(t *testing.T) {
	eachDialect(t, func(t *testing.T, d dialect, server *metaqtest.Server) {
		const id = "host@1#0_3"
		c, own := d.connect(t, server.Addr(), id), shopConsumer(v2.ClientType_PUSH_CONSUMER)
		_, stream, s := d.start(c, own)
		require.True(t, proto.Equal(inShop("g"), s.GetSubscription().GetGroup()))
		r := &v2.ReceiveMessageRequest{
			Group: inShop("g"), MessageQueue: assignedQueue(c), AutoRenew: true, BatchSize: s.GetSubscription().GetReceiveBatchSize(),
			LongPollingTimeout: s.GetSubscription().GetLongPollingTimeout(),
		}
		c.send(shopMessage("before"))
		before := c.receive(r, 1)[0]
		if d.reopens {
			require.NoError(t, stream.CloseSend())
			for err := error(nil); err != io.EOF; { //nolint:errorlint // Recv returns it as it is
				_, err = stream.Recv()
				require.Contains(t, []error{nil, io.EOF}, err)
			}
			c.telemetry(own)
		} else {
			server.Restart()
			c = d.connect(t, server.Addr(), id)
		}
		c.ack("g", before)
		d.beat(c, own)
		c.send(shopMessage("after"))
		after := c.receive(r, 1)[0]
		requireReadable(t, after)
		require.Equal(t, "after", string(after.GetBody()))
		members := must(administrator(t, server.Addr()).Members(t.Context(), "shop%g")).Members
		require.Equal(t, []string{id, d.headers[1], d.headers[3]}, []string{members[0].ClientID, members[0].Language, members[0].Release})
	})
}

// Without a stream a producer cannot be asked, so it must not use up the checks of its transactions.
func TestAnotherProducerDecidesForOneWithoutTelemetry(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t, metaqtest.StoppedClock())
	mute := dial(t, server.Addr())
	mute.send(halfMessage("t", "x"))
	other := dial(t, server.Addr())
	stream, _ := other.telemetry(producerSettings("t"))
	must(other.Heartbeat(other.ctx(), &v2.HeartbeatRequest{}))
	for range 4 {
		server.Advance(31 * time.Second)
	}
	check := nextCommand(t, stream, (*v2.TelemetryCommand).GetRecoverOrphanedTransactionCommand)
	requireStatus(t, other.end("t", check.GetTransactionId(), v2.TransactionResolution_COMMIT), v2.Code_OK)
	require.Len(t, server.Messages("t"), 1)
}

// The client has sent no settings, and acknowledges at a node that has never heard of it.
func TestC006C007ClientsNeedNoRegistration(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	first, second := dial(t, cluster.Nodes()[0].Addr()), dial(t, cluster.Nodes()[1].Addr())
	second.header = first.header
	first.send(newMessage("t", "x"))
	got := first.receive(receiving("g", "t"), 1)
	first.conn.Close()
	second.ack("g", got...)
	cluster.WaitLag("g", "t", 0)
}

func TestC008RoutesAlwaysNameMessageTypes(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t, metaqtest.Setting("mixed-message-types", "true"))
	server.CreateTopic("untyped", 1)
	server.CreateTopic("unspecified", 1, "message.type=UNSPECIFIED")
	server.CreateTopic("mixed", 1, "message.type=MIXED")
	c := dial(t, server.Addr())
	for _, topic := range []string{"untyped", "unspecified", "mixed", "not-yet-there"} {
		types := must(c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: named(topic)})).GetMessageQueues()[0].GetAcceptMessageTypes()
		require.Contains(t, types, v2.MessageType_NORMAL, topic)
		require.NotContains(t, types, v2.MessageType_MESSAGE_TYPE_UNSPECIFIED, topic)
	}
}

func TestC020SettingsAreCompleteForEveryLanguage(t *testing.T) {
	t.Parallel()
	c := dial(t, metaqtest.Start(t).Addr())
	for language := range v2.Language_name {
		for _, kind := range []v2.ClientType{v2.ClientType_PUSH_CONSUMER, v2.ClientType_SIMPLE_CONSUMER} {
			own := consumerSettings("g", "t")
			own.ClientType, own.UserAgent = &kind, &v2.UA{Language: v2.Language(language)}
			c.header.Set("x-mq-client-id", fmt.Sprint(language, kind))
			_, s := c.telemetry(own)
			require.NotNil(t, s.GetMetric())
			require.False(t, s.GetMetric().GetOn())
			require.NotNil(t, s.GetBackoffPolicy().GetStrategy())
			require.Positive(t, s.GetBackoffPolicy().GetMaxAttempts())
			require.Positive(t, s.GetSubscription().GetReceiveBatchSize())
			require.Positive(t, s.GetSubscription().GetLongPollingTimeout().AsDuration())
			require.NotNil(t, s.GetSubscription().Fifo)
		}
	}
}

// A simple consumer names one queue at a time. No receive is empty while any queue of any shard has a message.
func TestC132ASimpleConsumerGetsTheLastMessagesWithoutWaiting(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	cluster.CreateTopic("t", 8)
	c, r := dial(t, cluster.Nodes()[0].Addr()), receiving("g", "t")
	const n = 100
	for i := range n {
		c.send(newMessage("t", fmt.Sprint(i)))
	}
	r.MessageQueue = must(c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: named("t")})).GetMessageQueues()[0]
	r.BatchSize, r.LongPollingTimeout = 16, durationpb.New(0)
	for got := 0; got < n; {
		status, messages := c.tryReceive(r)
		requireStatus(t, status, v2.Code_OK)
		got += len(messages)
	}
}
