package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	pollTime   = 500 * time.Millisecond
	leaseTime  = 5 * time.Minute
	retryPause = 100 * time.Millisecond
	liteTopic  = "room"
	liteQueue  = "%LMQ%$STORED$" + liteTopic
)

// consumerKind is a way to consume.
type consumerKind struct {
	name       string
	groupFlags string
	mark       func(system *v2.SystemProperties, body string) // makes a message one of this kind; may be nil
	run        func(context.Context, *cell) error             // until the context ends, or an error
}

var (
	pushKind      = &consumerKind{name: "push", run: pushing()}
	orderedKind   = &consumerKind{name: "ordered", run: pushing(client.Ordered(), client.MaxAttempts(2))}
	broadcastKind = &consumerKind{name: "broadcast", run: pushing(client.Broadcast())}
	popKind       = &consumerKind{name: "pop", run: receivingByPop}
	grpcKind      = &consumerKind{name: "gRPC", run: receivingByGRPC}
	fifoKind      = &consumerKind{name: "FIFO", groupFlags: "--orderly", run: receivingByGRPC, mark: func(s *v2.SystemProperties, body string) {
		s.MessageType, s.MessageGroup = v2.MessageType_FIFO, &body
	}}
	liteKind = &consumerKind{name: "lite", groupFlags: "--attribute lite.bind.topic=NAME", run: receivingLite, mark: func(s *v2.SystemProperties, _ string) {
		s.MessageType, s.LiteTopic = v2.MessageType_LITE, new(liteTopic)
	}}
	httpKind      = &consumerKind{name: "HTTP", run: receivingByHTTP}
	kafkaKind     = &consumerKind{name: "Kafka", run: func(ctx context.Context, c *cell) error { return fetching(ctx, c, true) }}
	assigningKind = &consumerKind{name: "Kafka-assign", run: func(ctx context.Context, c *cell) error { return fetching(ctx, c, false) }}

	consumerKinds = []*consumerKind{pushKind, orderedKind, broadcastKind, popKind, fifoKind, liteKind, grpcKind, httpKind, kafkaKind, assigningKind}
)

func (c *cell) connect() (*client.Client, error) {
	return client.New(c.follower, client.WithName(c.name), client.WithLogger(slog.New(slog.DiscardHandler)), client.WithTimeout(cellPatience))
}

func pushing(options ...client.ConsumerOption) func(context.Context, *cell) error {
	return func(ctx context.Context, c *cell) error {
		conn, err := c.connect()
		if err != nil {
			return err
		}
		defer conn.Close()
		handle := func(ctx context.Context, d *client.Delivery) error { return c.handle(ctx, string(d.Body)) }
		all := append([]client.ConsumerOption{client.Subscribe(c.stored, "*"), client.FromFirst(), client.CommitEvery(pollTime), client.Grace(pollTime)}, options...)
		consumer, err := conn.Consumer(c.stored, handle, all...)
		if err != nil {
			return err
		}
		<-ctx.Done()
		return consumer.Close()
	}
}

// finishAll finishes the messages of an answer side by side. One after the other, a busy machine would fail fewer of them in 30 s than a
// breaker needs.
func finishAll[M any](messages []M, finish func(M) error) error {
	failures := make([]error, len(messages))
	var running sync.WaitGroup
	for i, m := range messages {
		running.Go(func() { failures[i] = finish(m) })
	}
	running.Wait()
	return errors.Join(failures...)
}

func receivingByPop(ctx context.Context, c *cell) error {
	conn, err := c.connect()
	if err != nil {
		return err
	}
	defer conn.Close()
	receiver, err := conn.Receiver(c.stored, client.Subscribe(c.stored, "*"), client.Invisible(leaseTime))
	if err != nil {
		return err
	}
	defer receiver.Close()
	for {
		deliveries, err := receiver.Receive(ctx, 32)
		err = errors.Join(err, finishAll(deliveries, func(d *client.Delivery) error {
			if failure := c.handle(ctx, string(d.Body)); failure != nil {
				return receiver.Fail(ctx, d, client.RetryAfter(retryPause, failure))
			}
			return receiver.Ack(ctx, d)
		}))
		if err != nil {
			return err
		}
	}
}

func receivingByHTTP(ctx context.Context, c *cell) error {
	post := func(verb, query string, in, out any) error {
		return c.api.Do(ctx, http.MethodPost, fmt.Sprintf("/topics/%s/%s?group=%[1]s%[3]s", c.name, verb, query), in, out)
	}
	for {
		type item struct{ Receipt, Body string }
		var got manage.Page[item]
		err := post("receive", fmt.Sprintf("&max=32&wait=5s&invisible=%v", leaseTime), nil, &got)
		err = errors.Join(err, finishAll(got.Items, func(d item) error {
			if c.handle(ctx, d.Body) != nil {
				return post("extend", fmt.Sprintf("&invisible=%v", retryPause), map[string]string{"receipt": d.Receipt}, nil)
			}
			return post("ack", "", map[string][]string{"receipts": {d.Receipt}}, nil)
		}))
		if err != nil {
			return err
		}
		if c.receivesOnce && len(got.Items) > 0 {
			<-ctx.Done()
			return nil
		}
	}
}

