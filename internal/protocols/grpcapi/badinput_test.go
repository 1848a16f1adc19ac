package grpcapi_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/metaqtest"
)

// statusOfEachCall makes every call that has a status, with a group and a topic.
func statusOfEachCall(c *rawClient, group, topic string) map[string]*v2.Status {
	g, t, ctx, all := named(group), named(topic), c.ctx(), map[string]*v2.Status{}
	queue := &v2.MessageQueue{Topic: t}
	note := func(method string) func(interface{ GetStatus() *v2.Status }, error) {
		return func(r interface{ GetStatus() *v2.Status }, err error) {
			require.NoError(c.t, err, method)
			all[method] = r.GetStatus()
		}
	}
	note("route")(c.QueryRoute(ctx, &v2.QueryRouteRequest{Topic: t}))
	note("send")(c.SendMessage(ctx, &v2.SendMessageRequest{Messages: []*v2.Message{newMessage(topic, "x")}}))
	note("end")(c.EndTransaction(ctx, &v2.EndTransactionRequest{Topic: t}))
	note("recall")(c.RecallMessage(ctx, &v2.RecallMessageRequest{Topic: t}))
	note("seek")(c.QueryOffset(ctx, &v2.QueryOffsetRequest{MessageQueue: queue}))
	note("group: assignment")(c.QueryAssignment(ctx, &v2.QueryAssignmentRequest{Topic: t, Group: g}))
	note("group: ack")(c.AckMessage(ctx, &v2.AckMessageRequest{Topic: t, Group: g}))
	note("group: change")(c.ChangeInvisibleDuration(ctx, &v2.ChangeInvisibleDurationRequest{Topic: t, Group: g}))
	note("group: get offset")(c.GetOffset(ctx, &v2.GetOffsetRequest{MessageQueue: queue, Group: g}))
	note("group: update offset")(c.UpdateOffset(ctx, &v2.UpdateOffsetRequest{MessageQueue: queue, Group: g}))
	pull, err := c.PullMessage(ctx, &v2.PullMessageRequest{MessageQueue: queue, Group: g})
	require.NoError(c.t, err)
	note("group: pull")(pull.Recv())
	all["group: receive"], _ = c.tryReceive(receiving(group, topic))
	return all
}

// requireStreamError sends settings, and checks how the stream ends.
func requireStreamError(c *rawClient, settings *v2.Settings, parts ...string) {
	c.t.Helper()
	stream, err := c.Telemetry(c.ctx())
	require.NoError(c.t, err)
	stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}) // the stream may have ended already
	_, err = stream.Recv()
	require.Equal(c.t, codes.InvalidArgument, status.Code(err), "%v", err)
	for _, part := range parts {
		require.ErrorContains(c.t, err, part)
	}
}

func TestMissingHeadersAndIllegalNames(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c := dial(t, server.Addr())
	for _, header := range []metadata.MD{{}, metadata.Pairs("clientid", "php"), metadata.Pairs("x-mq-client-id", strings.Repeat("x", 256))} {
		c.header = header
		for _, s := range statusOfEachCall(c, "g", "t") {
			requireStatus(t, s, v2.Code_CLIENT_ID_REQUIRED, "x-mq-client-id", "1 to 255")
		}
		requireStatus(t, must(c.Heartbeat(c.ctx(), &v2.HeartbeatRequest{})).GetStatus(), v2.Code_CLIENT_ID_REQUIRED)
		requireStreamError(c, producerSettings("t"), "CLIENT_ID_REQUIRED", "x-mq-client-id")
	}
	c.header = metadata.Pairs("x-mq-client-id", "nothing else")
	for topic, why := range map[string]string{"": "blank", "a.b": "a.b", strings.Repeat("t", 128): "127", "TBW102": "system topic", "rmq_sys_x": "system topic"} {
		for _, s := range statusOfEachCall(c, "g", topic) {
			requireStatus(t, s, v2.Code_ILLEGAL_TOPIC, why)
		}
		requireStreamError(c, producerSettings("t", topic), "ILLEGAL_TOPIC", why)
	}
	for group, why := range map[string]string{"": "blank", "a b": "a b", strings.Repeat("g", 121): "120", "CID_RMQ_SYS_x": "system group"} {
		for method, s := range statusOfEachCall(c, group, "t") {
			if strings.HasPrefix(method, "group") {
				requireStatus(t, s, v2.Code_ILLEGAL_CONSUMER_GROUP, why)
			}
		}
		requireStreamError(c, consumerSettings(group, "t"), "ILLEGAL_CONSUMER_GROUP", why)
	}
	requireStreamError(c, &v2.Settings{}, "UNRECOGNIZED_CLIENT_TYPE", "neither publishing nor subscription")
}

