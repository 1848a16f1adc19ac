package torture

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// gRPC, by the generated stubs: the official clients take no dialer.

// heartbeatPause is that of the official clients.
const heartbeatPause = 10 * time.Second

func (a *actor) stub() v2.MessagingServiceClient {
	if a.channel == nil {
		dial := func(ctx context.Context, address string) (net.Conn, error) { return a.dial(ctx, "tcp", address) }
		a.channel = must(grpc.NewClient("passthrough:///"+nodeAlias+"1", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials())))
	}
	return v2.NewMessagingServiceClient(a.channel)
}

func (a *actor) closeChannel() {
	if a.channel != nil {
		_ = a.channel.Close() // it fails only if it is repeated
		a.channel = nil
	}
}

// signed adds the headers of a call.
func (a *actor) signed(ctx context.Context) context.Context {
	const date = "20260101T000000Z"
	mac := hmac.New(sha1.New, []byte(a.secret))
	mac.Write([]byte(date))
	return metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", a.name, "x-mq-language", "JAVA", "x-mq-date-time", date,
		"authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", a.user, mac.Sum(nil)))
}

// grpcResult interprets the answer of a call. After an error of the transport, the next call goes to another node.
func (a *actor) grpcResult(answer interface{ GetStatus() *v2.Status }, err error) result {
	if err != nil {
		a.closeChannel()
		return result{outcome: unknown, err: err}
	}
	status := answer.GetStatus()
	if status.GetCode() == v2.Code_OK {
		return result{outcome: succeeded}
	}
	r := result{outcome: refused, err: fmt.Errorf("%v: %s", status.GetCode(), status.GetMessage())}
	if status.GetCode() == v2.Code_PROXY_TIMEOUT {
		r.outcome = unknown
	} else if status.GetCode() == v2.Code_INVALID_RECEIPT_HANDLE {
		r.err = fmt.Errorf("%w: %s", errInvalidReceipt, status.GetMessage())
	}
	return r
}

var errInvalidReceipt = errors.New("the receipt is not valid")

func (t *topic) resource() *v2.Resource { return &v2.Resource{Name: t.name} }

func (g *group) resource() *v2.Resource { return &v2.Resource{Name: g.name} }

func (m *message) forGRPC() *v2.Message {
	system := &v2.SystemProperties{MessageId: m.id(), Tag: &m.tag, MessageType: v2.MessageType_NORMAL}
	switch {
	case m.delay > 0:
		system.MessageType, system.DeliveryTimestamp = v2.MessageType_DELAY, timestamppb.New(time.Now().Add(m.delay))
	case m.key != "":
		system.MessageType, system.MessageGroup = v2.MessageType_FIFO, &m.key
	case m.lite != "":
		system.MessageType, system.LiteTopic = v2.MessageType_LITE, &m.lite
	}
	return &v2.Message{Topic: m.topic.resource(), SystemProperties: system, Body: m.body(), UserProperties: m.properties()}
}

// sendGRPC returns no place, because the answer names no queue.
func (a *actor) sendGRPC(ctx context.Context, m *v2.Message) result {
	answer, err := a.stub().SendMessage(a.signed(ctx), &v2.SendMessageRequest{Messages: []*v2.Message{m}})
	r := a.grpcResult(answer, err)
	for _, entry := range answer.GetEntries() {
		r.spooled, r.handle = entry.GetOffset() < 0, entry.GetRecallHandle()+entry.GetTransactionId()
	}
	return r
}

// grpcReceiver receives as a client of the given type. announce, which may be nil, is called after each heartbeat.
func (a *actor) grpcReceiver(filter string, kind v2.ClientType, announce func(context.Context) error) receiver {
	var announced *grpc.ClientConn
	var nextHeartbeat time.Duration
	return func(ctx context.Context) ([]leased, error) {
		ctx, cancel := context.WithTimeout(a.signed(ctx), pollTime+callTime)
		defer cancel()
		stub := a.stub()
		if announced != a.channel || a.now() > nextHeartbeat {
			err := a.grpcResult(stub.Heartbeat(ctx, &v2.HeartbeatRequest{Group: a.group.resource(), ClientType: kind})).err
			if err == nil && announce != nil {
				err = announce(ctx)
			}
			if err != nil {
				return nil, err
			}
			announced, nextHeartbeat = a.channel, a.now()+heartbeatPause
		}
		return a.receiveGRPC(ctx, filter)
	}
}

func (a *actor) receiveGRPC(ctx context.Context, filter string) (list []leased, _ error) {
	requested := a.now()
	stream, err := a.stub().ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
		Group: a.group.resource(), MessageQueue: &v2.MessageQueue{Topic: a.topic.resource()}, BatchSize: popBatch,
		FilterExpression:  &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: filter},
		InvisibleDuration: durationpb.New(leaseTime), LongPollingTimeout: durationpb.New(pollTime), AutoRenew: a.group.renewed,
	})
	for err == nil {
		var answer *v2.ReceiveMessageResponse
		answer, err = stream.Recv()
		if status := answer.GetStatus(); status != nil && status.GetCode() != v2.Code_OK && status.GetCode() != v2.Code_MESSAGE_NOT_FOUND {
			return nil, a.grpcResult(answer, nil).err
		}
		if m := answer.GetMessage(); m != nil {
			list = append(list, a.grpcLease(m, requested))
		}
	}
	if errors.Is(err, io.EOF) {
		return list, nil
	}
	a.closeChannel()
	return nil, err // clients discard an incomplete answer
}

func (a *actor) grpcLease(m *v2.Message, requested time.Duration) leased {
	system, group, topic := m.GetSystemProperties(), a.group.resource(), a.topic.resource()
	got := arrival{
		body: m.GetBody(), padding: m.GetUserProperties()[paddingProperty],
		attempt: int(system.GetDeliveryAttempt()), requested: requested, lease: leaseTime,
	}
	if a.group.renewed {
		got.lease = 0
	}
	return leased{
		arrival: got,
		ack: func(ctx context.Context) error {
			entries := []*v2.AckMessageEntry{{MessageId: system.GetMessageId(), ReceiptHandle: system.GetReceiptHandle()}}
			return a.grpcResult(a.stub().AckMessage(a.signed(ctx), &v2.AckMessageRequest{Group: group, Topic: topic, Entries: entries})).err
		},
		release: func(ctx context.Context) error {
			return a.grpcResult(a.stub().ChangeInvisibleDuration(a.signed(ctx), &v2.ChangeInvisibleDurationRequest{
				Group: group, Topic: topic, ReceiptHandle: system.GetReceiptHandle(), InvisibleDuration: durationpb.New(releaseTime),
			})).err
		},
	}
}
