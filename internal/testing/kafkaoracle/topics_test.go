package kafkaoracle

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var topicNames = []string{"a", "b", "c"}

// topic mostly names the topic with which the sequence has begun.
func (s *player) topic() string { return s.prefix + pick(s, "a", "a", "a", "a", "a", "b", "b", "c") }

func (s *player) anyTopic() string {
	return mostly(s, s.topic(), "", ".", s.prefix+"a b", s.prefix+"ä")
}

// topicID returns an unknown ID for a topic that has never existed.
func (s *player) topicID(name string) [16]byte {
	if id, ok := s.topicIDs[name]; ok {
		return id
	}
	return [16]byte{1, 2, 3}
}

func (s *player) partition() int32 { return mostly(s, pick[int32](s, 0, 0, 0, 1), 2, 7, -1) }

// settings has valid values first, and a wrong one last.
var settings = []struct {
	name   string
	values []string
}{
	{"cleanup.policy", []string{"delete", "compact", "compact,delete", "shred"}},
	{"retention.ms", []string{"3600000", "604800000", "-1", "soon"}},
	{"retention.bytes", []string{"-1", "1073741824", "1.5"}},
	{"max.message.bytes", []string{"100000", "1048588", "-1"}},
	{"message.timestamp.type", []string{"CreateTime", "LogAppendTime", "Now"}},
	{"min.compaction.lag.ms", []string{"0", "3600000", "-1"}},
	{"max.compaction.lag.ms", []string{"86400000", "9223372036854775807", "0"}},
	{"delete.retention.ms", []string{"86400000", "3600000", "-1"}},
	{"min.insync.replicas", []string{"1", "0"}},
	{"segment.bytes", []string{"1048576", "1073741824", "1"}},
	{"segment.ms", []string{"86400000", "0"}},
	{"compression.type", []string{"producer", "uncompressed", "rar"}},
	{"min.cleanable.dirty.ratio", []string{"0.5", "0.01", "2"}},
	{"unclean.leader.election.enable", []string{"false", "perhaps"}},
	{"flush.ms", []string{"60000", "-1"}},
	{"no.such.setting", []string{"1", "2"}},
}

func (s *player) setting() (name string, value *string) {
	setting := pick(s, settings...)
	last := len(setting.values) - 1
	return setting.name, mostly(s, new(pick(s, setting.values[:last]...)), &setting.values[last], nil)
}

func createTopics(s *player) kmsg.Request {
	r := kmsg.NewPtrCreateTopicsRequest()
	if len(s.topicIDs) == 0 {
		t := add(&r.Topics)
		t.Topic, t.NumPartitions, t.ReplicationFactor = s.prefix+"a", 2, 1
		return r
	}
	r.ValidateOnly = s.oneIn(8)
	for range pick(s, 1, 1, 1, 2) {
		t := add(&r.Topics)
		t.Topic = mostly(s, s.prefix+pick(s, topicNames...), "", "..", s.prefix+"a b")
		t.NumPartitions, t.ReplicationFactor = mostly(s, pick[int32](s, 1, 2, 3, -1), 0, -2), mostly(s, pick[int16](s, 1, -1), 0, 2)
		for range pick(s, 0, 1, 2) {
			c := add(&t.Configs)
			c.Name, c.Value = s.setting()
		}
	}
	return r
}

func createPartitions(s *player) kmsg.Request {
	r := kmsg.NewPtrCreatePartitionsRequest()
	r.TimeoutMillis, r.ValidateOnly = timeout, s.oneIn(8)
	for range mostly(s, 1, 2) {
		t := add(&r.Topics)
		t.Topic, t.Count = s.anyTopic(), mostly(s, pick[int32](s, 2, 3, 4), 1, 0, -1)
	}
	return r
}

func deleteTopics(s *player) kmsg.Request {
	r := kmsg.NewPtrDeleteTopicsRequest()
	r.TimeoutMillis = timeout
	for range mostly(s, 1, 2) {
		name, t := s.anyTopic(), add(&r.Topics)
		r.TopicNames, t.Topic = append(r.TopicNames, name), &name
		if s.oneIn(2) {
			t.Topic, t.TopicID = mostly(s, nil, &name), s.topicID(name)
		}
	}
	return r
}

// differentTopics returns one topic or two. Kafka never answers a change of settings that names a topic twice.
func (s *player) differentTopics() []string {
	return slices.Compact([]string{s.anyTopic(), s.topic()}[:mostly(s, 1, 2)])
}

func alterConfigs(s *player) kmsg.Request {
	r := kmsg.NewPtrAlterConfigsRequest()
	r.ValidateOnly = s.oneIn(8)
	for _, name := range s.differentTopics() {
		resource := add(&r.Resources)
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, name
		for range pick(s, 0, 1, 2) {
			c := add(&resource.Configs)
			c.Name, c.Value = s.setting()
		}
	}
	return r
}

func incrementalAlterConfigs(s *player) kmsg.Request {
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.ValidateOnly = s.oneIn(8)
	for _, name := range s.differentTopics() {
		resource := add(&r.Resources)
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, name
		for range pick(s, 1, 1, 2) {
			c := add(&resource.Configs)
			c.Name, c.Value = s.setting()
			c.Op = mostly(s, pick(s, kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete),
				kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract)
		}
	}
	return r
}

func describeConfigs(s *player) kmsg.Request {
	r := kmsg.NewPtrDescribeConfigsRequest()
	resource := add(&r.Resources)
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, s.anyTopic()
	for range pick(s, 0, 3, 8) { // without names, all settings
		resource.ConfigNames = append(resource.ConfigNames, pick(s, settings...).name)
	}
	return r
}

func metadata(s *player) kmsg.Request {
	r := kmsg.NewPtrMetadataRequest()
	r.AllowAutoTopicCreation = s.oneIn(2)
	byID := s.version >= 12 && s.oneIn(2)
	for range pick(s, 0, 1, 1, 2) { // without names, all topics
		name, t := s.anyTopic(), add(&r.Topics)
		if byID {
			t.TopicID = s.topicID(name)
		} else {
			t.Topic = &name
		}
	}
	return r
}

func describeCluster(*player) kmsg.Request { return kmsg.NewPtrDescribeClusterRequest() }