func TestBadMessagesAreRefusedAndNothingIsStored(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t, metaqtest.Setting("max-message-bytes", "2048"))
	server.CreateTopic("t", 1)
	c := dial(t, server.Addr())
	many := map[string]string{}
	for i := range 129 {
		many[fmt.Sprint(i)] = "v"
	}
	type fields = v2.SystemProperties
	for _, test := range []struct {
		change *v2.Message
		code   v2.Code
		text   string
	}{
		{&v2.Message{Body: make([]byte, 2049)}, v2.Code_MESSAGE_BODY_TOO_LARGE, "2049 bytes, the limit is 2048 (max-message-bytes)"},
		{&v2.Message{Body: make([]byte, 5<<20)}, v2.Code_MESSAGE_BODY_TOO_LARGE, "the limit is 2048"},
		{&v2.Message{UserProperties: many}, v2.Code_MESSAGE_PROPERTIES_TOO_LARGE, "129 properties, the limit is 128"},
		{&v2.Message{SystemProperties: &fields{Keys: []string{strings.Repeat("v", 16385)}}}, v2.Code_MESSAGE_PROPERTIES_TOO_LARGE, "16385 bytes, the limit is 16384"},
		{&v2.Message{SystemProperties: &fields{TraceContext: new(strings.Repeat("v", 40000))}}, v2.Code_MESSAGE_PROPERTIES_TOO_LARGE, "the limit is 2048 (max-message-bytes)"},
		{&v2.Message{SystemProperties: &fields{BodyEncoding: v2.Encoding_GZIP}}, v2.Code_MESSAGE_CORRUPTED, "neither as gzip nor as zlib"},
		{&v2.Message{SystemProperties: &fields{Tag: new("a||b")}}, v2.Code_ILLEGAL_MESSAGE_TAG, `"a||b"`},
		{&v2.Message{SystemProperties: &fields{Tag: new(" ")}}, v2.Code_ILLEGAL_MESSAGE_TAG, "blank"},
		{&v2.Message{SystemProperties: &fields{Keys: []string{"a\n"}}}, v2.Code_ILLEGAL_MESSAGE_KEY, "control character"},
		{&v2.Message{SystemProperties: &fields{MessageId: " "}}, v2.Code_ILLEGAL_MESSAGE_ID, "blank"},
		{&v2.Message{SystemProperties: &fields{MessageGroup: new(strings.Repeat("g", 64))}}, v2.Code_ILLEGAL_MESSAGE_GROUP, "63 bytes"},
		{&v2.Message{SystemProperties: &fields{Priority: new(int32(-1))}}, v2.Code_BAD_REQUEST, "0 or more"},
		{&v2.Message{SystemProperties: &fields{OrphanedTransactionRecoveryDuration: durationpb.New(2 * time.Hour)}}, v2.Code_BAD_REQUEST, "the limit is 1h"},
		{&v2.Message{SystemProperties: &fields{MessageType: v2.MessageType_TRANSACTION, DeliveryTimestamp: timestamppb.Now()}},
			v2.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, "cannot have a delivery time"},
	} {
		m := newMessage("t", "x")
		proto.Merge(m, test.change)
		r := c.trySend(m)
		requireStatus(t, r.GetStatus(), test.code, test.text)
		requireStatus(t, r.GetEntries()[0].GetStatus(), test.code, test.text)
	}
	requireStatus(t, c.trySend(newMessage("t", "")).GetStatus(), v2.Code_MESSAGE_BODY_EMPTY, "at least one byte")
	requireStatus(t, c.trySend(&v2.Message{Topic: named("t"), Body: []byte("x")}).GetStatus(), v2.Code_ILLEGAL_MESSAGE_ID)
	requireStatus(t, c.trySend().GetStatus(), v2.Code_MESSAGE_CORRUPTED, "0 messages", "1 to 1024")
	requireStatus(t, c.trySend(newMessage("t", "x"), newMessage("u", "x")).GetStatus(), v2.Code_MESSAGE_CORRUPTED, "one topic")
	require.Empty(t, server.Messages("t"))
	c.send(newMessage("t", strings.Repeat("x", 2048)))
}

