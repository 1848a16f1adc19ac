package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Group is a consumer group with its configuration on each broker.
type Group struct {
	Name    string        `json:"group"`
	ID      string        `json:"id,omitempty"`     // differs after the group is deleted and created again, like [Topic.ID]
	System  bool          `json:"system,omitempty"` // true for a group that servers or tools use internally
	Brokers []GroupConfig `json:"brokers"`
}

// GroupConfig is the configuration of a group on a broker.
type GroupConfig struct {
	Broker          string `json:"broker"`
	ConsumeEnable   bool   `json:"consume_enable"`
	FromMinEnable   bool   `json:"from_min_enable"` // a new group may begin with the oldest messages
	BroadcastEnable bool   `json:"broadcast_enable"`
	Orderly         bool   `json:"orderly"`
	RetryQueues     int32  `json:"retry_queues"`
	RetryMaxTimes   int32  `json:"retry_max_times"` // retries before a message becomes a dead letter
	NotifyChanges   bool   `json:"notify_changes"`  // members are notified when others join or leave
	TimeoutMinutes  int32  `json:"consume_timeout_minutes"`
	// Attributes contains further settings of the group as name-value pairs, for example "broadcast.progress": "server".
	Attributes map[string]string `json:"attributes,omitempty"`
	// original is the configuration as read from the broker, so that PutGroup preserves the settings that GroupConfig does not expose.
	original protocol.SubscriptionGroupConfig
}

func groupConfigFromWire(broker string, g protocol.SubscriptionGroupConfig) GroupConfig {
	return GroupConfig{
		Broker: broker, ConsumeEnable: g.ConsumeEnable, FromMinEnable: g.ConsumeFromMinEnable, BroadcastEnable: g.ConsumeBroadcastEnable,
		Orderly: g.ConsumeMessageOrderly, RetryQueues: g.RetryQueueNums, RetryMaxTimes: g.RetryMaxTimes,
		NotifyChanges: g.NotifyConsumerIdsChangedEnable, TimeoutMinutes: g.ConsumeTimeoutMinute, Attributes: g.Attributes, original: g,
	}
}

// DefaultGroup returns the default configuration of a group.
func DefaultGroup() GroupConfig {
	return groupConfigFromWire("", protocol.NewSubscriptionGroupConfig(""))
}

// Groups lists the consumer groups.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	byName := map[string]*Group{}
	for _, b := range brokers {
		var w protocol.SubscriptionGroupWrapper
		h := headerWithBoolField{&protocol.GetAllSubscriptionGroupRequest{}, protocol.FieldIDs}
		if err := c.callJSON(ctx, b.Addr, protocol.ReqGetAllSubscriptiongroupConfig, h, &w); err != nil {
			return nil, err
		}
		for name, config := range w.SubscriptionGroupTable {
			if !c.ns.Has(name) {
				continue
			}
			name = c.ns.Unwrap(name)
			g := byName[name]
			if g == nil {
				g = &Group{Name: name, System: message.IsSystemGroup(name) || message.IsPredefinedGroup(name)}
				byName[name] = g
			}
			g.ID, config.ID = cmp.Or(g.ID, config.ID), "" // so that PutGroup does not send the ID back to the broker
			g.Brokers = append(g.Brokers, groupConfigFromWire(b.Name, config))
		}
	}
	groups := make([]Group, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		groups = append(groups, *byName[name])
	}
	return groups, nil
}

// Group returns one group, or ErrNotThere. It fetches all groups, because a request for one name could make the broker create that group.
func (c *Client) Group(ctx context.Context, name string) (Group, error) {
	groups, err := c.Groups(ctx)
	if err != nil {
		return Group{}, err
	}
	for _, g := range groups {
		if g.Name == c.ns.Unwrap(name) {
			return g, nil
		}
	}
	return Group{}, fmt.Errorf("group %s %w", name, ErrNotThere)
}

