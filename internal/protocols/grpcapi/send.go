package grpcapi

import (
	"cmp"
	"context"
	"errors"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/message"
)

const (
	maxSendMessages = 1024 // of one call
	// maxPendingBytes is the size at which the messages that are translated so far are stored, because decompressed bodies are not counted.
	maxPendingBytes = 1 << 20
)

// SendMessage stores messages of one topic in their order. It answers with an entry for each.
func (s *Server) SendMessage(ctx context.Context, r *v2.SendMessageRequest) (*v2.SendMessageResponse, error) {
	messages := r.GetMessages()
	c, err := s.begin(ctx)
	var route *gateway.Route
	if err == nil {
		if route, err = c.routeFor(ctx, messages); err != nil {
			c.reportRefused(ctx, err)
		}
	}
	if len(messages) == 0 || len(messages) > maxSendMessages {
		return &v2.SendMessageResponse{Status: c.status(err)}, nil
	}
	b := sendCall{call: c, route: route, budget: compress.MaxSize}
	entries := make([]*v2.SendResultEntry, len(messages))
	for i, m := range messages {
		entries[i] = &v2.SendResultEntry{MessageId: messageID(m)}
		if err != nil {
			entries[i].Status = c.status(err)
		} else {
			b.add(ctx, m, entries[i])
		}
	}
	b.flush(ctx)
	return &v2.SendMessageResponse{Status: commonStatus(entries), Entries: entries}, nil
}

// sendCall collects the messages of one call.
type sendCall struct {
	call
	route  *gateway.Route
	budget int              // see sendRequestWithin
	broken map[string]error // by the message groups in which a message has failed

	pending      []*gateway.Outgoing
	entries      []*v2.SendResultEntry // of pending
	pendingBytes int
}

// add translates a message. Its entry has a status after the next flush at the latest.
func (b *sendCall) add(ctx context.Context, m *v2.Message, entry *v2.SendResultEntry) {
	topic, group := b.route.Topic.Name, m.GetSystemProperties().GetMessageGroup()
	if cause := b.broken[group]; cause != nil {
		b.finish(entry, group, gateway.EarlierFailedError{Cause: cause})
		return
	}
	if isReport(topic, m) {
		b.finish(entry, group, b.report(ctx, topic, m))
		return
	}
	out, err := b.translate(ctx, m)
	if err != nil {
		b.flush(ctx) // the earlier messages of its group do not depend on it
		b.finish(entry, group, err)
		return
	}
	b.pending, b.entries = append(b.pending, out), append(b.entries, entry)
	if b.pendingBytes += len(out.Request.Body); b.pendingBytes >= maxPendingBytes {
		b.flush(ctx)
	}
}

// flush stores the pending messages, and fills their entries.
func (b *sendCall) flush(ctx context.Context) {
	if len(b.pending) == 0 {
		return
	}
	b.session.SendAll(ctx, b.pending)
	for i, m := range b.pending {
		entry := b.entries[i]
		b.finish(entry, m.OrderKey, m.Err)
		if m.Err != nil {
			continue
		}
		entry.Offset, entry.RecallHandle = int64(m.Sent.Offset), string(m.Sent.Handle)
		if m.Request.SysFlag&message.FlagTransactionMask == message.FlagTransactionPrepared {
			entry.TransactionId = transactionID{shard: m.To.Shard, half: m.Sent.Positions[0], offset: m.Sent.Offset}.String()
		}
	}
	b.pending, b.entries, b.pendingBytes = nil, nil, 0
}

// finish sets the status of an entry. A message that follows a failed one of its message group gets the code of that one.
func (b *sendCall) finish(entry *v2.SendResultEntry, group string, err error) {
	if earlier, ok := errors.AsType[gateway.EarlierFailedError](err); ok {
		err = refuse(b.status(earlier.Cause).GetCode(), "an earlier message of this message group has failed: %v", earlier.Cause)
	}
	entry.Status = b.status(err)
	if err != nil && group != "" && b.broken[group] == nil {
		if b.broken == nil {
			b.broken = map[string]error{}
		}
		b.broken[group] = err
	}
}

// reportRefused counts a send that reaches no shard.
func (c call) reportRefused(ctx context.Context, err error) {
	s, reason := statusOf(err), refusal.Of(err).Reason
	if _, own := errors.AsType[*statusError](err); own {
		reason = refusal.MessageIllegal
		if s.GetCode() == v2.Code_ILLEGAL_TOPIC {
			reason = refusal.InvalidName
		}
	}
	c.session.ReportRefusedSend(ctx, reason, s.GetMessage())
}

// routeFor finds the topic of a call's messages, and creates it if that is allowed.
func (c call) routeFor(ctx context.Context, messages []*v2.Message) (*gateway.Route, error) {
	if len(messages) == 0 || len(messages) > maxSendMessages {
		return nil, refuse(v2.Code_MESSAGE_CORRUPTED, "the request has %d messages: send 1 to %d", len(messages), maxSendMessages)
	}
	topic, err := c.topic(messages[0].GetTopic())
	if err != nil {
		return nil, err
	}
	for _, m := range messages[1:] {
		if other := c.fullName(m.GetTopic()); other != topic {
			return nil, refuse(v2.Code_MESSAGE_CORRUPTED, "the messages of a request need one topic, these have %s and %.255q", topic, other)
		}
	}
	if _, exists := c.server.catalog.Topic(topic); !exists {
		if err := c.admit(admission.Send, admission.Topic.Named(topic)); err != nil {
			return nil, err
		}
	}
	return c.session.Route(ctx, topic)
}

// translate checks a message, and chooses its queue.
func (b *sendCall) translate(ctx context.Context, m *v2.Message) (*gateway.Outgoing, error) {
	route, system := b.route, m.GetSystemProperties()
	request, err := sendRequestWithin(&b.budget, route.Topic.Name, m, b.server.catalog.Config().MaxMessageBytes)
	if err != nil {
		b.reportRefused(ctx, err)
		return nil, err
	}
	if system.GetMessageType() == v2.MessageType_TRANSACTION && b.telemetry() != nil { // a producer that cannot be asked would use up the checks
		if err := b.registerProducer(ctx, route.Topic.Name); err != nil {
			return nil, err
		}
	}
	var to gateway.Queue
	switch {
	case system.GetLiteTopic() != "":
		to, request.Properties, err = route.ChooseLite(system.GetLiteTopic(), request.Properties)
	case system.Priority != nil && system.GetMessageGroup() == "":
		to = route.ChooseRanked()
	default: // each shard deduplicates by itself, so an ID of the producer's choice always leads to the same one
		to, err = route.Choose(gateway.Queue{ID: anyQueue}, cmp.Or(system.GetMessageGroup(), route.KeyOf(request.Properties), m.GetUserProperties()[propertyID]))
	}
	return &gateway.Outgoing{To: to, Request: request, OrderKey: system.GetMessageGroup()}, err
}

// RecallMessage cancels a delayed message.
func (s *Server) RecallMessage(ctx context.Context, r *v2.RecallMessageRequest) (*v2.RecallMessageResponse, error) {
	c, err := s.begin(ctx)
	request, id := timers.RecallRequest{Handle: r.GetRecallHandle()}, ""
	if err == nil {
		request.Topic, err = c.topic(r.GetTopic())
	}
	if err == nil {
		id, err = c.session.Recall(ctx, &request)
	}
	return &v2.RecallMessageResponse{Status: c.status(err), MessageId: validText(id)}, nil
}
