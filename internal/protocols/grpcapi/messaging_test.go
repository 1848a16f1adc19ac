package grpcapi_test

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"crypto/md5" //nolint:gosec // what the protocol asks for
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

func TestMessagesKeepTheirFields(t *testing.T) {
	t.Parallel()
	c := dial(t, metaqtest.Start(t).Addr())
	m := newMessage("orders", "Grüße, 世界")
	m.UserProperties = map[string]string{"größe": "世界 = 1", "traceparent": "00-ab"}
	s := m.GetSystemProperties()
	s.Tag, s.Keys, s.MessageGroup, s.TraceContext = new("paid"), []string{"a", "b"}, new("customer-7"), new("00-cd")
	s.BornHost, s.BornTimestamp, s.MessageType = "shop-1", timestamppb.New(time.UnixMilli(1_700_000_000_123)), v2.MessageType_FIFO
	s.DeliveryAttempt = new(int32(9))
	require.Equal(t, s.GetMessageId(), c.send(m).GetMessageId())

	got := c.receive(receiving("g", "orders"), 1)[0]
	want, stored := proto.CloneOf(m), got.GetSystemProperties()
	w := want.GetSystemProperties()
	w.BodyEncoding, w.DeliveryAttempt, w.QueueOffset = v2.Encoding_IDENTITY, new(int32(1)), new(int64(0))
	w.BodyDigest = &v2.Digest{Type: v2.DigestType_MD5, Checksum: fmt.Sprintf("%X", md5.Sum(m.GetBody()))} //nolint:gosec // see the import
	w.StoreTimestamp, w.StoreHost, w.QueueId, w.ReceiptHandle = stored.GetStoreTimestamp(), stored.GetStoreHost(), stored.GetQueueId(), stored.ReceiptHandle
	require.True(t, proto.Equal(want, got), "want %v\n got %v", want, got)
	c.ack("g", got)
	c.requireEmpty("g", "orders")
}

func TestCompressedBodiesArriveReadable(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c, text := dial(t, server.Addr()), strings.Repeat("many words ", 2000)
	classic, err := client.New(server.Addr())
	require.NoError(t, err)
	defer classic.Close()
	for _, kind := range []client.Compression{client.ZLIB, client.LZ4, client.ZSTD} {
		p, err := classic.Producer(client.Compress(kind, 1), client.ProducerGroup(fmt.Sprint("p", int(kind))))
		require.NoError(t, err)
		_, err = p.Send(t.Context(), &client.Message{Topic: "packed", Body: []byte(text)})
		require.NoError(t, err)
	}
	for _, writer := range []func(io.Writer) io.WriteCloser{
		func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }, func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) },
	} {
		var packed bytes.Buffer
		w := writer(&packed)
		io.WriteString(w, text)
		require.NoError(t, w.Close())
		m := newMessage("packed", packed.String())
		m.SystemProperties.BodyEncoding = v2.Encoding_GZIP
		c.send(m)
	}
	for _, m := range c.receive(receiving("g", "packed"), 5) {
		require.Equal(t, text, string(m.GetBody()))
		require.Equal(t, v2.Encoding_IDENTITY, m.GetSystemProperties().GetBodyEncoding())
	}
}

func TestARouteEchoesEndpointsAndCreatesNothing(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c := dial(t, server.Addr())
	balancer := &v2.Endpoints{Scheme: v2.AddressScheme_DOMAIN_NAME, Addresses: []*v2.Address{{Host: "mq.test", Port: 443}}}
	route, err := c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: named("later"), Endpoints: balancer})
	require.NoError(t, err)
	requireStatus(t, route.GetStatus(), v2.Code_OK)
	_, err = administrator(t, server.Addr()).Topic(t.Context(), "later")
	require.Error(t, err)

	c.send(newMessage("later", "x"))
	real, err := c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: named("later"), Endpoints: balancer})
	require.NoError(t, err)
	require.True(t, proto.Equal(route, real), "before %v\nafter %v", route, real)
	for i, q := range real.GetMessageQueues() {
		require.EqualValues(t, i, q.GetId())
		require.Equal(t, v2.Permission_READ_WRITE, q.GetPermission())
		require.True(t, proto.Equal(balancer, q.GetBroker().GetEndpoints()))
	}

	c = dial(t, metaqtest.Start(t, metaqtest.Setting("advertise", "grpc=[2001:db8::1]:9"), metaqtest.Setting("auto-create-topics", "false")).Addr())
	route, err = c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: named("later")})
	require.NoError(t, err)
	requireStatus(t, route.GetStatus(), v2.Code_TOPIC_NOT_FOUND, "auto-create-topics")
	requireStatus(t, c.trySend(newMessage("later", "x")).GetStatus(), v2.Code_TOPIC_NOT_FOUND)
}