// PutGroup creates or updates a group on the broker config.Broker, or on all brokers if that field is empty. If config was read from a
// broker, the settings that GroupConfig has no field for keep the values that were read. Only the attributes in config are sent; an empty
// value removes the attribute.
func (c *Client) PutGroup(ctx context.Context, name string, config GroupConfig) error {
	brokers, err := c.namedOrAllBrokers(ctx, config.Broker)
	if err != nil {
		return err
	}
	g := config.original
	g.GroupName = c.ns.Wrap(name)
	g.ConsumeEnable, g.ConsumeFromMinEnable, g.ConsumeBroadcastEnable = config.ConsumeEnable, config.FromMinEnable, config.BroadcastEnable
	g.ConsumeMessageOrderly, g.RetryQueueNums, g.RetryMaxTimes = config.Orderly, config.RetryQueues, config.RetryMaxTimes
	g.NotifyConsumerIdsChangedEnable, g.ConsumeTimeoutMinute = config.NotifyChanges, config.TimeoutMinutes
	g.Attributes = map[string]string{}
	for k, v := range config.Attributes {
		sign := "+"
		if v == "" {
			sign = "-"
		}
		g.Attributes[sign+k] = v
	}
	return c.sendChangeToBrokers(ctx, "put group "+name, brokers, config.Broker == "", protocol.ReqUpdateAndCreateSubscriptiongroup, noHeader{}, protocol.AppendJSON(nil, g))
}

// DeleteGroup deletes a group from all brokers, and also its offsets if cleanOffsets is true. Errors: ErrNotThere.
func (c *Client) DeleteGroup(ctx context.Context, name string, cleanOffsets bool) error {
	g, err := c.Group(ctx, name)
	if err != nil {
		return err
	}
	var brokers []Broker
	for _, on := range g.Brokers {
		named, err := c.namedOrAllBrokers(ctx, on.Broker)
		if err != nil {
			return err
		}
		brokers = append(brokers, named[0])
	}
	h := &protocol.DeleteSubscriptionGroupRequest{GroupName: name, CleanOffset: cleanOffsets}
	return c.sendChangeToBrokers(ctx, "delete group "+name, brokers, true, protocol.ReqDeleteSubscriptiongroup, h, nil)
}

// Membership describes the connected members of a group, their subscriptions and their consumption mode.
type Membership struct {
	Group         string         `json:"group"`
	Type          string         `json:"consume_type,omitempty"`
	Model         string         `json:"message_model,omitempty"`
	From          string         `json:"consume_from,omitempty"` // where a new group starts to consume
	Members       []Member       `json:"members"`
	Subscriptions []Subscription `json:"subscriptions"`
	// Conflicts has a readable description of each setting that differs between the members, and of its effect on message delivery. Apache
	// RocketMQ reports no conflicts.
	Conflicts []string `json:"conflicts,omitempty"`
}

// Member is a connected member of a consumer group.
type Member struct {
	ClientID string   `json:"client_id"`
	Addr     string   `json:"address"`
	Language string   `json:"language"`
	Version  int32    `json:"version"` // the client's version, as an index into RocketMQ's list of releases
	Brokers  []string `json:"brokers"` // the brokers to which the member is connected
	// Protocol is the name of the member's protocol, for example "grpc", and Release is the version of its client library. MetaQ sets both
	// only for members that do not use RocketMQ's classic TCP protocol.
	Protocol string `json:"protocol,omitempty"`
	Release  string `json:"release,omitempty"`
}

// Subscription is a group's subscription to a topic, with its filter.
type Subscription struct {
	Topic      string `json:"topic"`
	Expression string `json:"expression"`
	Type       string `json:"type"`
}

