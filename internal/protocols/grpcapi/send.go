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
)

// maxSendMessages bounds one call, whose messages are stored one after the other.
const maxSendMessages = 1024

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
	entries := make([]*v2.SendResultEntry, len(messages))
	var broken map[string]error // message groups in which a message has failed
	room := compress.MaxSize
	for i, m := range messages {
		group, failure := m.GetSystemProperties().GetMessageGroup(), err
		entries[i] = &v2.SendResultEntry{MessageId: messageID(m)}
		if failure == nil {
			failure = broken[group]
		}
		if failure == nil {
			failure = c.send(ctx, route, m, entries[i], &room)
		}
		entries[i].Status = c.status(failure)
		if failure != nil && group != "" && broken[group] == nil {
			if broken == nil {
				broken = map[string]error{}
			}
			broken[group] = refuse(entries[i].GetStatus().GetCode(), "an earlier message of this message group has failed: %v", failure)
		}
	}
	return &v2.SendMessageResponse{Status: commonStatus(entries), Entries: entries}, nil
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
	if _, exists := c.server.catalog.CatalogTopic(topic); !exists {
		if err := c.admit(admission.Send, admission.Topic.Named(topic)); err != nil {
			return nil, err
		}
	}
	return c.session.Route(ctx, topic)
}

// send stores one message, and fills its entry. room is as in sendRequestWithin.
func (c call) send(ctx context.Context, route *gateway.Route, m *v2.Message, result *v2.SendResultEntry, room *int) error {
	topic, system := route.Topic.Name, m.GetSystemProperties()
	if isReport(topic, m) {
		return c.report(ctx, topic, m)
	}
	request, err := sendRequestWithin(room, topic, m, c.server.catalog.Config().MaxMessageBytes)
	if err != nil {
		c.reportRefused(ctx, err)
		return err
	}
	half := system.GetMessageType() == v2.MessageType_TRANSACTION
	if half && c.telemetry() != nil { // a producer that cannot be asked would use up the checks
		if err := c.registerProducer(ctx, topic); err != nil {
			return err
		}
	}
	var to gateway.Queue
	switch {
	case system.GetLiteTopic() != "":
		to, request.Properties, err = route.ChooseLite(system.GetLiteTopic(), request.Properties)
	case system.Priority != nil && system.GetMessageGroup() == "":
		to = route.ChooseRanked()
	default: // each shard deduplicates by itself, so an ID of the producer's choice always leads to the same one
		to, err = route.Choose(gateway.Queue{ID: anyQueue}, cmp.Or(system.GetMessageGroup(), m.GetUserProperties()[propertyID]))
	}
	if err != nil {
		return err
	}
	request.QueueID = to.ID
	sent, err := c.session.Send(ctx, to.Shard, request)
	if err != nil {
		return err
	}
	result.Offset, result.RecallHandle = int64(sent.Offset), string(sent.Handle)
	if half {
		result.TransactionId = transactionID{shard: to.Shard, half: sent.Positions[0], offset: sent.Offset}.String()
	}
	return nil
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
