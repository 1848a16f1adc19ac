package definitions

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// FromTopicConfig describes a topic of RocketMQ, which names all fields.
func FromTopicConfig(c *protocol.TopicConfig) TopicSettings {
	s := SettingsOf(&entry.Topic{ReadQueues: c.ReadQueueNums, WriteQueues: c.WriteQueueNums, Attributes: c.Attributes})
	s.Readable, s.Writable, s.Template = new(c.Perm&permRead != 0), new(c.Perm&permWrite != 0), new(c.Perm&permTemplate != 0)
	s.Ordered, s.MultiTag, s.SysFlag = new(c.Order), new(c.TopicFilterType == protocol.MultiTag), new(c.TopicSysFlag)
	return s
}

// GroupEntry converts a group of RocketMQ.
func GroupEntry(c *protocol.SubscriptionGroupConfig) entry.Group {
	g := entry.Group{
		Name: c.GroupName, ConsumeEnable: c.ConsumeEnable, FromMinEnable: c.ConsumeFromMinEnable, BroadcastEnable: c.ConsumeBroadcastEnable,
		Orderly: c.ConsumeMessageOrderly, RetryQueues: c.RetryQueueNums, RetryMaxTimes: c.RetryMaxTimes, BrokerID: c.BrokerId,
		SlowBrokerID: c.WhichBrokerWhenConsumeSlowly, NotifyIDsChanged: c.NotifyConsumerIdsChangedEnable, SysFlag: c.GroupSysFlag,
		TimeoutMinutes: c.ConsumeTimeoutMinute, Attributes: orNil(c.Attributes),
	}
	if p := c.GroupRetryPolicy; p.Type != protocol.RetryCustomized || p.CustomizedRetryPolicy != nil {
		g.RetryPolicy = string(protocol.AppendJSON(nil, &p))
	}
	return g
}

// GroupConfig is the inverse of GroupEntry.
func GroupConfig(g *entry.Group) protocol.SubscriptionGroupConfig {
	c := protocol.NewSubscriptionGroupConfig(g.Name)
	c.ConsumeEnable, c.ConsumeFromMinEnable, c.ConsumeBroadcastEnable = g.ConsumeEnable, g.FromMinEnable, g.BroadcastEnable
	c.ConsumeMessageOrderly, c.RetryQueueNums, c.RetryMaxTimes = g.Orderly, g.RetryQueues, g.RetryMaxTimes
	c.BrokerId, c.WhichBrokerWhenConsumeSlowly = g.BrokerID, g.SlowBrokerID
	c.NotifyConsumerIdsChangedEnable, c.GroupSysFlag, c.ConsumeTimeoutMinute = g.NotifyIDsChanged, g.SysFlag, g.TimeoutMinutes
	c.Attributes = g.Attributes
	if c.Attributes == nil {
		c.Attributes = map[string]string{}
	}
	if g.RetryPolicy != "" {
		// It was written by GroupEntry, so it can be read.
		if err := protocol.ParseJSON([]byte(g.RetryPolicy), &c.GroupRetryPolicy); err != nil {
			c.GroupRetryPolicy = protocol.GroupRetryPolicy{Type: protocol.RetryCustomized}
		}
	}
	return c
}

// CheckRetryPolicy returns an error if the group's retry policy is invalid.
func (g *Group) CheckRetryPolicy() error {
	if g.RetryPolicy == "" {
		return nil
	}
	var policy protocol.GroupRetryPolicy
	if err := protocol.ParseJSON([]byte(g.RetryPolicy), &policy); err != nil {
		return fmt.Errorf("retry_policy is no groupRetryPolicy of RocketMQ: %w", err)
	}
	if policy.Type == "" { // how the parser reads a name that it does not know
		return errors.New("the type of retry_policy is neither EXPONENTIAL nor CUSTOMIZED")
	}
	return nil
}

// forbiddenRead is RocketMQ's permission bit that forbids a group to read a topic.
const forbiddenRead = 1 << 2

// FromGroups describes the groups of RocketMQ that are not its own, in order. hasTopic selects the topics that they may name.
func FromGroups(w *protocol.SubscriptionGroupWrapper, pop map[string]map[string]int32, hasTopic func(string) bool) (groups []Group) {
	for _, name := range slices.Sorted(maps.Keys(w.SubscriptionGroupTable)) {
		if IsSystemGroup(name) {
			continue
		}
		g := GroupEntry(new(w.SubscriptionGroupTable[name]))
		g.Name = name
		for topic, bits := range w.ForbiddenTable[name] {
			if bits&forbiddenRead != 0 && hasTopic(topic) {
				g.Forbidden = append(g.Forbidden, topic)
			}
		}
		groups = append(groups, GroupOf(&g, pop[name]))
	}
	return groups
}

