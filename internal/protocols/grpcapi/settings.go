package grpcapi

import (
	"math"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// maxSettingsBytes bounds what the server keeps for a client.
const maxSettingsBytes = 1 << 20

// registration checks a client's settings. It returns the change of the client's heartbeat, and the group of a consumer.
func (c *client) registration(s *v2.Settings) (register func(*clients.Heartbeat), group string, err error) {
	if size, topics := proto.Size(s), len(s.GetPublishing().GetTopics())+len(s.GetSubscription().GetSubscriptions()); size > maxSettingsBytes || topics > maxTopics {
		return nil, "", refuse(v2.Code_BAD_REQUEST, "the settings have %d bytes and %d topics, the limits are %d and %d", size, topics, maxSettingsBytes, maxTopics)
	}
	switch {
	case s.GetPublishing() != nil:
		topics := make([]string, len(s.GetPublishing().GetTopics()))
		for i, resource := range s.GetPublishing().GetTopics() {
			if topics[i], err = c.topic(resource); err != nil {
				return nil, "", err
			}
		}
		return func(h *clients.Heartbeat) {
			for _, topic := range topics {
				addProducer(h, topic)
			}
		}, "", nil
	case s.GetSubscription() != nil:
		group, err = c.group(s.GetSubscription().GetGroup())
		consumer := newConsumer(group, c.subscriptions(s.GetSubscription()))
		return func(h *clients.Heartbeat) { h.Consumers = consumer }, group, err
	}
	return nil, "", refuse(v2.Code_UNRECOGNIZED_CLIENT_TYPE, "the settings have neither publishing nor subscription")
}

// subscriptions leaves out the invalid entries, whose receives are refused.
func (c *client) subscriptions(s *v2.Subscription) (list []clients.Subscription) {
	version := time.Now().UnixMilli()
	for _, e := range s.GetSubscriptions() {
		topic, badTopic := c.topic(e.GetTopic())
		if kind, text, err := expression(e.GetExpression()); err == nil && badTopic == nil {
			list = append(list, clients.Subscription{Topic: topic, Type: kind, Expression: text, Version: version})
		}
	}
	return list
}

// sendSettings sends the client's own settings, completed by the server's. Each field is one that some client needs in order to start.
func (c *client) sendSettings() {
	c.mu.Lock()
	defer c.mu.Unlock() // so that the last frame has the newest group
	if c.stream == nil {
		return
	}
	s := proto.CloneOf(c.settings)
	s.Metric = &v2.Metric{On: false}
	if p := s.GetPublishing(); p != nil {
		// The server checks message types: clients cannot be told that a topic takes all.
		p.MaxBodySize, p.ValidateMessageType = int32(min(c.server.catalog.Config().MaxMessageBytes, math.MaxInt32)), false
		s.BackoffPolicy = exponentialPolicy(sendAttempts, 10*time.Millisecond, time.Second, 2)
	} else {
		sub := s.GetSubscription()
		group := c.server.groupOrDefault(c.fullName(sub.GetGroup()))
		sub.Fifo, sub.ReceiveBatchSize, sub.LongPollingTimeout = new(group.Orderly || isLiteType(s.GetClientType())), new(int32(popping.MaxPop)), durationpb.New(maxPollTime)
		sub.LiteSubscriptionQuota, sub.MaxLiteTopicSize = new(lite.Quota(&group)), new(int32(lite.MaxName))
		s.BackoffPolicy = retryPolicy(&group, s.GetUserAgent())
		if sub.GetFifo() && s.GetUserAgent().GetLanguage() == v2.Language_GOLANG {
			// This client's push consumer goes on with a batch while a failed message waits for its retry, which would break the order.
			sub.ReceiveBatchSize = new(int32(1))
		}
	}
	c.stream.send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: s}})
}

const sendAttempts = 3

func (s *Server) groupOrDefault(name string) entry.Group {
	if g, ok := s.catalog.Group(name); ok {
		return g
	}
	return entry.DefaultGroup(name)
}
