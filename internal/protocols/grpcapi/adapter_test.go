package grpcapi

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/message"
)

// scenarioDoor serves a gateway on a loopback port.
func scenarioDoor(t *testing.T, g *gateway.Gateway) (func(conformance.Peer) conformance.Client, func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	conns := frontend.NewListener(frontend.Protocol{Name: admission.GRPC, IdleTime: IdleTime}, frontend.Options{Gateway: g})
	s := New(Options{Listener: conns})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conns.Put(conn)
		}
	})
	return func(p conformance.Peer) conformance.Client { return dialOverGRPC(t, l.Addr(), g, p) },
		func() { l.Close(); cancel(); running.Wait() }
}

// overGRPC is the client of the scenarios. Where they prepare or inspect a queue in a way that gRPC lacks, it acts as a classic client would,
// through the gateway: sends to a chosen queue or with classic properties, send-backs, and reads of the stored records.
type overGRPC struct {
	v2.MessagingServiceClient
	conn    *grpc.ClientConn
	addr    netip.AddrPort
	catalog gateway.Catalog
	classic *gateway.Session
	peer    conformance.Peer
	reading sync.WaitGroup

	mu        sync.Mutex // guards the following
	id        string     // fixed by the first call
	telemetry v2.MessagingService_TelemetryClient
	answered  chan struct{} // one value for each frame of settings
}

var errInexpressible = errors.New("gRPC cannot express this request")

func dialOverGRPC(t *testing.T, addr net.Addr, g *gateway.Gateway, p conformance.Peer) *overGRPC {
	raw, err := net.Dial("tcp", addr.String())
	require.NoError(t, err)
	unused := make(chan net.Conn, 1)
	unused <- raw
	close(unused)
	conn, err := grpc.NewClient("passthrough:///scenario", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: time.Minute, Backoff: backoff.DefaultConfig}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)), grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if raw := <-unused; raw != nil {
				return raw, nil
			}
			return nil, net.ErrClosed
		}))
	require.NoError(t, err)
	conn.Connect()
	t.Cleanup(func() { raw.Close() })
	local := frontend.AddrPort(raw.LocalAddr())
	return &overGRPC{
		MessagingServiceClient: v2.NewMessagingServiceClient(conn), conn: conn, addr: local, catalog: g.Catalog(),
		classic: g.Open(broker.Identity{Protocol: admission.Classic, Addr: local}, nil), peer: p, answered: make(chan struct{}, 64),
	}
}

func (c *overGRPC) Addr() netip.AddrPort { return c.addr }

func (c *overGRPC) Disconnect() {
	c.conn.Close()
	c.reading.Wait()
}

// as adds the client ID to a call, which is the given one if this is the first call.
func (c *overGRPC) as(ctx context.Context, id string) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id == "" {
		c.id = id
	}
	return metadata.AppendToOutgoingContext(ctx, headerClientID, c.id)
}

func (c *overGRPC) named(ctx context.Context) context.Context { return c.as(ctx, c.addr.String()) }

// codedError is a status other than OK.
type codedError struct{ *v2.Status }

func (e codedError) Error() string { return e.GetMessage() }

func (e codedError) StandsFor(r refusal.Reason) bool {
	specific := []v2.Code{v2.Code_MESSAGE_BODY_TOO_LARGE, v2.Code_ILLEGAL_DELIVERY_TIME, v2.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE}
	return e.GetCode() == codeOfReason[r] || r == refusal.MessageIllegal && slices.Contains(specific, e.GetCode()) ||
		r == refusal.Internal && e.GetCode() == v2.Code_FORBIDDEN
}

func failureOf(response interface{ GetStatus() *v2.Status }, err error) error {
	if err == nil && response.GetStatus().GetCode() != v2.Code_OK {
		return codedError{response.GetStatus()}
	}
	return err
}

func resourceOf[T string | []byte](name T) *v2.Resource { return &v2.Resource{Name: string(name)} }

