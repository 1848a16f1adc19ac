package messaging

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Service sends and receives messages. Its methods may block, and are safe for concurrent use.
type Service struct {
	gateway *gateway.Gateway
	manage  *manage.Service
	browse  *browse.Service
	catalog gateway.Catalog
}

// New creates a service. b finds the messages that are copied.
func New(g *gateway.Gateway, m *manage.Service, b *browse.Service) *Service {
	return &Service{g, m, b, g.Catalog()}
}

// open admits a caller before its request is looked at. The leader of the shard decides again.
func (s *Service) open(c *broker.Caller, action admission.Action, on admission.Resource) (*gateway.Session, error) {
	if err := s.catalog.Admit(c, action, on); err != nil {
		return nil, err
	}
	return s.gateway.Open(c.Identity, nil), nil
}

func (s *Service) producer(c *broker.Caller, topic string) (*gateway.Session, error) {
	return s.open(c, admission.Send, admission.Topic.Named(topic))
}

func (s *Service) consumer(c *broker.Caller, group, topic string) (*gateway.Session, error) {
	return s.open(c, admission.Consume, admission.Consumption(group, topic))
}

// MaySend reports whether the caller's rights, the environment and the topic's configuration allow a send. It creates nothing.
func (s *Service) MaySend(c *broker.Caller, topic string) bool {
	t, exists := s.catalog.Topic(topic)
	return s.catalog.Permits(c, admission.Send, admission.Topic.Named(topic)) && s.catalog.Permits(c, admission.Use, admission.Topic.Named(topic)) &&
		(!exists || s.gateway.Open(c.Identity, nil).Writable(t))
}

// Recall cancels a delayed message by the handle that its sender got, and returns its ID.
func (s *Service) Recall(ctx context.Context, c *broker.Caller, topic, handle string) (string, error) {
	session, err := s.producer(c, topic)
	if err != nil {
		return "", err
	}
	return session.Recall(ctx, &timers.RecallRequest{Topic: topic, Handle: handle})
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}

// queueOrAny returns *id, or a negative value, meaning any queue, if id is nil.
func queueOrAny(id *int32) int32 {
	if id == nil {
		return -1
	}
	return *id
}
