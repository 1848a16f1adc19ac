package guards

import (
	"context"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // what the protocol asks for
	"errors"
	"fmt"
	"io"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/message"
)

// stub is a gRPC connection of a cell.
type stub struct {
	v2.MessagingServiceClient
	*cell
	ctx      context.Context
	resource *v2.Resource // the topic, and the group
}

// overGRPC calls f with a new connection.
func (c *cell) overGRPC(as credential, f func(stub) (string, error)) (string, error) {
	transport := insecure.NewCredentials()
	if as.encryption != nil {
		transport = credentials.NewTLS(as.encryption)
	}
	conn, err := grpc.NewClient("passthrough:///"+c.follower, grpc.WithTransportCredentials(transport), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	header := metadata.Pairs("x-mq-client-id", as.user+"@"+c.name, "x-mq-language", "JAVA")
	if as.keyID != "" {
		const date = "20260101T000000Z"
		mac := hmac.New(sha1.New, []byte(secret))
		mac.Write([]byte(date))
		header.Set("x-mq-date-time", date)
		header.Set("authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", as.user, mac.Sum(nil)))
	}
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(c.ctx(), header), patience)
	defer cancel()
	return f(stub{v2.NewMessagingServiceClient(conn), c, ctx, &v2.Resource{Name: c.name}})
}

type withStatus interface{ GetStatus() *v2.Status }

func statusOf(answer withStatus, err error) (string, error) {
	if s := answer.GetStatus(); err == nil && s != nil && s.GetCode() != v2.Code_OK && s.GetCode() != v2.Code_MESSAGE_NOT_FOUND {
		err = fmt.Errorf("%v: %s", s.GetCode(), s.GetMessage())
	}
	return "", err
}

// messageOf reads a stream of answers, and returns the body of its message. It keeps the receipt.
func messageOf[A interface {
	withStatus
	GetMessage() *v2.Message
}](c *cell, next func() (A, error)) (body string, _ error) {
	for {
		answer, err := next()
		if _, err := statusOf(answer, err); errors.Is(err, io.EOF) {
			return body, nil
		} else if err != nil {
			return body, err
		}
		if m := answer.GetMessage(); m != nil {
			body, c.handle = string(m.GetBody()), m.GetSystemProperties().GetReceiptHandle()
		}
	}
}

func (s stub) queue() *v2.MessageQueue {
	return &v2.MessageQueue{Topic: s.resource, Broker: &v2.Broker{Name: shard}}
}

// send sends the cell's message, and keeps the handle of a delayed message or the ID of a transaction.
func (s stub) send(kind v2.MessageType) (string, error) {
	system := &v2.SystemProperties{MessageId: s.name, Keys: []string{s.name}, MessageType: kind}
	switch kind {
	case v2.MessageType_DELAY:
		system.DeliveryTimestamp = &timestamppb.Timestamp{Seconds: now()/1000 + 3600}
	case v2.MessageType_LITE:
		system.LiteTopic = new("room")
	}
	answer, err := s.SendMessage(s.ctx, &v2.SendMessageRequest{Messages: []*v2.Message{{Topic: s.resource, SystemProperties: system, Body: []byte(s.body()), UserProperties: s.claims()}}})
	for _, sent := range answer.GetEntries() {
		s.handle = sent.GetTransactionId()
		if kind == v2.MessageType_DELAY {
			s.handle = sent.GetRecallHandle()
		}
	}
	return statusOf(answer, err)
}

// sendSeveral makes a request whose messages the gateway merges into a batch.
func (s stub) sendSeveral() (string, error) {
	m := &v2.Message{Topic: s.resource, SystemProperties: &v2.SystemProperties{MessageId: s.name, Keys: []string{s.name}, MessageType: v2.MessageType_NORMAL}, Body: []byte(s.body()), UserProperties: s.claims()}
	return statusOf(s.SendMessage(s.ctx, &v2.SendMessageRequest{Messages: []*v2.Message{m, m}}))
}

func sending(kind v2.MessageType) func(stub) (string, error) {
	return func(s stub) (string, error) { return s.send(kind) }
}

func (s stub) receive() (string, error) {
	stream, err := s.ReceiveMessage(s.ctx, &v2.ReceiveMessageRequest{
		Group: s.resource, MessageQueue: s.queue(), BatchSize: 1, InvisibleDuration: durationpb.New(invisible), LongPollingTimeout: durationpb.New(s.wait),
	})
	if err != nil {
		return "", err
	}
	return messageOf(s.cell, stream.Recv)
}