func queueOf(topic []byte, id int32) *v2.MessageQueue {
	return &v2.MessageQueue{Topic: resourceOf(topic), Id: id, Broker: &v2.Broker{Name: conformance.Shard}}
}

func filterOf(kind, text []byte) *v2.FilterExpression {
	if string(kind) == "SQL92" {
		return &v2.FilterExpression{Type: v2.FilterType_SQL, Expression: string(text)}
	}
	return &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: string(text)}
}

// messageFor is the message that an official client would make, or nil if it has no way to.
func (c *overGRPC) messageFor(r *sending.Request, body, properties []byte) *v2.Message {
	s := &v2.SystemProperties{MessageId: rand.Text(), BornTimestamp: timestamppb.New(time.UnixMilli(r.BornTime))}
	m := &v2.Message{Topic: resourceOf(r.Topic), Body: body, SystemProperties: s, UserProperties: map[string]string{}}
	for name, value := range message.Properties(properties) {
		text := string(value)
		n, notNumber := strconv.ParseInt(text, 10, 48)
		switch name := string(name); {
		case name == message.PropertyUniqueKey:
			s.MessageId = text
		case name == message.PropertyTags:
			s.Tag = &text
		case name == message.PropertyKeys:
			s.Keys = strings.Fields(text)
		case name == message.PropertyShardingKey:
			s.MessageGroup = &text
		case name == message.PropertyHalf:
			s.MessageType = v2.MessageType_TRANSACTION
		case name == message.PropertyWait, name == message.PropertyProducerGroup:
		case !sending.Reserved(name):
			m.UserProperties[name] = text
		case notNumber != nil || n < 0:
			return nil
		case name == message.PropertyPriority:
			s.Priority = new(int32(n))
		case name == message.PropertyCheckImmunityTime:
			s.OrphanedTransactionRecoveryDuration = &durationpb.Duration{Seconds: n}
		case name == message.PropertyTimerDeliverMs:
			s.DeliveryTimestamp = timestamppb.New(time.UnixMilli(n))
		case name == message.PropertyTimerDelayMs:
			s.DeliveryTimestamp = timestamppb.New(time.UnixMilli(c.catalog.Now() + n))
		case name == message.PropertyTimerDelaySec:
			s.DeliveryTimestamp = timestamppb.New(time.UnixMilli(c.catalog.Now() + 1000*n))
		default:
			return nil
		}
	}
	topic, _ := c.catalog.Topic(string(r.Topic))
	chosen := r.QueueID > 0 || r.QueueID == 0 && topic.WriteQueues > 1
	if len(body) == 0 || chosen && s.Priority == nil {
		return nil
	}
	return m
}

func (c *overGRPC) Send(ctx context.Context, r *sending.Request) (sending.Sent, error) {
	m := c.messageFor(r, r.Body, r.Properties)
	if m == nil || r.Batch || r.Flag != 0 || r.Reconsumed != 0 || r.SysFlag&^message.FlagTransactionPrepared != 0 {
		return c.classic.Send(ctx, conformance.Shard, r)
	}
	answer, err := c.SendMessage(c.named(ctx), &v2.SendMessageRequest{Messages: []*v2.Message{m}})
	if err := failureOf(answer, err); err != nil {
		return sending.Sent{}, err
	}
	e := answer.GetEntries()[0]
	sent := sending.Sent{Offset: message.QueueOffset(e.GetOffset()), Key: []byte(e.GetMessageId()), Handle: []byte(e.GetRecallHandle())}
	if id, err := parseTransactionID(e.GetTransactionId()); err == nil {
		sent.Positions = []message.Position{id.half}
	}
	return sent, nil
}

func (c *overGRPC) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	answer, err := c.RecallMessage(c.named(ctx), &v2.RecallMessageRequest{Topic: resourceOf(r.Topic), RecallHandle: r.Handle})
	return answer.GetMessageId(), failureOf(answer, err)
}