func TestABatchHasAnEntryForEachMessage(t *testing.T) {
	t.Parallel()
	c := dial(t, metaqtest.Start(t).Addr())
	batch := []*v2.Message{newMessage("t", "first"), newMessage("t", ""), newMessage("t", "behind the failure"), newMessage("t", "other group")}
	for i, group := range []string{"a", "a", "a", "b"} {
		batch[i].SystemProperties.MessageGroup = &group
	}
	r := c.trySend(batch...)
	requireStatus(t, r.GetStatus(), v2.Code_MULTIPLE_RESULTS)
	for i, code := range []v2.Code{v2.Code_OK, v2.Code_MESSAGE_BODY_EMPTY, v2.Code_MESSAGE_BODY_EMPTY, v2.Code_OK} {
		requireStatus(t, r.GetEntries()[i].GetStatus(), code)
		require.Equal(t, batch[i].GetSystemProperties().GetMessageId(), r.GetEntries()[i].GetMessageId())
	}
	require.ElementsMatch(t, []string{"first", "other group"}, bodiesOf(c.receive(receiving("g", "t"), 2)))
}

func TestNamespacesAreThoseOfClassicClients(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	c, m := dial(t, server.Addr()), newMessage("t", "x")
	m.Topic.ResourceNamespace = "shop"
	c.send(m)
	require.Len(t, server.Messages("shop%t"), 1)
	node := dial(t, server.Addr()) // has the namespace only in its header
	node.header.Set("x-mq-namespace", "shop")
	node.ack("g", node.receive(receiving("g", "t"), 1)...)
	server.WaitLag("shop%g", "shop%t", 0)
}

func TestPullingAQueue(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	server.CreateTopic("t", 1)
	c, queue := dial(t, server.Addr()), &v2.MessageQueue{Topic: named("t")}
	for _, body := range []string{"a", "b", "c"} {
		c.send(newMessage("t", body))
	}
	for policy, want := range map[v2.QueryOffsetPolicy]int64{v2.QueryOffsetPolicy_BEGINNING: 0, v2.QueryOffsetPolicy_END: 3, v2.QueryOffsetPolicy_TIMESTAMP: 3} {
		r, err := c.QueryOffset(c.ctx(), &v2.QueryOffsetRequest{MessageQueue: queue, QueryOffsetPolicy: policy, Timestamp: timestamppb.New(time.Now().Add(time.Hour))})
		require.NoError(t, err)
		requireStatus(t, r.GetStatus(), v2.Code_OK)
		require.Equal(t, want, r.GetOffset(), policy)
	}
	pull := func(offset int64) (status *v2.Status, bodies []string, next int64) {
		stream, err := c.PullMessage(c.ctx(), &v2.PullMessageRequest{Group: named("g"), MessageQueue: queue, Offset: offset, BatchSize: 9, LongPollingTimeout: durationpb.New(0)})
		require.NoError(t, err)
		first, err := stream.Recv()
		for frame := first; err == nil; frame, err = stream.Recv() {
			next = frame.GetNextOffset()
			if frame.GetMessage() != nil {
				bodies = append(bodies, string(frame.GetMessage().GetBody()))
			}
		}
		require.ErrorIs(t, err, io.EOF)
		return first.GetStatus(), bodies, next
	}
	status, bodies, next := pull(1)
	requireStatus(t, status, v2.Code_OK)
	require.Equal(t, []any{[]string{"b", "c"}, int64(3)}, []any{bodies, next})
	status, _, _ = pull(3)
	requireStatus(t, status, v2.Code_MESSAGE_NOT_FOUND)
	status, _, _ = pull(9)
	requireStatus(t, status, v2.Code_ILLEGAL_OFFSET, "0 to 3")

	offset, err := c.GetOffset(c.ctx(), &v2.GetOffsetRequest{Group: named("g"), MessageQueue: queue})
	require.NoError(t, err)
	requireStatus(t, offset.GetStatus(), v2.Code_OFFSET_NOT_FOUND)
	updated, err := c.UpdateOffset(c.ctx(), &v2.UpdateOffsetRequest{Group: named("g"), MessageQueue: queue, Offset: 2})
	require.NoError(t, err)
	requireStatus(t, updated.GetStatus(), v2.Code_OK)
	offset, err = c.GetOffset(c.ctx(), &v2.GetOffsetRequest{Group: named("g"), MessageQueue: queue})
	require.NoError(t, err)
	require.EqualValues(t, 2, offset.GetOffset())
}

