package grpcapi

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Administrators read a client's answers in the form of the classic protocol, so the methods here answer in that form.

var (
	_ gateway.TransactionChecker = (*client)(nil)
	_ gateway.Inspectable        = (*client)(nil)
)

// OffsetsReset implements [gateway.Peer]. gRPC consumers keep no offsets.
func (*client) OffsetsReset(*clients.ClientReset) {}

// ConsumerOffsets implements [gateway.Inspectable].
func (*client) ConsumerOffsets(context.Context, string, string) (map[int32]message.QueueOffset, error) {
	return nil, errors.New("a gRPC consumer keeps no offsets: those of its group are on the server")
}

// CheckTransaction implements [gateway.TransactionChecker].
func (c *client) CheckTransaction(check *clients.TransactionCheck) {
	m, err := c.storedMessage(check.Record)
	if err != nil {
		c.server.log.Error("a half message cannot be read for a check", "shard", check.Broker, "position", int64(check.Half), "error", err)
		return
	}
	id := transactionID{shard: check.Broker, half: check.Half, offset: check.Offset, check: true}
	c.telemetry().send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_RecoverOrphanedTransactionCommand{
		RecoverOrphanedTransactionCommand: &v2.RecoverOrphanedTransactionCommand{Message: m, TransactionId: id.String()},
	}})
}

// storedMessage translates a record, which the result refers to.
func (c *client) storedMessage(stored []byte) (*v2.Message, error) {
	var r message.Record
	if _, err := r.Parse(stored); err != nil {
		return nil, err
	}
	return messageOf(nil, c.resource(validText(r.Topic)), &r), nil
}

// RunningInfo implements [gateway.Inspectable]. Only the stacks are asked for; the rest is known from the settings.
func (c *client) RunningInfo(ctx context.Context, _, _ string, stacks bool) (clients.Told, error) {
	c.mu.Lock()
	s, release, consumers := c.settings, c.heartbeat.Release, c.heartbeat.Consumers
	c.mu.Unlock()
	subscriptions := []protocol.SubscriptionData{}
	for _, consumer := range consumers {
		for _, sub := range consumer.Subscriptions { // without the version, which tools would take for a difference between members
			subscriptions = append(subscriptions, protocol.SubscriptionData{Topic: sub.Topic, ExpressionType: sub.Type, SubString: sub.Expression, CodeSet: []int32{}, TagsSet: []string{}})
		}
	}
	info := protocol.ConsumerRunningInfo{
		Properties: map[string]string{
			"protocol": "grpc", "clientType": s.GetClientType().String(), "language": c.language, "version": release,
			"platform": s.GetUserAgent().GetPlatform(), "hostname": s.GetUserAgent().GetHostname(), "PROP_CONSUME_TYPE": "CONSUME_POP",
			"PROP_CONSUMER_START_TIMESTAMP": strconv.FormatInt(c.began.UnixMilli(), 10),
		},
		MqTable: protocol.Raw("{}"), MqPopTable: protocol.Raw("{}"), StatusTable: protocol.Raw("{}"), SubscriptionSet: protocol.AppendJSON(nil, subscriptions),
	}
	if stacks {
		nonce := rand.Text()
		got, err := c.ask(ctx, nonce, &v2.TelemetryCommand{Command: &v2.TelemetryCommand_PrintThreadStackTraceCommand{
			PrintThreadStackTraceCommand: &v2.PrintThreadStackTraceCommand{Nonce: nonce},
		}})
		if err != nil {
			return unanswered(err)
		}
		if info.Jstack = got.GetThreadStackTrace().GetThreadStackTrace(); info.Jstack == "" {
			return unsupported("thread dumps", got), nil
		}
	}
	return clients.Told{Body: protocol.AppendJSON(nil, &info)}, nil
}

// ConsumeNow implements [gateway.Inspectable].
func (c *client) ConsumeNow(ctx context.Context, direct *clients.DirectMessage) (clients.Told, error) {
	m, err := c.storedMessage(direct.Record)
	if err != nil {
		return clients.Told{}, err
	}
	nonce, began := rand.Text(), time.Now()
	got, err := c.ask(ctx, nonce, &v2.TelemetryCommand{Command: &v2.TelemetryCommand_VerifyMessageCommand{
		VerifyMessageCommand: &v2.VerifyMessageCommand{Nonce: nonce, Message: m},
	}})
	if err != nil {
		return unanswered(err)
	}
	result := protocol.ConsumeMessageDirectlyResult{Remark: got.GetStatus().GetMessage(), SpentTimeMills: time.Since(began).Milliseconds()}
	switch code := got.GetStatus().GetCode(); {
	case got.GetVerifyMessageResult() != nil && code == v2.Code_OK:
		result.ConsumeResult = "CR_SUCCESS"
	case got.GetVerifyMessageResult() != nil && code == v2.Code_FAILED_TO_CONSUME_MESSAGE:
		result.ConsumeResult = "CR_LATER"
	default:
		return unsupported("verifying a message", got), nil
	}
	return clients.Told{Body: protocol.AppendJSON(nil, &result)}, nil
}

// How long a client may take to answer a command: less than administrators wait, so that they learn why there is no answer.
const (
	commandTime = 8 * time.Second
	// ignoredCommandTime is for the languages whose released clients ignore commands.
	ignoredCommandTime = 2 * time.Second
)

var errSilent = errors.New("the gRPC client has not answered")

// ask sends a command, and waits a limited time for its answer.
func (c *client) ask(ctx context.Context, nonce string, command *v2.TelemetryCommand) (*v2.TelemetryCommand, error) {
	wait, why := commandTime, "it may be busy or hang"
	if c.language == "PYTHON" || c.language == languageRust {
		wait, why = ignoredCommandTime, "the Python and Rust clients ignore requests for thread dumps and for verifying a message"
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("%w within %v: %s", errSilent, wait, why))
	defer cancel()
	return c.telemetry().ask(ctx, nonce, command)
}

// unanswered makes a missing answer the client's result, because asking through another shard would not help.
func unanswered(err error) (clients.Told, error) {
	if errors.Is(err, errSilent) {
		return clients.Told{Code: protocol.RespConsumeMsgTimeout, Remark: err.Error()}, nil
	}
	return clients.Told{}, err
}

func unsupported(what string, answer *v2.TelemetryCommand) clients.Told {
	remark := "this gRPC client does not support " + what
	if s := answer.GetStatus(); s.GetCode() > v2.Code_OK {
		remark += ": " + s.GetCode().String() + " " + s.GetMessage()
	}
	return clients.Unsupported(remark)
}