// topicOfProducers translates the scenarios' producer group PG, which sends to topic T. With gRPC, the group is the topic.
func topicOfProducers(group string) *v2.Resource {
	return resourceOf(strings.Replace(group, "PG", "T", 1))
}

func (c *overGRPC) End(ctx context.Context, r *transactions.EndRequest) error {
	return failureOf(c.EndTransaction(c.named(ctx), &v2.EndTransactionRequest{
		Topic: topicOfProducers(r.Group), TransactionId: transactionID{shard: conformance.Shard, half: r.Half, offset: r.Offset, check: r.Answer}.String(),
		Resolution: map[entry.Decision]v2.TransactionResolution{
			entry.Commit: v2.TransactionResolution_COMMIT, entry.Rollback: v2.TransactionResolution_ROLLBACK,
		}[r.Decision],
	}))
}

// recordOf is what a consumer can tell of the stored message.
func recordOf(m *v2.Message) message.Record {
	s := m.GetSystemProperties()
	r := message.Record{
		Topic: []byte(m.GetTopic().GetName()), Body: m.GetBody(), QueueID: s.GetQueueId(), QueueOffset: message.QueueOffset(s.GetQueueOffset()),
		ReconsumeTimes: s.GetDeliveryAttempt() - 1, BornTime: s.GetBornTimestamp().AsTime().UnixMilli(), StoreTime: s.GetStoreTimestamp().AsTime().UnixMilli(),
		BornHost: conformance.StoreHost, StoreHost: conformance.StoreHost,
	}
	r.Properties = encodeProperties(m.GetTopic().GetName(), m)
	return r
}

// frame is a part of the answer to a receive or a pull.
type frame interface {
	GetStatus() *v2.Status
	GetMessage() *v2.Message
}

// readFrames returns the messages and the last frame of an answer, and its status as an error.
func readFrames[F frame](stream interface{ Recv() (F, error) }, err error) (messages []*v2.Message, last F, _ error) {
	var frames []F
	for err == nil {
		if last, err = stream.Recv(); err == nil {
			frames = append(frames, last)
		}
	}
	if !errors.Is(err, io.EOF) || len(frames) < 2 {
		return nil, last, fmt.Errorf("after %d frames: %w", len(frames), err)
	}
	for _, f := range frames[1 : len(frames)-1] {
		messages = append(messages, f.GetMessage())
	}
	return messages, frames[len(frames)-1], failureOf(frames[0], nil)
}

func hasCode(err error, code v2.Code) bool {
	e, ok := errors.AsType[codedError](err)
	return ok && e.GetCode() == code
}

func (c *overGRPC) Receive(ctx context.Context, r *popping.Request) (got broker.Received, _ error) {
	if r.Order || r.QueueID >= 0 {
		return got, errInexpressible
	}
	messages, _, err := readFrames(c.ReceiveMessage(c.named(ctx), &v2.ReceiveMessageRequest{
		Group: resourceOf(r.Group), MessageQueue: queueOf(r.Topic, anyQueue), FilterExpression: filterOf(r.ExpressionType, r.Expression), BatchSize: r.Max,
		InvisibleDuration: durationpb.New(time.Duration(r.Invisible) * time.Millisecond), LongPollingTimeout: durationpb.New(r.Wait),
	}))
	if got.Full = hasCode(err, v2.Code_TOO_MANY_REQUESTS); got.Full || hasCode(err, v2.Code_MESSAGE_NOT_FOUND) {
		return got, nil
	}
	for _, m := range messages {
		receipt, bad := popping.ParseReceipt(string(r.Group), string(r.Topic), m.GetSystemProperties().GetReceiptHandle())
		record := recordOf(m)
		got.Messages, err = append(got.Messages, broker.Delivery{Record: record, Receipt: receipt, Attempts: record.ReconsumeTimes}), errors.Join(err, bad)
	}
	return got, err
}

