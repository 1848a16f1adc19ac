package kafka

import (
	"net/url"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/message"
)

func legalTopic(name string) bool {
	for i := range len(name) {
		if !names.Unescaped(name[i]) && name[i] != '.' {
			return false
		}
	}
	return name != "" && name != "." && name != ".."
}

// topicName returns MetaQ's name for a topic.
func (c *call) topicName(kafka string) (string, error) {
	name := names.StoredTopic(kafka)
	switch {
	case !legalTopic(kafka):
		return "", refuse(code.InvalidTopic, "the name of a topic consists of letters, digits, '.', '_' and '-', and is not . or ..; %.100q does not", kafka)
	case len(name) > message.MaxTopic:
		return "", refuse(code.InvalidTopic, "the name of the topic has %d characters, the limit is %d", len(name), message.MaxTopic)
	case c.server.opts.Manage.SystemTopics()(name):
		return "", refuse(code.InvalidTopic, "%s is a topic of the server: use another name", kafka)
	}
	return name, nil
}

// existingTopicName is topicName for the requests to which Kafka answers that a topic with an invalid name does not exist.
func (c *call) existingTopicName(kafka string) (string, error) {
	name, err := c.topicName(kafka)
	if !legalTopic(kafka) || len(kafka) > message.MaxTopic {
		err = refuse(code.UnknownTopicOrPartition, "%v", err)
	}
	return name, err
}

// internalTopic reports whether Kafka keeps its own state in a topic. Tools read and trust such a topic, so clients cannot create one here.
func internalTopic(kafka string) bool {
	return kafka == "__consumer_offsets" || kafka == "__transaction_state" || kafka == "__share_group_state" || kafka == "__cluster_metadata"
}

// kafkaTopic is the reverse of topicName.
func kafkaTopic(name string) (kafka string, ok bool) {
	kafka = names.ShownTopic(name)
	return kafka, legalTopic(kafka)
}

// groupName returns MetaQ's name for a group.
func groupName(kafka string) (string, error) {
	name := names.KafkaGroup(kafka)
	switch {
	case len(name) == 0 || len(name) > message.MaxGroup:
		return "", refuse(code.InvalidGroupID, "the name of the group %.100q takes %d characters, 1 to %d are possible", kafka, len(name), message.MaxGroup)
	case message.IsSystemGroup(name):
		return "", refuse(code.InvalidGroupID, "%s is a group of the server: use another name", kafka)
	}
	return name, nil
}

// kafkaGroup is the reverse of groupName.
func kafkaGroup(name string) (kafka string, ok bool) {
	kafka, err := url.PathUnescape(strings.ReplaceAll(name, "|", "."))
	back, invalid := groupName(kafka)
	return kafka, err == nil && invalid == nil && back == name
}