func (s stub) receiveLite() (string, error) {
	if _, err := statusOf(s.SyncLiteSubscription(s.ctx, &v2.SyncLiteSubscriptionRequest{
		Action: v2.LiteSubscriptionAction_PARTIAL_ADD, Group: s.resource, Topic: s.resource, LiteTopicSet: []string{"room"},
		OffsetOption: &v2.OffsetOption{OffsetType: &v2.OffsetOption_Policy_{Policy: v2.OffsetOption_MIN}},
	})); err != nil {
		return "", err
	}
	close(s.began)
	return s.receive()
}

func (s stub) pull() (string, error) {
	stream, err := s.PullMessage(s.ctx, &v2.PullMessageRequest{Group: s.resource, MessageQueue: s.queue(), BatchSize: 1, LongPollingTimeout: durationpb.New(s.wait)})
	if err != nil {
		return "", err
	}
	return messageOf(s.cell, stream.Recv)
}

// byRoot is a preparation over gRPC.
func byRoot(f func(stub) (string, error)) func(*cell) {
	return func(c *cell) { c.must(c.overGRPC(root, f)) }
}

// leased is received for gRPC.
func leased(c *cell) {
	plain(c)
	c.eventually("a message", func() bool { return c.must(c.overGRPC(root, stub.receive)) != "" })
}

func method(name string, traits trait, needs right, prepare func(*cell), act func(stub) (string, error)) *way {
	return &way{entry: "gRPC " + name, traits: traits | overGRPC, needs: needs, prepare: prepare, act: func(c *cell) (string, error) { return c.overGRPC(c.as, act) }}
}

func grpcWays() []*way {
	const reader, consumer = delivers | namesGroup | waits, settles | namesGroup
	return []*way{
		method("SendMessage", stores, publish, nothing, sending(v2.MessageType_NORMAL)),
		method("SendMessage", stores, publish, nothing, sending(v2.MessageType_DELAY)).with("delayed", isDelayed),
		method("SendMessage", stores, publish, nothing, sending(v2.MessageType_TRANSACTION)).with("in a transaction", isHalf),
		method("SendMessage", stores, publish, nothing, sending(v2.MessageType_LITE)).with("to a lite topic", isInLite),
		method("SendMessage", stores, publish, nothing, stub.sendSeveral).with("with several messages", nil),
		method("ReceiveMessage", reader, subscribe, plain, stub.receive),
		method("SyncLiteSubscription", reader|uncounted, subscribe, inLite, stub.receiveLite).with("and ReceiveMessage", nil),
		method("PullMessage", reader, subscribe, plain, stub.pull),
		method("EndTransaction", settles, publish, byRoot(sending(v2.MessageType_TRANSACTION)), func(s stub) (string, error) {
			return statusOf(s.EndTransaction(s.ctx, &v2.EndTransactionRequest{Topic: s.resource, MessageId: s.name, TransactionId: s.handle, Resolution: v2.TransactionResolution_COMMIT}))
		}),
		method("RecallMessage", settles, publish, delayed, func(s stub) (string, error) {
			return statusOf(s.RecallMessage(s.ctx, &v2.RecallMessageRequest{Topic: s.resource, RecallHandle: s.handle}))
		}).with("", isRecalled),
		method("AckMessage", consumer, subscribe, leased, func(s stub) (string, error) {
			return statusOf(s.AckMessage(s.ctx, &v2.AckMessageRequest{Group: s.resource, Topic: s.resource, Entries: []*v2.AckMessageEntry{{MessageId: s.name, ReceiptHandle: s.handle}}}))
		}),
		method("ChangeInvisibleDuration", consumer, subscribe, leased, func(s stub) (string, error) {
			return statusOf(s.ChangeInvisibleDuration(s.ctx, &v2.ChangeInvisibleDurationRequest{
				Group: s.resource, Topic: s.resource, ReceiptHandle: s.handle, InvisibleDuration: durationpb.New(invisible),
			}))
		}),
		method("ForwardMessageToDeadLetterQueue", consumer, subscribe, leased, func(s stub) (string, error) {
			return statusOf(s.ForwardMessageToDeadLetterQueue(s.ctx, &v2.ForwardMessageToDeadLetterQueueRequest{Group: s.resource, Topic: s.resource, ReceiptHandle: s.handle}))
		}),
		method("SendMessage", consumer|reports, subscribe, leased, func(s stub) (string, error) {
			return statusOf(s.SendMessage(s.ctx, &v2.SendMessageRequest{Messages: []*v2.Message{{
				Topic: &v2.Resource{Name: message.RetryTopic(s.name)}, UserProperties: map[string]string{failure.PropertyID: s.name},
			}}}))
		}).with("as a report", nil),
		method("UpdateOffset", consumer, subscribe, plain, func(s stub) (string, error) {
			return statusOf(s.UpdateOffset(s.ctx, &v2.UpdateOffsetRequest{Group: s.resource, MessageQueue: s.queue(), Offset: 1}))
		}),
	}
}