func (c *overGRPC) Ack(ctx context.Context, receipts ...popping.Receipt) error {
	r := &v2.AckMessageRequest{Group: resourceOf(receipts[0].Group), Topic: resourceOf(receipts[0].Topic)}
	for _, receipt := range receipts {
		r.Entries = append(r.Entries, &v2.AckMessageEntry{ReceiptHandle: receipt.Text()})
	}
	return failureOf(c.AckMessage(c.named(ctx), r))
}

func (c *overGRPC) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	answer, err := c.ChangeInvisibleDuration(c.named(ctx), &v2.ChangeInvisibleDurationRequest{
		Group: resourceOf(r.Group), Topic: resourceOf(r.Topic), ReceiptHandle: r.Text(), InvisibleDuration: durationpb.New(d),
	})
	if err := failureOf(answer, err); err != nil {
		return r, err
	}
	return popping.ParseReceipt(string(r.Group), string(r.Topic), answer.GetReceiptHandle())
}

// Pull asks for the bounds of the queue too, which a classic answer has.
func (c *overGRPC) Pull(ctx context.Context, r *pulling.Request) (result pulling.Result, records []message.Record, _ error) {
	if string(r.Group) == "READER" || r.Max > popping.MaxPop { // a scenario inspects the queue
		return c.classic.Pull(ctx, conformance.Shard, r)
	}
	if !r.HasExpression || r.Commit >= 0 {
		return result, nil, errInexpressible
	}
	ctx, queue := c.named(ctx), queueOf(r.Topic, r.QueueID)
	messages, last, err := readFrames(c.PullMessage(ctx, &v2.PullMessageRequest{
		Group: resourceOf(r.Group), MessageQueue: queue, Offset: int64(r.Offset), BatchSize: r.Max,
		FilterExpression: filterOf(r.ExpressionType, r.Expression), LongPollingTimeout: durationpb.New(r.Suspend),
	}))
	outside := hasCode(err, v2.Code_ILLEGAL_OFFSET)
	if err != nil && !outside && !hasCode(err, v2.Code_MESSAGE_NOT_FOUND) {
		return result, nil, err
	}
	for _, m := range messages {
		records = append(records, recordOf(m))
	}
	low, noLow := c.QueryOffset(ctx, &v2.QueryOffsetRequest{MessageQueue: queue, QueryOffsetPolicy: v2.QueryOffsetPolicy_BEGINNING})
	high, noHigh := c.QueryOffset(ctx, &v2.QueryOffsetRequest{MessageQueue: queue, QueryOffsetPolicy: v2.QueryOffsetPolicy_END})
	result.Next, result.Min, result.Max = message.QueueOffset(last.GetNextOffset()), message.QueueOffset(low.GetOffset()), message.QueueOffset(high.GetOffset())
	switch {
	case len(records) > 0:
	case result.Max == 0:
		result.Status = pulling.NoMessageInQueue
	case outside && r.Offset < result.Min:
		result.Status = pulling.OffsetTooSmall
	case outside:
		result.Status = pulling.OffsetOverflowBadly
	case result.Next == r.Offset:
		result.Status = pulling.OffsetOverflowOne
	default:
		result.Status = pulling.NoMatchedMessage
	}
	return result, records, errors.Join(failureOf(low, noLow), failureOf(high, noHigh))
}

func (c *overGRPC) Commit(ctx context.Context, r *pulling.CommitRequest) (pulling.Committed, error) {
	err := failureOf(c.UpdateOffset(c.named(ctx), &v2.UpdateOffsetRequest{Group: resourceOf(r.Group), MessageQueue: queueOf(r.Topic, r.QueueID), Offset: int64(r.Offset)}))
	if hasCode(err, v2.Code_PRECONDITION_FAILED) {
		return pulling.CommitLate, nil
	}
	return pulling.CommitPending, err
}