func halfMessage(topic, body string) *v2.Message {
	m := newMessage(topic, body)
	m.SystemProperties.MessageType = v2.MessageType_TRANSACTION
	return m
}

func (c *rawClient) end(topic, id string, resolution v2.TransactionResolution) *v2.Status {
	c.t.Helper()
	r, err := c.EndTransaction(c.ctx(), &v2.EndTransactionRequest{Topic: named(topic), TransactionId: id, Resolution: resolution})
	require.NoError(c.t, err)
	return r.GetStatus()
}

// What one node has handed out is used at another, after the leader that made it has died.
func TestHandlesHoldOnEveryNodeAfterAFailover(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, metaqtest.Setting("transaction-timeout", "1s"), metaqtest.Setting("transaction-check-interval", "1s"),
		metaqtest.Setting("transaction-check-max", "1000"))
	nodes := cluster.Nodes()
	doomed, producer, other := dial(t, nodes[0].Addr()), dial(t, nodes[1].Addr()), dial(t, nodes[2].Addr())
	stream, _ := producer.telemetry(producerSettings()) // without topics, as some clients send them
	const n = 12
	var recalls []string
	orphans := map[string]bool{}
	for i := range n {
		doomed.send(newMessage("plain", fmt.Sprint(i)))
		delayed := newMessage("delayed", "x")
		delayed.SystemProperties.DeliveryTimestamp = timestamppb.New(time.Now().Add(time.Hour))
		recalls = append(recalls, doomed.send(delayed).GetRecallHandle())
		orphan := halfMessage("paid", fmt.Sprint(i))
		orphan.SystemProperties.OrphanedTransactionRecoveryDuration = durationpb.New(time.Second)
		orphans[producer.send(orphan).GetMessageId()] = true
	}
	undone := producer.send(halfMessage("paid", "rolled back")).GetTransactionId()
	received := doomed.receive(receiving("g", "plain"), n)
	nodes[0].Kill()
	for _, shard := range cluster.Shards() {
		cluster.Leader(shard)
	}

	other.ack("g", received...)
	cluster.WaitLag("g", "plain", 0)
	for _, handle := range recalls {
		r, err := other.RecallMessage(other.ctx(), &v2.RecallMessageRequest{Topic: named("delayed"), RecallHandle: handle})
		require.NoError(t, err)
		requireStatus(t, r.GetStatus(), v2.Code_OK)
	}
	requireStatus(t, other.end("paid", undone, v2.TransactionResolution_ROLLBACK), v2.Code_OK)
	requireStatus(t, other.end("paid", undone, v2.TransactionResolution_ROLLBACK), v2.Code_OK)
	requireStatus(t, other.end("paid", undone, v2.TransactionResolution_COMMIT), v2.Code_BAD_REQUEST, "first decision counts")
	for len(orphans) > 0 {
		check := nextCommand(t, stream, (*v2.TelemetryCommand).GetRecoverOrphanedTransactionCommand)
		if id := check.GetMessage().GetSystemProperties().GetMessageId(); orphans[id] {
			require.Equal(t, "paid", check.GetMessage().GetTopic().GetName())
			requireStatus(t, other.end("paid", check.GetTransactionId(), v2.TransactionResolution_COMMIT), v2.Code_OK)
			delete(orphans, id)
		}
	}
	require.NotContains(t, bodiesOf(other.receive(receiving("g", "paid"), n)), "rolled back")
	other.requireEmpty("g", "paid")
}