func grpcError(answer interface{ GetStatus() *v2.Status }, err error) error {
	if s := answer.GetStatus(); err == nil && s != nil && s.GetCode() != v2.Code_OK && s.GetCode() != v2.Code_MESSAGE_NOT_FOUND {
		return fmt.Errorf("%v: %s", s.GetCode(), s.GetMessage())
	}
	return err
}

// grpcConsumer is a simple consumer with a telemetry stream.
type grpcConsumer struct {
	*cell
	resource *v2.Resource // the topic, and the group
}

func receivingByGRPC(ctx context.Context, c *cell) error {
	return grpcConsumer{c, &v2.Resource{Name: c.stored}}.run(ctx, v2.ClientType_SIMPLE_CONSUMER)
}

func receivingLite(ctx context.Context, c *cell) error {
	return grpcConsumer{c, &v2.Resource{Name: c.stored}}.run(ctx, v2.ClientType_LITE_SIMPLE_CONSUMER)
}

func (g grpcConsumer) run(ctx context.Context, kind v2.ClientType) error {
	ctx, cancel := context.WithCancel(g.grpcContext(ctx, "consumer"))
	defer cancel()
	err := g.introduce(ctx, kind)
	if err == nil && kind == v2.ClientType_LITE_SIMPLE_CONSUMER {
		err = grpcError(g.grpc.SyncLiteSubscription(ctx, &v2.SyncLiteSubscriptionRequest{
			Action: v2.LiteSubscriptionAction_PARTIAL_ADD, Group: g.resource, Topic: g.resource, LiteTopicSet: []string{liteTopic},
		}))
	}
	for tick := time.Tick(retryPause); err == nil && ctx.Err() == nil; {
		if failure := g.receive(ctx); failure != nil { // as the official clients do, the consumer stays a member
			g.mu.Lock()
			g.trouble = failure
			g.mu.Unlock()
			<-tick
		}
	}
	return err
}

// introduce sends the settings. Like the official simple consumers, the client then refuses the server's questions.
func (g grpcConsumer) introduce(ctx context.Context, kind v2.ClientType) error {
	stream, err := g.grpc.Telemetry(ctx)
	if err != nil {
		return err
	}
	subscription := &v2.Subscription{Group: g.resource, Subscriptions: []*v2.SubscriptionEntry{
		{Topic: g.resource, Expression: &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"}},
	}}
	settings := &v2.Settings{ClientType: &kind, PubSub: &v2.Settings_Subscription{Subscription: subscription}}
	if err := stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}); err != nil {
		return err
	}
	if _, err := stream.Recv(); err != nil {
		return err
	}
	go func() {
		for command, err := stream.Recv(); err == nil; command, err = stream.Recv() {
			if verify := command.GetVerifyMessageCommand(); verify != nil {
				_ = stream.Send(&v2.TelemetryCommand{
					Status:  &v2.Status{Code: v2.Code_NOT_IMPLEMENTED},
					Command: &v2.TelemetryCommand_VerifyMessageResult{VerifyMessageResult: &v2.VerifyMessageResult{Nonce: verify.GetNonce()}},
				})
			}
		}
	}()
	return nil
}