func (c *overGRPC) Offset(ctx context.Context, r *broker.OffsetRequest) (message.QueueOffset, error) {
	if r.FromYoung {
		return 0, errInexpressible
	}
	answer, err := c.GetOffset(c.named(ctx), &v2.GetOffsetRequest{Group: resourceOf(r.Group), MessageQueue: queueOf(r.Topic, r.QueueID)})
	return message.QueueOffset(answer.GetOffset()), failureOf(answer, err)
}

func (c *overGRPC) SendBack(ctx context.Context, r *retries.Request) error {
	return c.classic.SendBack(ctx, conformance.Shard, r)
}

// settingsFor describes one consumer, or a producer.
func settingsFor(h *clients.Heartbeat) *v2.Settings {
	if len(h.Consumers) == 0 {
		topics := []*v2.Resource{topicOfProducers(h.Producers[0]), resourceOf(h.Producers[0])} // scenarios count the members of the second
		return &v2.Settings{PubSub: &v2.Settings_Publishing{Publishing: &v2.Publishing{Topics: topics}}}
	}
	s := &v2.Subscription{Group: resourceOf(h.Consumers[0].Group)}
	for _, sub := range h.Consumers[0].Subscriptions {
		if !message.IsRetryTopic(sub.Topic) {
			s.Subscriptions = append(s.Subscriptions, &v2.SubscriptionEntry{Topic: resourceOf(sub.Topic), Expression: filterOf([]byte(sub.Type), []byte(sub.Expression))})
		}
	}
	return &v2.Settings{PubSub: &v2.Settings_Subscription{Subscription: s}}
}

// Heartbeat sends settings, awaits the server's, and sends a heartbeat. Scenarios call it from one goroutine.
func (c *overGRPC) Heartbeat(ctx context.Context, h *clients.Heartbeat) (err error) {
	if len(h.Consumers) > 1 || len(h.Consumers) == 1 && h.Consumers[0].Model == clients.Broadcasting {
		return errInexpressible
	}
	ctx = c.as(ctx, h.ClientID)
	if c.telemetry == nil {
		if c.telemetry, err = c.Telemetry(ctx); err != nil {
			return err
		}
		c.reading.Go(c.readCommands)
	}
	settings := settingsFor(h)
	if err := c.telemetry.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}); err != nil {
		return err
	}
	if _, open := <-c.answered; !open {
		return io.ErrUnexpectedEOF
	}
	return failureOf(c.MessagingServiceClient.Heartbeat(ctx, &v2.HeartbeatRequest{Group: settings.GetSubscription().GetGroup()}))
}

func (c *overGRPC) readCommands() {
	defer close(c.answered)
	for command, err := c.telemetry.Recv(); err == nil; command, err = c.telemetry.Recv() {
		if check := command.GetRecoverOrphanedTransactionCommand(); check != nil {
			id, _ := parseTransactionID(check.GetTransactionId()) // a scenario compares it
			record := recordOf(check.GetMessage())
			c.peer.CheckTransaction(&clients.TransactionCheck{
				Half: id.half, Offset: id.offset, Key: check.GetMessage().GetSystemProperties().GetMessageId(), Record: message.AppendRecord(nil, &record),
			})
		} else if command.GetSettings() != nil {
			c.answered <- struct{}{}
		}
	}
}

func (c *overGRPC) Unregister(ctx context.Context, _, _, group string) error {
	return failureOf(c.NotifyClientTermination(c.named(ctx), &v2.NotifyClientTerminationRequest{Group: resourceOf(group)}))
}

func (*overGRPC) Partners(context.Context, string) ([]string, error) { return nil, errInexpressible }

func (*overGRPC) Lock(context.Context, string, string, []clients.QueueID) ([]clients.QueueID, error) {
	return nil, errInexpressible
}

func (*overGRPC) Unlock(context.Context, string, string, []clients.QueueID) error {
	return errInexpressible
}
