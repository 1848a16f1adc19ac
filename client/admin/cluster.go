package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Permission bits of a topic.
const (
	PermWrite = 2
	PermRead  = 4
)

// Broker is a broker of a cluster.
type Broker struct {
	Cluster string `json:"cluster"`
	Name    string `json:"broker"`
	Addr    string `json:"address"` // host:port of the broker's master (leader)
}

// Brokers lists the brokers that are registered with the name server. If the Client is connected to a broker that is not also a name
// server, the list contains only that broker.
func (c *Client) Brokers(ctx context.Context) ([]Broker, error) {
	c.mu.Lock()
	known := c.brokers
	c.mu.Unlock()
	if known != nil {
		return known, nil
	}
	var info protocol.ClusterInfo
	err := c.callJSON(ctx, currentNameServerAlias, protocol.ReqGetBrokerClusterInfo, noHeader{}, &info)
	switch {
	case hasResponseCode(err, protocol.RespRequestCodeNotSupported):
		self, err := c.brokerWithoutNameServer(ctx)
		if err != nil {
			return nil, err
		}
		known = []Broker{self}
	case err != nil:
		return nil, err
	}
	for name, b := range info.BrokerAddrTable {
		if addr := masterAddr(b.BrokerAddrs); addr != "" {
			known = append(known, Broker{Cluster: b.Cluster, Name: cmp.Or(b.BrokerName, name), Addr: addr})
		}
	}
	if len(known) == 0 {
		return nil, fmt.Errorf("no broker is registered with %s", c.currentNameServer())
	}
	slices.SortFunc(known, func(a, b Broker) int { return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Name, b.Name)) })
	c.mu.Lock()
	if len(c.leaderAddrs) == 0 {
		c.brokers = known
	}
	c.mu.Unlock()
	return known, nil
}

// masterAddr returns the address with the lowest broker ID, which is the master (ID 0) if there is one.
func masterAddr(addrs map[int64]string) string {
	lowest := int64(-1)
	for id := range addrs {
		if lowest < 0 || id < lowest {
			lowest = id
		}
	}
	return addrs[lowest]
}

// brokerWithoutNameServer describes the connected server, for the case that it is a broker and not a name server.
func (c *Client) brokerWithoutNameServer(ctx context.Context) (Broker, error) {
	config, err := c.Config(ctx, c.currentNameServer())
	if err != nil {
		return Broker{}, err
	}
	return Broker{Cluster: config["brokerClusterName"], Name: config["brokerName"], Addr: c.currentNameServer()}, nil
}

// Route lists the brokers and queues of a topic.
type Route struct {
	Topic   string        `json:"topic"`
	Brokers []RouteBroker `json:"brokers"`

	layout *orderkey.Layout // nil: the default
}

// UsesKeys reports whether the keys of a message without an order key choose its queue. Only MetaQ's name server tells that.
func (r Route) UsesKeys() bool { return r.layout != nil && r.layout.ByKeys }

// Partitioner returns the function that gives a key its index in queues, which are some or all of [Route.WriteQueues], and at least one.
func (r Route) Partitioner(queues []Queue) func(key string) int {
	layout, writable := cmp.Or(r.layout, new(orderkey.Layout)), orderkey.Queues{}
	for _, q := range queues {
		writable.Add(q.Broker, q.ID)
	}
	return func(key string) int { return layout.Index([]byte(key), writable) }
}

// RouteBroker is one broker in a topic's [Route], with the topic's queue counts and permissions on that broker.
type RouteBroker struct {
	Broker
	ReadQueues  int32 `json:"read_queues"`
	WriteQueues int32 `json:"write_queues"`
	Perm        int32 `json:"perm"` // bitmask of PermRead and PermWrite
}

// Queue is one queue of a topic.
type Queue struct {
	Topic  string `json:"topic"`
	Broker string `json:"broker"`
	ID     int32  `json:"queue"`
	addr   string
}

func compareQueues(a, b Queue) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.ID, b.ID))
}