// Members returns the members of a group. The list is empty if the group has no members or does not exist.
func (c *Client) Members(ctx context.Context, group string) (Membership, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return Membership{}, err
	}
	m := Membership{Group: group, Members: []Member{}, Subscriptions: []Subscription{}}
	members := map[string]*Member{}
	topics := map[string]Subscription{}
	for _, b := range brokers {
		var cc protocol.ConsumerConnection
		err := c.callJSON(ctx, b.Addr, protocol.ReqGetConsumerConnectionList, &protocol.GetConsumerConnectionListRequest{ConsumerGroup: group}, &cc)
		if hasResponseCode(err, protocol.RespConsumerNotOnline, protocol.RespSubscriptionGroupNotExist) {
			continue
		}
		if err != nil {
			return Membership{}, err
		}
		m.Type, m.Model, m.From = string(cc.ConsumeType), string(cc.MessageModel), string(cc.ConsumeFromWhere)
		if m.Conflicts == nil { // one broker's conflicts suffice, because all brokers have the same members
			m.Conflicts = cc.Conflicts
		}
		seen := map[string]int{} // connections per client ID; each is listed as a member of its own
		for _, conn := range cc.ConnectionSet {
			seen[conn.ClientId]++
			key := fmt.Sprint(conn.ClientId, "\x00", seen[conn.ClientId])
			if members[key] == nil {
				members[key] = &Member{
					ClientID: conn.ClientId, Addr: conn.ClientAddr, Language: conn.Language, Version: conn.Version, Protocol: conn.Protocol, Release: conn.Release,
				}
			}
			members[key].Brokers = append(members[key].Brokers, b.Name)
		}
		for topic, s := range cc.SubscriptionTable {
			topics[topic] = Subscription{Topic: c.ns.Unwrap(topic), Expression: s.SubString, Type: cmp.Or(s.ExpressionType, protocol.ExpressionTag)}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		m.Members = append(m.Members, *members[id])
	}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		m.Subscriptions = append(m.Subscriptions, topics[topic])
	}
	return m, nil
}

// QueueProgress is a group's consumption progress in one queue.
type QueueProgress struct {
	Queue
	Committed int64 `json:"committed"` // offset of the next message to be consumed
	Max       int64 `json:"max"`       // offset of the next message to be stored
	Lag       int64 `json:"lag"`
	Lost      int64 `json:"lost,omitempty"` // messages that expired unconsumed; Lag includes them only with Apache RocketMQ
	InFlight  int64 `json:"in_flight"`      // messages delivered to members but not yet committed
	Last      int64 `json:"last,omitempty"` // when the last consumed message was stored, ms since 1970
}

// Progress returns a group's progress in every queue of the topics that it consumes.
func (c *Client) Progress(ctx context.Context, group string) ([]QueueProgress, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var progress []QueueProgress
	for _, b := range brokers {
		var stats protocol.ConsumeStats
		err := c.callJSON(ctx, b.Addr, protocol.ReqGetConsumeStats, &protocol.GetConsumeStatsRequest{ConsumerGroup: group}, &stats)
		if hasResponseCode(err, protocol.RespSubscriptionGroupNotExist, protocol.RespTopicNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		topics := map[string]protocol.TopicStatsTable{}
		for q, o := range stats.OffsetTable {
			if _, asked := topics[q.Topic]; !asked {
				var t protocol.TopicStatsTable
				err := c.callJSON(ctx, b.Addr, protocol.ReqGetTopicStatsInfo, &protocol.GetTopicStatsInfoRequest{Topic: q.Topic}, &t)
				if err != nil && !hasResponseCode(err, protocol.RespTopicNotExist) {
					return nil, err
				}
				topics[q.Topic] = t
			}
			progress = append(progress, QueueProgress{
				Queue:     Queue{Topic: c.ns.Unwrap(q.Topic), Broker: cmp.Or(q.BrokerName, b.Name), ID: q.QueueId, addr: b.Addr},
				Committed: o.Committed(), Max: o.BrokerOffset, Lag: o.BrokerOffset - o.ConsumerOffset,
				Lost:     max(0, topics[q.Topic].OffsetTable[q].MinOffset-o.Committed()),
				InFlight: max(0, o.PullOffset-o.ConsumerOffset), Last: o.LastTimestamp,
			})
		}
	}
	slices.SortFunc(progress, func(a, b QueueProgress) int {
		return cmp.Or(compareRetryTopicsLast(a.Topic, b.Topic), compareQueues(a.Queue, b.Queue))
	})
	return progress, nil
}

// compareRetryTopicsLast sorts retry topics after all other topics.
func compareRetryTopicsLast(a, b string) int {
	retry := func(topic string) int {
		if strings.HasPrefix(topic, message.RetryPrefix) {
			return 1
		}
		return 0
	}
	return retry(a) - retry(b)
}