func TestC012PropertiesCannotBeInjected(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	server.CreateTopic("t", 1)
	c := dial(t, server.Addr())
	for name, value := range map[string]string{
		"a\x01b": "c", "a\x02": "c", "a": "b\x02DELAY\x013", "": "c", "TAGS": "x", "KEYS": "x", "UNIQ_KEY": "x", "DELAY": "3", "PGROUP": "x", "REAL_TOPIC": "x",
	} {
		m := newMessage("t", "x")
		m.UserProperties = map[string]string{name: value}
		requireStatus(t, c.trySend(m).GetStatus(), v2.Code_ILLEGAL_MESSAGE_PROPERTY_KEY)
	}
	const injected = "a\x02DELAY\x013"
	for _, s := range []*v2.SystemProperties{
		{MessageId: injected}, {Tag: new(injected)}, {Keys: []string{injected}}, {MessageGroup: new(injected)}, {TraceContext: new(injected)},
		{BornHost: injected}, {LiteTopic: new(injected)},
	} {
		m := newMessage("t", "x")
		proto.Merge(m.GetSystemProperties(), s)
		require.Contains(t, c.trySend(m).GetStatus().GetMessage(), "control character", "%v", s)
	}
	require.Empty(t, server.Messages("t"))
}

func TestC072ADeliveryTimeDoesNotWrapIntoThePast(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	server.CreateTopic("t", 1)
	c := dial(t, server.Addr())
	for seconds, why := range map[int64]string{math.MaxInt64: "9999", math.MaxInt64/1000 + 1: "9999", math.MinInt64: "9999", 253402300799: "max-delay"} {
		m := newMessage("t", "x")
		m.SystemProperties.DeliveryTimestamp = &timestamppb.Timestamp{Seconds: seconds}
		requireStatus(t, c.trySend(m).GetStatus(), v2.Code_ILLEGAL_DELIVERY_TIME, why)
	}
	require.Empty(t, server.Messages("t"))
}

func TestBadReceives(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c := dial(t, server.Addr())
	c.send(newMessage("t", "x"))
	type request = v2.ReceiveMessageRequest
	for _, test := range []struct {
		change func(*request)
		code   v2.Code
		text   string
	}{
		{func(r *request) { r.InvisibleDuration = nil }, v2.Code_ILLEGAL_INVISIBLE_TIME, "to 12h"},
		{func(r *request) { r.InvisibleDuration.Seconds = math.MaxInt64 }, v2.Code_ILLEGAL_INVISIBLE_TIME, "to 12h"},
		{func(r *request) { r.LongPollingTimeout.Seconds = -1 }, v2.Code_ILLEGAL_POLLING_TIME, "0 or more"},
		{func(r *request) { r.FilterExpression = &v2.FilterExpression{Type: v2.FilterType_SQL} }, v2.Code_ILLEGAL_FILTER_EXPRESSION, "condition"},
		{func(r *request) {
			r.FilterExpression = &v2.FilterExpression{Type: v2.FilterType_SQL, Expression: "a >"}
		}, v2.Code_ILLEGAL_FILTER_EXPRESSION, "column 4"},
		{func(r *request) { r.FilterExpression = &v2.FilterExpression{Type: 9, Expression: "a"} }, v2.Code_ILLEGAL_FILTER_EXPRESSION, "use TAG"},
		{func(r *request) { r.AttemptId = new(strings.Repeat("a", 129)) }, v2.Code_BAD_REQUEST, "the limit is 128"},
	} {
		r := receiving("g", "t")
		test.change(r)
		s, _ := c.tryReceive(r)
		requireStatus(t, s, test.code, test.text)
	}
	r := receiving("g", "t")
	r.BatchSize, r.MessageQueue.Id, r.MessageQueue.Broker = -1, 99, &v2.Broker{Name: "nowhere"}
	require.EqualValues(t, 1, c.receive(r, 1)[0].GetSystemProperties().GetDeliveryAttempt(), "the refused receives took nothing")
}

