package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Topic is a topic with its configuration on each broker.
type Topic struct {
	Name string `json:"topic"`
	// ID changes when the topic is deleted and recreated. It is empty for system topics, for topics created by an older release, and in
	// Apache RocketMQ.
	ID      string        `json:"id,omitempty"`
	System  bool          `json:"system,omitempty"` // true for a topic that the servers use internally
	Brokers []TopicConfig `json:"brokers"`          // empty if no available broker has the topic
}

// TopicConfig is the configuration of a topic on a broker.
type TopicConfig struct {
	Broker      string            `json:"broker"`
	ReadQueues  int32             `json:"read_queues"`
	WriteQueues int32             `json:"write_queues"`
	Perm        int32             `json:"perm"` // bitmask of PermRead and PermWrite
	Order       bool              `json:"order,omitempty"`
	MultiTag    bool              `json:"multi_tag,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty"`
	// StoredQueues counts all queues of the topic, including those that are no longer readable or writable. It is 0 if the broker does not
	// report the count, as with Apache RocketMQ. PutTopic ignores this field.
	StoredQueues int32 `json:"stored_queues,omitempty"`
	sysFlag      int32
}

func topicConfigFromWire(broker string, t *protocol.TopicConfig) TopicConfig {
	return TopicConfig{
		Broker: broker, ReadQueues: t.ReadQueueNums, WriteQueues: t.WriteQueueNums, Perm: t.Perm, Order: t.Order,
		MultiTag: t.TopicFilterType == protocol.MultiTag, Attributes: t.Attributes, StoredQueues: t.StoredQueues, sysFlag: t.TopicSysFlag,
	}
}

// addBrokerConfig appends the topic's configuration on one broker to t.Brokers, and sets t.ID if that is still empty.
func (t *Topic) addBrokerConfig(broker string, config *protocol.TopicConfig) {
	t.ID, t.Brokers = cmp.Or(t.ID, config.ID), append(t.Brokers, topicConfigFromWire(broker, config))
}

// Topics lists all topics.
func (c *Client) Topics(ctx context.Context) ([]Topic, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	byName := map[string]*Topic{}
	system := map[string]bool{}
	topic := func(name string) *Topic {
		t := byName[name]
		if t == nil {
			t = &Topic{Name: c.ns.Unwrap(name)}
			byName[name] = t
		}
		return t
	}
	var names protocol.TopicList
	err = c.callJSON(ctx, currentNameServerAlias, protocol.ReqGetAllTopicListFromNameserver, noHeader{}, &names)
	if err != nil && !hasResponseCode(err, protocol.RespRequestCodeNotSupported) {
		return nil, err
	}
	for _, name := range names.TopicList {
		topic(name)
	}
	for _, b := range brokers {
		// RocketMQ also has system topics with the name of each broker and of each cluster, and one reply topic per cluster.
		system[b.Name], system[b.Cluster], system[message.ReplyTopic(b.Cluster)] = true, true, true
		var w protocol.TopicConfigWrapper
		h := headerWithBoolField{&protocol.GetAllTopicConfigRequest{}, protocol.FieldIDs}
		if err := c.callJSON(ctx, b.Addr, protocol.ReqGetAllTopicConfig, h, &w); err != nil {
			return nil, err
		}
		for name, config := range w.TopicConfigTable {
			t := topic(name)
			t.addBrokerConfig(b.Name, &config)
		}
	}
	topics := make([]Topic, 0, len(byName))
	for name, t := range byName {
		if !c.ns.Has(name) {
			continue
		}
		t.System = message.IsSystemTopic(name) || system[name]
		topics = append(topics, *t)
	}
	slices.SortFunc(topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	return topics, nil
}

// Topic returns one topic. Errors: ErrNotThere.
func (c *Client) Topic(ctx context.Context, name string) (Topic, error) {
	return c.TopicOn(ctx, name, "")
}

// TopicOn is like Topic, but asks only the named broker, or all brokers if broker is empty.
func (c *Client) TopicOn(ctx context.Context, name, broker string) (Topic, error) {
	r, err := c.Route(ctx, name)
	if err != nil {
		return Topic{}, err
	}
	t := Topic{Name: name, System: message.IsSystemTopic(name)}
	for _, b := range r.Brokers {
		if broker != "" && b.Name != broker {
			continue
		}
		config, err := c.fetchTopicConfig(ctx, b.Addr, name)
		if hasResponseCode(err, protocol.RespTopicNotExist) {
			continue // the route lists this broker, but the topic was deleted there or is not yet auto-created
		}
		if err != nil {
			return Topic{}, err
		}
		t.addBrokerConfig(b.Name, config)
	}
	if len(t.Brokers) == 0 {
		return Topic{}, fmt.Errorf("topic %s %w", name, ErrNotThere)
	}
	return t, nil
}

func (c *Client) fetchTopicConfig(ctx context.Context, addr, topic string) (*protocol.TopicConfig, error) {
	var config protocol.TopicConfigAndQueueMapping
	h := headerWithBoolField{&protocol.GetTopicConfigRequest{Topic: topic, Lo: true}, protocol.FieldIDs}
	if err := c.callJSON(ctx, addr, protocol.ReqGetTopicConfig, h, &config); err != nil {
		return nil, err
	}
	return &config.TopicConfig, nil
}

// PutTopic creates or updates a topic on the broker config.Broker, or on all brokers if that field is empty. Only the attributes in config
// are sent; an empty value removes the attribute. In a MetaQ cluster, each shard appears as a broker. If the topic is ordered and has
// only one queue, the cluster creates it on one shard instead of all.
func (c *Client) PutTopic(ctx context.Context, name string, config TopicConfig) error {
	brokers, err := c.namedOrAllBrokers(ctx, config.Broker)
	if err != nil {
		return err
	}
	filter := protocol.SingleTag
	if config.MultiTag {
		filter = protocol.MultiTag
	}
	h := &protocol.CreateTopicRequest{
		Topic: name, DefaultTopic: message.TopicAutoCreate, ReadQueueNums: config.ReadQueues, WriteQueueNums: config.WriteQueues,
		Perm: config.Perm, TopicFilterType: filter, TopicSysFlag: config.sysFlag, Order: config.Order,
		Attributes: encodeAttributeChanges(config.Attributes), Lo: true,
	}
	return c.sendChangeToBrokers(ctx, "put topic "+name, brokers, config.Broker == "", protocol.ReqUpdateAndCreateTopic, h, nil)
}

// encodeAttributeChanges encodes attributes as a comma-separated list. An attribute with a value becomes +key=value, which sets it. An
// attribute with an empty value becomes -key, which removes it.
func encodeAttributeChanges(attributes map[string]string) string {
	var changes []string
	for _, k := range slices.Sorted(maps.Keys(attributes)) {
		if v := attributes[k]; v != "" {
			changes = append(changes, "+"+k+"="+v)
		} else {
			changes = append(changes, "-"+k)
		}
	}
	return strings.Join(changes, ",")
}

// namedOrAllBrokers returns the broker with the given name, or all brokers if name is empty.
func (c *Client) namedOrAllBrokers(ctx context.Context, name string) ([]Broker, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil || name == "" {
		return brokers, err
	}
	for _, b := range brokers {
		if b.Name == name {
			return []Broker{b}, nil
		}
	}
	return nil, fmt.Errorf("broker %s %w", name, ErrNotThere)
}

// DeleteTopic deletes a topic with its messages and offsets from all brokers, and from the name server. Errors: ErrNotThere.
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	return c.DeleteTopicOn(ctx, name, "")
}