// Route returns the route of a topic. Errors: ErrNotThere.
func (c *Client) Route(ctx context.Context, topic string) (Route, error) {
	var data protocol.TopicRouteData
	answer, err := c.callAndParse(ctx, currentNameServerAlias, protocol.ReqGetRouteinfoByTopic, &protocol.GetRouteinfoRequest{Topic: []byte(topic)}, &data)
	if hasResponseCode(err, protocol.RespRequestCodeNotSupported) {
		return c.routeWithoutNameServer(ctx, topic)
	}
	if err != nil {
		return Route{}, err
	}
	r := Route{Topic: topic}
	if text, ok := answer.Ext.Get(protocol.FieldKeyLayout); ok {
		layout, err := orderkey.ParseLayout(text)
		if err != nil {
			return Route{}, err
		}
		r.layout = &layout
	}
	for _, q := range data.QueueDatas {
		for _, b := range data.BrokerDatas {
			if addr := masterAddr(b.BrokerAddrs); b.BrokerName == q.BrokerName && addr != "" {
				r.Brokers = append(r.Brokers, RouteBroker{
					Broker:     Broker{Cluster: b.Cluster, Name: b.BrokerName, Addr: addr},
					ReadQueues: q.ReadQueueNums, WriteQueues: q.WriteQueueNums, Perm: q.Perm,
				})
			}
		}
	}
	slices.SortFunc(r.Brokers, func(a, b RouteBroker) int { return cmp.Compare(a.Name, b.Name) })
	return r, nil
}

// routeWithoutNameServer builds a topic's route from its configuration, for the case that the connected server is not a name server.
func (c *Client) routeWithoutNameServer(ctx context.Context, topic string) (Route, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return Route{}, err
	}
	config, err := c.fetchTopicConfig(ctx, c.currentNameServer(), topic)
	if err != nil {
		return Route{}, err
	}
	return Route{Topic: topic, Brokers: []RouteBroker{{
		Broker: brokers[0], ReadQueues: config.ReadQueueNums, WriteQueues: config.WriteQueueNums, Perm: config.Perm,
	}}}, nil
}

// ReadQueues lists the topic's readable queues.
func (r Route) ReadQueues() (queues []Queue) {
	for _, b := range r.Brokers {
		if b.Perm&PermRead != 0 {
			queues = r.appendQueues(queues, b, b.ReadQueues)
		}
	}
	return queues
}

// WriteQueues lists the topic's writable queues.
func (r Route) WriteQueues() (queues []Queue) {
	for _, b := range r.Brokers {
		if b.Perm&PermWrite != 0 {
			queues = r.appendQueues(queues, b, b.WriteQueues)
		}
	}
	return queues
}

func (r Route) appendQueues(dst []Queue, b RouteBroker, n int32) []Queue {
	for id := range n {
		dst = append(dst, Queue{Topic: r.Topic, Broker: b.Name, ID: id, addr: b.Addr})
	}
	return dst
}

// SendRoute returns the route for sending to a topic. If the topic does not exist yet, fresh is true, and the route is that of
// [message.TopicAutoCreate], the template from which brokers create a topic on its first send. The error is ErrNotThere if neither the
// topic nor the template exists.
func (c *Client) SendRoute(ctx context.Context, topic string) (r Route, fresh bool, err error) {
	r, err = c.Route(ctx, topic)
	if !hasResponseCode(err, protocol.RespTopicNotExist) {
		return r, false, err
	}
	template, templateErr := c.Route(ctx, message.TopicAutoCreate)
	if templateErr != nil {
		return r, false, err
	}
	template.Topic = topic
	for i := range template.Brokers {
		b := &template.Brokers[i]
		b.WriteQueues = min(b.WriteQueues, defaultTopicQueues)
		b.ReadQueues = b.WriteQueues
	}
	return template, true, nil
}

// defaultTopicQueues is the number of queues that clients request when their first send creates a topic.
const defaultTopicQueues = 4
