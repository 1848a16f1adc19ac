package grpcapi

import (
	"context"
	"net"
	"net/netip"
	"strconv"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/message"
)

// anyQueue stands for all queues of a shard.
const anyQueue = -1

// QueryRoute lists the queues of a topic. Every shard has the endpoints of this node, which serves them all.
func (s *Server) QueryRoute(ctx context.Context, r *v2.QueryRouteRequest) (*v2.QueryRouteResponse, error) {
	c, err := s.begin(ctx)
	var queues []*v2.MessageQueue
	if err == nil {
		c.terminated.Store(false)
		queues, err = c.route(r.GetTopic(), r.GetEndpoints())
		if err != nil && refusal.Of(err).Reason == refusal.TopicNotFound && message.IsRetryTopic(c.fullName(r.GetTopic())) {
			queues, err = c.reportRoute(r.GetTopic(), r.GetEndpoints()), nil
		}
	}
	return &v2.QueryRouteResponse{Status: c.status(err), MessageQueues: queues}, nil
}

func (c call) route(resource *v2.Resource, asked *v2.Endpoints) (queues []*v2.MessageQueue, err error) {
	topic, err := c.topic(resource)
	if err != nil {
		return nil, err
	}
	if err := c.admit(admission.Lookup, admission.Topic.Named(topic)); err != nil {
		return nil, err
	}
	parts, err := c.server.gateway.Layout(topic)
	endpoints := c.endpoints(asked)
	for _, part := range parts {
		shard, types := &v2.Broker{Name: part.Shard, Endpoints: endpoints}, acceptedTypes(part.Attributes[sending.AttributeMessageType])
		for id := range max(part.ReadQueues, part.WriteQueues) {
			read, write := id < part.ReadQueues && part.Perm&config.PermRead != 0, id < part.WriteQueues && part.Perm&config.PermWrite != 0
			queues = append(queues, &v2.MessageQueue{Topic: resource, Id: id, Permission: permission(read, write), Broker: shard, AcceptMessageTypes: types})
		}
	}
	return queues, err
}

func permission(read, write bool) v2.Permission {
	switch {
	case read && write:
		return v2.Permission_READ_WRITE
	case read:
		return v2.Permission_READ
	case write:
		return v2.Permission_WRITE
	}
	return v2.Permission_NONE
}

// acceptedTypes lists the message types of a topic. The list of a topic that takes all has only those that every client knows: older ones
// fail on others, and the settings tell newer ones to leave the check to the server.
func acceptedTypes(topicType string) []v2.MessageType {
	if t := v2.MessageType_value[topicType]; t != 0 {
		return []v2.MessageType{v2.MessageType(t)}
	}
	return []v2.MessageType{v2.MessageType_NORMAL, v2.MessageType_FIFO, v2.MessageType_DELAY, v2.MessageType_TRANSACTION}
}

// endpoints returns the addresses to which the client is to send its calls.
func (c *client) endpoints(asked *v2.Endpoints) *v2.Endpoints {
	address, local := "", frontend.AddrPort(c.conn.LocalAddr())
	if advertise := c.server.opts.Advertise; advertise != nil {
		address = advertise(local)
	}
	if address == "" && len(asked.GetAddresses()) > 0 {
		return asked
	}
	if address == "" {
		address = local.String()
	}
	host, text, _ := net.SplitHostPort(address) // checked with the settings
	port, _ := strconv.ParseUint(text, 10, 16)
	scheme := v2.AddressScheme_DOMAIN_NAME
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
		scheme = v2.AddressScheme_IPv4
	} else if err == nil {
		scheme = v2.AddressScheme_IPv6
	}
	return &v2.Endpoints{Scheme: scheme, Addresses: []*v2.Address{{Host: host, Port: int32(port)}}}
}

// QueryAssignment gives each member of a group all shards of a topic. The members compete for the messages.
func (s *Server) QueryAssignment(ctx context.Context, r *v2.QueryAssignmentRequest) (*v2.QueryAssignmentResponse, error) {
	c, err := s.begin(ctx)
	var list []*v2.Assignment
	if err == nil {
		list, err = c.assignments(r)
	}
	return &v2.QueryAssignmentResponse{Status: c.status(err), Assignments: list}, nil
}

func (c call) assignments(r *v2.QueryAssignmentRequest) (list []*v2.Assignment, err error) {
	sub, err := c.subscription(r.GetGroup(), r.GetTopic())
	if err != nil {
		return nil, err
	}
	if err := c.admitConsumer(sub); err != nil {
		return nil, err
	}
	queues, err := c.route(r.GetTopic(), r.GetEndpoints())
	for _, q := range queues {
		if q.GetId() == 0 && (q.GetPermission() == v2.Permission_READ || q.GetPermission() == v2.Permission_READ_WRITE) {
			q.Id = anyQueue
			list = append(list, &v2.Assignment{MessageQueue: q})
		}
	}
	if err == nil && len(list) == 0 { // an empty list would stop the consumer without a word
		err = refuse(v2.Code_FORBIDDEN, "topic %s gives no messages: it, or the broker, is not readable", sub.topic)
	}
	return list, err
}

func (c call) admitConsumer(s subscription) error {
	return c.admit(admission.Consume, admission.Resource{Kind: admission.Group, Name: []byte(s.group), Topic: []byte(s.topic)})
}