func (g grpcConsumer) receive(ctx context.Context) error {
	stream, err := g.grpc.ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
		Group: g.resource, MessageQueue: &v2.MessageQueue{Topic: g.resource, Broker: &v2.Broker{Name: messageShard}}, BatchSize: 32,
		InvisibleDuration: durationpb.New(leaseTime), LongPollingTimeout: durationpb.New(5 * time.Second),
	})
	var messages []*v2.Message
	for err == nil {
		var answer *v2.ReceiveMessageResponse
		answer, err = stream.Recv()
		err = grpcError(answer, err)
		if answer.GetMessage() != nil {
			messages = append(messages, answer.GetMessage())
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(err, finishAll(messages, func(m *v2.Message) error { return g.finish(ctx, m) }))
}

func (g grpcConsumer) finish(ctx context.Context, m *v2.Message) error {
	system := m.GetSystemProperties()
	if g.handle(ctx, string(m.GetBody())) != nil {
		return grpcError(g.grpc.ChangeInvisibleDuration(ctx, &v2.ChangeInvisibleDurationRequest{
			Group: g.resource, Topic: g.resource, ReceiptHandle: system.GetReceiptHandle(), InvisibleDuration: durationpb.New(retryPause), LiteTopic: system.LiteTopic,
		}))
	}
	entry := &v2.AckMessageEntry{MessageId: system.GetMessageId(), ReceiptHandle: system.GetReceiptHandle(), LiteTopic: system.LiteTopic}
	return grpcError(g.grpc.AckMessage(ctx, &v2.AckMessageRequest{Group: g.resource, Topic: g.resource, Entries: []*v2.AckMessageEntry{entry}}))
}

// kafkaConsumer reads partition 0, and commits after each fetch.
type kafkaConsumer struct {
	*cell
	coordinator, leader *kafkatest.Conn
	member              string
	generation          int32
}

func kafkaError(result int16) error {
	if result == 0 {
		return nil
	}
	return code.Code(result)
}

// fetching consumes as a member of the group, or assigns the partition to itself.
func fetching(ctx context.Context, c *cell, joins bool) (err error) {
	k := &kafkaConsumer{cell: c, generation: -1}
	if k.coordinator, err = kafkatest.Dial(c.kafkaLeader(controlShard)); err != nil {
		return err
	}
	defer k.coordinator.Close()
	if k.leader, err = kafkatest.Dial(c.kafkaLeader(messageShard)); err != nil {
		return err
	}
	defer k.leader.Close()
	if !joins {
		return k.read(ctx, true, func() error { return nil })
	}
	defer k.leave()
	for err = code.RebalanceInProgress; errors.Is(err, code.RebalanceInProgress); {
		if err = k.join(); err == nil {
			err = k.read(ctx, c.assigned.Load(), k.heartbeat)
		}
	}
	return err
}

func (k *kafkaConsumer) join() error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{k.name}}
	joined, err := k.coordinator.Join(&kmsg.JoinGroupRequest{
		Group: k.name, MemberID: k.member, SessionTimeoutMillis: int32(leaseTime.Milliseconds()), RebalanceTimeoutMillis: 5000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	if err != nil || joined.ErrorCode != 0 {
		return cmp.Or(err, errors.New("the join is refused"))
	}
	k.member, k.generation = joined.MemberID, joined.Generation
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: k.name, Partitions: []int32{0}}}}
	synced, err := kafkatest.Do[*kmsg.SyncGroupResponse](k.coordinator, &kmsg.SyncGroupRequest{
		Group: k.name, MemberID: k.member, Generation: k.generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: k.member, MemberAssignment: assignment.AppendTo(nil)}},
	})
	if err != nil {
		return err
	}
	err = cmp.Or(kafkaError(synced.ErrorCode), assignment.ReadFrom(synced.MemberAssignment))
	k.assigned.Store(len(assignment.Topics) > 0)
	return err
}

func (k *kafkaConsumer) heartbeat() error {
	answer, err := kafkatest.Do[*kmsg.HeartbeatResponse](k.coordinator, &kmsg.HeartbeatRequest{Group: k.name, MemberID: k.member, Generation: k.generation})
	if err != nil {
		return err
	}
	return kafkaError(answer.ErrorCode)
}

func (k *kafkaConsumer) leave() {
	_, _ = kafkatest.Do[*kmsg.LeaveGroupResponse](k.coordinator, &kmsg.LeaveGroupRequest{Group: k.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: k.member}}})
}

// read goes on at the group's offset until a heartbeat fails.
func (k *kafkaConsumer) read(ctx context.Context, assigned bool, heartbeat func() error) error {
	offset, err := k.committed()
	for tick := time.Tick(retryPause); err == nil; err = cmp.Or(err, ctx.Err(), heartbeat()) {
		<-tick
		if assigned {
			offset, err = k.poll(ctx, offset)
		}
	}
	return err
}

func (k *kafkaConsumer) committed() (int64, error) {
	answer, err := kafkatest.Do[*kmsg.OffsetFetchResponse](k.coordinator, &kmsg.OffsetFetchRequest{
		Version: 7, Group: k.name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: k.name, Partitions: []int32{0}}},
	})
	if err != nil || answer.ErrorCode != 0 {
		return 0, cmp.Or(err, errors.New("the offset is not given"))
	}
	return max(answer.Topics[0].Partitions[0].Offset, 0), nil
}

func (k *kafkaConsumer) poll(ctx context.Context, offset int64) (next int64, _ error) {
	request := kafkatest.Fetch(k.name, 0, offset)
	request.MaxWaitMillis = int32(pollTime.Milliseconds())
	fetched, err := kafkatest.Do[*kmsg.FetchResponse](k.leader, request)
	if err != nil {
		return offset, err
	}
	partition := fetched.Topics[0].Partitions[0]
	records, next, err := kafkatest.Parse(partition.RecordBatches)
	if err = cmp.Or(kafkaError(partition.ErrorCode), err); err != nil || len(records) == 0 {
		return offset, err
	}
	for _, r := range records {
		_ = k.handle(ctx, string(r.Value)) // the protocol has no way to report a failure
	}
	committed, err := kafkatest.Do[*kmsg.OffsetCommitResponse](k.coordinator, &kmsg.OffsetCommitRequest{
		Group: k.name, MemberID: k.member, Generation: k.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: k.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: next}}}},
	})
	if err != nil {
		return next, err
	}
	return next, kafkaError(committed.Topics[0].Partitions[0].ErrorCode)
}
