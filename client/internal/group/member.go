package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/namespace"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// LongPollTimeout is the long-poll timeout: how long a server may wait for messages before it responds.
const LongPollTimeout = 15 * time.Second

// Member is a client's identity in a consumer group, with its connections and routes. It is immutable.
type Member struct {
	Links     *cluster.Links
	Routes    *cluster.Routes
	ClientID  string
	Group     string // including the namespace
	Namespace namespace.Name
	Timeout   time.Duration // of one request
	Log       *slog.Logger
}

// Members asks a broker who is in the group.
func (m *Member) Members(ctx context.Context, b *cluster.Broker) ([]string, error) {
	k, err := b.Greeted(ctx)
	if err != nil {
		return nil, err
	}
	answer, err := m.Links.Ask(ctx, k, protocol.ReqGetConsumerListByGroup, &protocol.GetConsumerListByGroupRequest{ConsumerGroup: m.Group}, nil)
	if err != nil {
		return nil, err
	}
	var list protocol.ConsumerIdList
	if err := protocol.ParseJSON(answer.Body, &list); err != nil {
		return nil, fmt.Errorf("read members of group %s: %w", m.Group, err)
	}
	slices.Sort(list.ConsumerIdList)
	return list.ConsumerIdList, nil
}

// Assignment asks a broker which queues of a topic the member has to pull.
func (m *Member) Assignment(ctx context.Context, b *cluster.Broker, topic string, model protocol.MessageModel) ([]protocol.MessageQueue, error) {
	k, err := b.Greeted(ctx)
	if err != nil {
		return nil, err
	}
	body := protocol.AppendStandardJSON(nil, &protocol.QueryAssignmentRequest{
		ClientId: m.ClientID, ConsumerGroup: m.Group, MessageModel: model, StrategyName: "AVG", Topic: topic,
	})
	answer, err := m.Links.Ask(ctx, k, protocol.ReqQueryAssignment, cluster.NoHeader{}, body)
	if err != nil {
		return nil, err
	}
	var list protocol.QueryAssignmentResponse
	if err := protocol.ParseJSON(answer.Body, &list); err != nil {
		return nil, fmt.Errorf("read assignment of %s: %w", topic, err)
	}
	var queues []protocol.MessageQueue
	for _, a := range list.MessageQueueAssignments {
		if a.Mode != protocol.ModePop {
			queues = append(queues, a.MessageQueue)
		}
	}
	return queues, nil
}

// Attribute asks a broker for an attribute of the group. It is empty if the broker does not know the group, or has no attributes.
func (m *Member) Attribute(ctx context.Context, b *cluster.Broker, name string) (string, error) {
	var config protocol.SubscriptionGroupConfig
	err := m.Links.CallInto(ctx, b.Address(), protocol.ReqGetSubscriptiongroupConfig, &protocol.GetSubscriptionGroupRequest{Group: m.Group}, nil, &config)
	b.FailsOver(err)
	if cluster.Answered(err, protocol.RespSubscriptionGroupNotExist) || errors.Is(err, errors.ErrUnsupported) {
		return "", nil
	}
	return config.Attributes[name], err
}
