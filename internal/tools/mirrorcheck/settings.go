package mirrorcheck

import (
	"context"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The settings that decide which records a topic takes and keeps.
const (
	cleanupPolicy   = "cleanup.policy"
	retentionMillis = "retention.ms"
	retentionBytes  = "retention.bytes"
	maxMessageBytes = "max.message.bytes"
	timestampType   = "message.timestamp.type"
)

type setting struct {
	value    string
	source   kmsg.ConfigSource
	readOnly bool
}

// settings are those in force for a topic, with the inherited ones.
type settings map[string]setting

func (s settings) add(name string, value *string, source kmsg.ConfigSource, readOnly bool) {
	if value != nil {
		s[name] = setting{*value, source, readOnly}
	}
}

func (s settings) compacts() bool { return strings.Contains(s[cleanupPolicy].value, "compact") }
func (s settings) deletes() bool  { return strings.Contains(s[cleanupPolicy].value, "delete") }

// limit returns the largest number for a setting that is -1 or not reported.
func (s settings) limit(name string) int64 {
	if n, err := strconv.ParseInt(s[name].value, 10, 64); err == nil && n >= 0 {
		return n
	}
	return math.MaxInt64
}

// sizeLimit returns the brokers' message.max.bytes if it is read-only. That is so in MetaQ, where it also binds a topic that reports a higher
// limit. In Kafka it is only the default for topics.
func (c *Cluster) sizeLimit(ctx context.Context) (int64, error) {
	const name = "message.max.bytes"
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ConfigNames: []string{name}}
	for _, id := range c.brokers { // any
		resource.ResourceName = strconv.Itoa(int(id))
	}
	request, fixed := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}, settings{}
	err := ask(ctx, c, "read "+name, request, func(r *kmsg.DescribeConfigsResponse) error {
		for _, broker := range r.Resources {
			if err := kerr.ErrorForCode(broker.ErrorCode); err != nil {
				return err
			}
			for _, s := range broker.Configs {
				if s.ReadOnly {
					fixed.add(s.Name, s.Value, s.Source, s.ReadOnly)
				}
			}
		}
		return nil
	})
	return fixed.limit(name), err
}

// compareTopic compares a topic with the partitions and settings that it has, or would have, on the target. It lowers the size limit in
// those settings to the one in force.
func (r *run) compareTopic(source *topic, partitions int, target settings) {
	if partitions != len(source.partitions) {
		r.find(Problem, KindTopic, source.name, "it has %s on the source and %d on the target, so its keys would change their partitions",
			counted(len(source.partitions), "partition"), partitions)
	}
	if len(target) == 0 {
		r.find(Note, KindTopic, source.name, "the target does not report its settings, so they are not compared")
		return
	}
	if target.limit(maxMessageBytes) > r.sizeLimit {
		target[maxMessageBytes] = setting{value: strconv.FormatInt(r.sizeLimit, 10)}
	}
	for name, own := range source.settings {
		differs := func(level Level, consequence string) {
			r.find(level, KindTopic, source.name, "%s is %s on the source and %s on the target%s", name, own.value, target[name].value, consequence)
		}
		_, reported := target[name]
		lower, set := target.limit(name) < source.settings.limit(name), own.source == kmsg.ConfigSourceDynamicTopicConfig
		switch retention := name == retentionMillis || name == retentionBytes; {
		case !reported && set:
			r.find(Note, KindTopic, source.name, "%s is %s on the source, and the target does not report it", name, own.value)
		case !reported || target[name].value == own.value:
		case name == cleanupPolicy:
			if target.compacts() != source.settings.compacts() || target.deletes() != source.settings.deletes() {
				differs(Problem, "")
			}
		case retention && (!target.deletes() || !source.settings.deletes()):
		case retention && lower:
			differs(Problem, ", which deletes records earlier")
		case name == maxMessageBytes && lower:
			differs(Note, ", which refuses larger records")
		case set || name == timestampType:
			differs(Note, "")
		}
	}
}