// IsSystemGroup reports whether brokers or tools make a group for themselves.
func IsSystemGroup(name string) bool {
	return message.IsSystemGroup(name) || message.IsPredefinedGroup(name) || message.IsLight(name)
}

// IsSystemTopic reports whether a broker makes a topic for itself. own are the names of the brokers and their clusters.
func IsSystemTopic(name string, own ...string) bool {
	group, isRetry := message.GroupOfRetryTopic(name)
	return message.IsSystemTopic(name) || message.IsLight(name) || isRetry && IsSystemGroup(group) || name == message.TopicUndelivered ||
		slices.ContainsFunc(own, func(o string) bool { return name == o || name == message.ReplyTopic(o) })
}

// ErrNoMetadata says that a text is none of RocketMQ's files of topics and groups.
var ErrNoMetadata = errors.New("it has neither topicConfigTable nor subscriptionGroupTable")

// ReadMetadata parses topics.json, subscriptionGroup.json or a file of `mqadmin exportMetadata`, and omits system, retry and dead letter
// topics. A cluster's export has the sum of all brokers' queues. That sum is divided by shards, and summed is then true.
func ReadMetadata(text []byte, shards int32) (set Set, summed bool, err error) {
	var file struct {
		Topics     map[string]protocol.TopicConfig             `json:"topicConfigTable"`
		Static     map[string]protocol.TopicQueueMappingDetail `json:"topicQueueMappingDetailMap"`
		Groups     map[string]protocol.SubscriptionGroupConfig `json:"subscriptionGroupTable"`
		Forbidden  map[string]map[string]int32                 `json:"forbiddenTable"`
		ExportTime int64                                       `json:"exportTime"`
	}
	switch err := protocol.ParseJSON(text, &file); {
	case err != nil:
		return set, false, err
	case file.Topics == nil && file.Groups == nil:
		return set, false, ErrNoMetadata
	case len(file.Static) > 0:
		return set, false, fmt.Errorf("%s: static topics are not supported", strings.Join(slices.Sorted(maps.Keys(file.Static)), ", "))
	}
	if err := checkMetadata(text, file.Topics, file.Groups); err != nil {
		return set, false, err
	}
	if summed = file.ExportTime != 0; !summed {
		shards = 1
	}
	share := func(queues int32) int32 { return (queues + shards - 1) / shards }
	own := ownNames(file.Topics)
	for _, name := range slices.Sorted(maps.Keys(file.Topics)) {
		c := file.Topics[name]
		if !IsSystemTopic(name, own...) && !message.IsRetryTopic(name) && !message.IsDLQTopic(name) {
			c.ReadQueueNums, c.WriteQueueNums = share(c.ReadQueueNums), share(c.WriteQueueNums)
			set.Topics = append(set.Topics, Topic{Name: name, TopicSettings: FromTopicConfig(&c)})
		}
	}
	for name, g := range file.Groups {
		g.RetryQueueNums = share(g.RetryQueueNums)
		file.Groups[name] = g
	}
	set.Groups = FromGroups(&protocol.SubscriptionGroupWrapper{SubscriptionGroupTable: file.Groups, ForbiddenTable: file.Forbidden}, nil, func(string) bool { return true })
	return set, summed, nil
}

// checkMetadata refuses malformed values that the parser would silently replace with defaults, as Java does.
func checkMetadata(text []byte, topics map[string]protocol.TopicConfig, groups map[string]protocol.SubscriptionGroupConfig) error {
	var given struct {
		Topics map[string]struct {
			Perm  *int32 `json:"perm"`
			Read  *int32 `json:"readQueueNums"`
			Write *int32 `json:"writeQueueNums"`
		} `json:"topicConfigTable"`
	}
	if err := protocol.ParseJSON(text, &given); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		switch t, filter := given.Topics[name], topics[name].TopicFilterType; {
		case t.Perm == nil || t.Read == nil || t.Write == nil:
			return fmt.Errorf("topic %s needs a number in each of perm, readQueueNums and writeQueueNums", name)
		case filter != protocol.SingleTag && filter != protocol.MultiTag:
			return fmt.Errorf("topic %s: topicFilterType is neither SINGLE_TAG nor MULTI_TAG", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if groups[name].GroupRetryPolicy.Type == "" {
			return fmt.Errorf("group %s: the type of groupRetryPolicy is neither EXPONENTIAL nor CUSTOMIZED", name)
		}
	}
	return nil
}

// ownNames finds the names of the broker and its cluster among its topics. Both topics are templates; the cluster's has a reply topic, and the broker's one queue.
func ownNames(topics map[string]protocol.TopicConfig) (names []string) {
	for name, c := range topics {
		if c.Perm&permTemplate != 0 {
			_, isCluster := topics[message.ReplyTopic(name)]
			if isCluster || c.ReadQueueNums == 1 && c.WriteQueueNums == 1 {
				names = append(names, name)
			}
		}
	}
	return names
}