func TestForgedForeignAndExpiredReceipts(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t, metaqtest.StoppedClock())
	c := dial(t, server.Addr())
	c.send(newMessage("t", "x"))
	m := c.receive(receiving("g", "t"), 1)[0]
	refused := func(group, topic, handle, why string) {
		t.Helper()
		wrong := proto.CloneOf(m)
		wrong.Topic, wrong.SystemProperties.ReceiptHandle = named(topic), &handle
		requireStatus(t, c.tryAck(group, wrong).GetStatus(), v2.Code_INVALID_RECEIPT_HANDLE, why)
		changed := c.changeInvisible(group, wrong, time.Minute)
		requireStatus(t, changed.GetStatus(), v2.Code_INVALID_RECEIPT_HANDLE, why)
		require.Equal(t, handle, changed.GetReceiptHandle(), "the Java client keeps what the answer has")
	}
	handle := m.GetSystemProperties().GetReceiptHandle()
	for _, forged := range []string{"", "x", "0 1700000000000 60000 0 0 broker-a 0 0 0", handle[:len(handle)/2], strings.Repeat(handle, 100)} {
		refused("g", "t", forged, "malformed")
	}
	refused("g", "t", "Y3"+handle[2:], "forged")
	refused("other", "t", handle, "another group's")
	refused("g", "other", handle, "another group's or topic's")
	requireStatus(t, c.changeInvisible("g", m, 13*time.Hour).GetStatus(), v2.Code_ILLEGAL_INVISIBLE_TIME, "0 to 12h")

	server.Advance(2 * time.Hour)
	again := c.receive(receiving("g", "t"), 1)[0]
	refused("g", "t", handle, "")
	r := c.tryAck("g", m, again)
	requireStatus(t, r.GetStatus(), v2.Code_MULTIPLE_RESULTS)
	requireStatus(t, r.GetEntries()[0].GetStatus(), v2.Code_INVALID_RECEIPT_HANDLE, "invisible")
	requireStatus(t, r.GetEntries()[1].GetStatus(), v2.Code_OK)
	server.WaitLag("g", "t", 0)
}

func TestUnknownTransactionsAndRecallHandles(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c := dial(t, server.Addr())
	sent := c.send(halfMessage("t", "x"))
	id := sent.GetTransactionId()
	for wrong, why := range map[string]string{
		"": "is no transaction ID", sent.GetMessageId(): "is no transaction ID", id + "x": "does not have", "9" + id: "transaction",
	} {
		requireStatus(t, c.end("t", wrong, v2.TransactionResolution_COMMIT), v2.Code_INVALID_TRANSACTION_ID, why)
	}
	requireStatus(t, c.end("other", id, v2.TransactionResolution_COMMIT), v2.Code_INVALID_TRANSACTION_ID, "group")
	requireStatus(t, c.end("t", id, 7), v2.Code_BAD_REQUEST, "neither COMMIT nor ROLLBACK")
	requireStatus(t, c.end("t", id, v2.TransactionResolution_TRANSACTION_RESOLUTION_UNSPECIFIED), v2.Code_OK)
	require.Empty(t, server.Messages("t"))
	requireStatus(t, c.end("t", id, v2.TransactionResolution_COMMIT), v2.Code_OK)
	require.Len(t, server.Messages("t"), 1)
	requireStatus(t, must(c.RecallMessage(c.ctx(), &v2.RecallMessageRequest{Topic: named("t"), RecallHandle: "x"})).GetStatus(), v2.Code_BAD_REQUEST, "handle")
}

// Streams without settings, with answers that nobody has asked for, or that nobody reads, disturb no call and hold up no stop.
func TestStreamsLeftOpen(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c := dial(t, server.Addr())
	ctx := metadata.NewOutgoingContext(t.Context(), c.header.Copy())
	var silent v2.MessagingService_TelemetryClient
	for range 100 {
		silent = must(c.Telemetry(ctx))
		require.NoError(t, silent.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_ThreadStackTrace{ThreadStackTrace: &v2.ThreadStackTrace{Nonce: "x"}}}))
		require.NoError(t, silent.Send(&v2.TelemetryCommand{}))
	}
	c.send(newMessage("t", "x"))
	must(c.ReceiveMessage(ctx, receiving("unread", "t")))
	c.ack("g", c.receive(receiving("g", "t"), 1)...)
	server.Close()
	_, err := silent.Recv()
	require.Error(t, err)
}