// DeleteTopicOn deletes a topic with its messages and offsets from the named broker only, or from all brokers if broker is empty. Errors:
// ErrNotThere.
func (c *Client) DeleteTopicOn(ctx context.Context, name, broker string) error {
	if message.IsRetryTopic(name) { // check that the topic exists: a retry topic has a route even before it is created
		if _, err := c.Topic(ctx, name); err != nil {
			return err
		}
	}
	r, err := c.Route(ctx, name)
	if err != nil {
		return err
	}
	var brokers []Broker
	for _, b := range r.Brokers {
		if broker == "" || b.Name == broker {
			brokers = append(brokers, b.Broker)
		}
	}
	if len(brokers) == 0 && broker != "" {
		return fmt.Errorf("topic %s on broker %s %w", name, broker, ErrNotThere)
	}
	err = c.sendChangeToBrokers(ctx, "delete topic "+name, brokers, broker == "", protocol.ReqDeleteTopicInBroker, &protocol.DeleteTopicRequest{Topic: name}, nil)
	if err != nil || len(brokers) < len(r.Brokers) {
		return err
	}
	return c.DeleteRoute(ctx, name)
}

// DeleteRoute removes a topic's route from the name server, after the topic was deleted from its brokers. DeleteTopic already does so.
func (c *Client) DeleteRoute(ctx context.Context, name string) error {
	_, err := c.call(ctx, currentNameServerAlias, protocol.ReqDeleteTopicInNamesrv, &protocol.DeleteTopicInNamesrvRequest{Topic: name}, nil)
	if hasResponseCode(err, protocol.RespRequestCodeNotSupported) {
		return nil
	}
	return err
}

// QueueStats contains a queue's offset range and the time of its newest message.
type QueueStats struct {
	Queue
	Min  int64 `json:"min"`            // offset of the oldest message
	Max  int64 `json:"max"`            // offset of the next message to be stored
	Last int64 `json:"last,omitempty"` // when the newest message was stored, ms since 1970; 0: never
}

// TopicStats returns the statistics of each queue of a topic. Errors: ErrNotThere.
func (c *Client) TopicStats(ctx context.Context, name string) ([]QueueStats, error) {
	r, err := c.Route(ctx, name)
	if err != nil {
		return nil, err
	}
	var stats []QueueStats
	for _, b := range r.Brokers {
		var t protocol.TopicStatsTable
		err := c.callJSON(ctx, b.Addr, protocol.ReqGetTopicStatsInfo, &protocol.GetTopicStatsInfoRequest{Topic: name}, &t)
		if errors.Is(err, ErrNotThere) {
			continue // the route lists this broker, but the broker no longer has the topic
		}
		if err != nil {
			return nil, err
		}
		for q, o := range t.OffsetTable {
			stats = append(stats, QueueStats{
				Queue: Queue{Topic: c.ns.Unwrap(q.Topic), Broker: cmp.Or(q.BrokerName, b.Name), ID: q.QueueId, addr: b.Addr},
				Min:   o.MinOffset, Max: o.MaxOffset, Last: o.LastUpdateTimestamp,
			})
		}
	}
	slices.SortFunc(stats, func(a, b QueueStats) int { return compareQueues(a.Queue, b.Queue) })
	return stats, nil
}
