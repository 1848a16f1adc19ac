package grpcapi

import (
	"context"
	"slices"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/state/clients"
)

// maxTopics bounds the topics that are registered for one client.
const maxTopics = 4096

// beat registers the client at all shards. change, if it is not nil, updates the heartbeat first.
func (c *client) beat(ctx context.Context, change func(*clients.Heartbeat)) error {
	c.mu.Lock()
	if change != nil {
		change(&c.heartbeat)
	}
	h := c.heartbeat
	h.IfAbsent, c.beatAt = c.stream == nil, time.Now()
	c.mu.Unlock()
	return c.current.Load().Heartbeat(ctx, &h)
}

func newConsumer(group string, subscriptions []clients.Subscription) []*clients.Consumer {
	return []*clients.Consumer{{Group: group, Type: clients.ConsumePop, Model: clients.Clustering, From: "CONSUME_FROM_LAST_OFFSET", Subscriptions: subscriptions}}
}

// addProducer adds a topic to a heartbeat: the producer group of a gRPC client is the topic.
func addProducer(h *clients.Heartbeat, topic string) {
	if len(h.Producers) < maxTopics && !slices.Contains(h.Producers, topic) {
		h.Producers = append(slices.Clip(h.Producers), topic)
	}
}

// registerProducer makes sure that the client is asked about its transactions in a topic. Some clients name no topics in their settings.
func (c *client) registerProducer(ctx context.Context, topic string) error {
	c.mu.Lock()
	known := slices.Contains(c.heartbeat.Producers, topic)
	c.mu.Unlock()
	if known {
		return nil
	}
	return c.beat(ctx, func(h *clients.Heartbeat) { addProducer(h, topic) })
}

// Heartbeat keeps a client registered. Without settings, it registers what the request says.
func (s *Server) Heartbeat(ctx context.Context, r *v2.HeartbeatRequest) (*v2.HeartbeatResponse, error) {
	c, err := s.begin(ctx)
	if err == nil {
		err = c.serveHeartbeat(ctx, r)
	}
	return &v2.HeartbeatResponse{Status: c.status(err)}, nil
}

func (c call) serveHeartbeat(ctx context.Context, r *v2.HeartbeatRequest) error {
	c.terminated.Store(false)
	if r.GetGroup().GetName() == "" || r.GetClientType() == v2.ClientType_PRODUCER { // the Go producer names a group that means nothing
		return c.beat(ctx, nil)
	}
	group, err := c.group(r.GetGroup())
	if err != nil {
		return err
	}
	return c.beat(ctx, func(h *clients.Heartbeat) {
		if c.settings == nil {
			h.Consumers, c.clientType = newConsumer(group, nil), r.GetClientType()
		}
	})
}

// NotifyClientTermination removes a client from its groups. The messages of a push consumer are redelivered at once.
func (s *Server) NotifyClientTermination(ctx context.Context, r *v2.NotifyClientTerminationRequest) (*v2.NotifyClientTerminationResponse, error) {
	c, err := s.begin(ctx)
	if err == nil {
		err = c.terminate(ctx, r.GetGroup())
	}
	return &v2.NotifyClientTerminationResponse{Status: c.status(err)}, nil
}

// terminate keeps the session: a consumer still acknowledges the messages that it is processing.
func (c call) terminate(ctx context.Context, named *v2.Resource) error {
	c.terminated.Store(true)
	c.mu.Lock()
	h := c.heartbeat
	c.heartbeat.Producers, c.heartbeat.Consumers, c.beatAt = nil, nil, time.Time{}
	unknown := c.settings == nil && len(h.Consumers)+len(h.Producers) == 0
	c.mu.Unlock()
	if unknown && named.GetName() != "" { // its other calls may have gone to another node
		group, err := c.group(named)
		if err != nil {
			return err
		}
		h.Consumers = newConsumer(group, nil)
	}
	for _, consumer := range h.Consumers {
		if err := c.session.Unregister(ctx, h.ClientID, "", consumer.Group); err != nil {
			return err
		}
	}
	for _, topic := range h.Producers {
		if err := c.session.Unregister(ctx, h.ClientID, topic, ""); err != nil {
			return err
		}
	}
	return nil
}
