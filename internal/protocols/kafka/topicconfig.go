package kafka

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/limits"
	"github.com/metaqio/metaq/internal/broker/retention"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// The settings of a topic that have a true value in MetaQ.
const (
	cleanupPolicy   = "cleanup.policy"
	retentionMillis = "retention.ms"
	retentionBytes  = "retention.bytes"
	maxMessageBytes = "max.message.bytes"
	timestampType   = "message.timestamp.type"
	compactionLag   = "min.compaction.lag.ms"
	deleteRetention = "delete.retention.ms"
	minInSync       = "min.insync.replicas"
)

// attributeOf has the attribute of each setting that can differ between topics.
var attributeOf = map[string]string{
	cleanupPolicy: entry.AttributeCleanup, retentionMillis: retention.AttributeRetentionTime, retentionBytes: retention.AttributeRetentionBytes,
	maxMessageBytes: limits.Size,
}

// tuning lists the settings that only tune Kafka's files. They are accepted, because frameworks set them, and are not reported.
var tuning = strings.Fields(`compression.type compression.gzip.level compression.lz4.level compression.zstd.level file.delete.delay.ms index.interval.bytes
	message.downconversion.enable message.format.version min.cleanable.dirty.ratio preallocate segment.bytes segment.index.bytes segment.jitter.ms segment.ms
	unclean.leader.election.enable`)

// configValue is a setting as it is reported.
type configValue struct {
	name, value string
	source      kmsg.ConfigSource
	readOnly    bool
}

// topicValues returns the true settings of a topic.
func (c *call) topicValues(attributes map[string]string, partitions int32) (values []configValue) {
	conf, compacted := c.server.catalog.Config(), attributes[entry.AttributeCleanup] == entry.Compaction
	policy, age, size := "delete", conf.RetentionTime, int64(-1)
	if own := entry.RetentionTime(attributes); own > 0 {
		age = own
	}
	if own, err := strconv.ParseInt(attributes[retention.AttributeRetentionBytes], 10, 64); err == nil {
		size = own / int64(max(partitions, 1))
	}
	if compacted {
		policy = "compact"
	}
	if compacted || age == entry.Forever {
		age = 0
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	all := map[string]string{
		cleanupPolicy: policy, retentionMillis: number(cmp.Or(age.Milliseconds(), -1)), retentionBytes: number(size),
		maxMessageBytes: number(min(cmp.Or(limits.SizeOf(attributes), math.MaxInt64), int64(conf.MaxMessageBytes))), timestampType: "CreateTime",
		compactionLag: number(conf.CompactionLag.Milliseconds()), deleteRetention: number(retention.DeletionTime.Milliseconds()),
		minInSync: number(int64(c.replicationFactor()/2 + 1)),
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		v := configValue{name, all[name], kmsg.ConfigSourceDefaultConfig, attributeOf[name] == ""}
		if attributes[attributeOf[name]] != "" {
			v.source = kmsg.ConfigSourceDynamicTopicConfig
		}
		values = append(values, v)
	}
	return values
}

// configChange is a request to change the settings of a topic.
type configChange struct {
	name       string
	partitions int32
	values     map[string]*string // nil: the default
	creating   bool
	compacted  bool // the topic is, unless it is being created
}

// attributesOf returns the attributes that a change sets. For a topic that exists, an empty value removes one.
func (c *call) attributesOf(ch *configChange) (map[string]string, error) {
	attributes := map[string]string{}
	if policy, named := ch.values[cleanupPolicy]; named {
		compacted, err := parsePolicy(policy)
		switch {
		case err != nil:
			return nil, err
		case !ch.creating && compacted != ch.compacted:
			return nil, refuse(code.InvalidConfig, "%s is chosen when a topic is created", cleanupPolicy)
		case ch.creating && compacted:
			attributes[entry.AttributeCleanup], ch.compacted = entry.Compaction, true
		}
	}
	for name, value := range ch.values {
		stored, err := c.storedValue(ch, name, value)
		if err != nil {
			return nil, err
		}
		if attribute := attributeOf[name]; attribute != "" && name != cleanupPolicy && (stored != "" || !ch.creating) {
			attributes[attribute] = stored
		}
	}
	return attributes, nil
}

// parsePolicy takes "compact,delete" for compact, which keeps more: Kafka Streams asks for it.
func parsePolicy(value *string) (compacted bool, _ error) {
	if value == nil {
		return false, nil
	}
	for word := range strings.SplitSeq(*value, ",") {
		switch strings.TrimSpace(word) {
		case "compact":
			compacted = true
		case "delete":
		default:
			return false, refuse(code.InvalidConfig, "%s is %.50q: it is delete or compact", cleanupPolicy, *value)
		}
	}
	return compacted, nil
}

// storedValue checks a setting, and returns the value of its attribute. That is empty where the server's own behaviour is what was asked, or more.
func (c *call) storedValue(ch *configChange, name string, value *string) (string, error) {
	if name == cleanupPolicy || slices.Contains(tuning, name) {
		return "", nil
	}
	defaults := c.topicValues(nil, 1)
	i := slices.IndexFunc(defaults, func(v configValue) bool { return v.name == name })
	switch {
	case i < 0:
		return "", refuse(code.InvalidConfig, "MetaQ does not have the topic setting %.100s: leave it out", name)
	case value == nil || *value == defaults[i].value && attributeOf[name] == "":
		return "", nil
	case name == timestampType:
		return "", refuse(code.InvalidConfig, "%s is always CreateTime", name)
	}
	n, err := strconv.ParseInt(strings.TrimSpace(*value), 10, 64)
	server, _ := strconv.ParseInt(defaults[i].value, 10, 64)
	switch {
	case err != nil || n < -1:
		return "", refuse(code.InvalidConfig, "%s is %.50q: it is a number", name, *value)
	case name == retentionMillis || name == retentionBytes:
		return ch.retention(name, n, server, c.server.catalog.Config().Archive != nil)
	case n > server:
		return "", refuse(code.InvalidConfig, "%s is %d, and this server has %d for all topics", name, n, server)
	case name == maxMessageBytes:
		return strconv.FormatInt(n, 10), nil
	}
	return "", nil
}

// retention returns the attribute for a time or a size. server is the default; -1 means no limit.
func (ch *configChange) retention(name string, n, server int64, archive bool) (string, error) {
	switch {
	case ch.compacted, n == -1 && server == -1:
		return "", nil
	case name == retentionBytes:
		return strconv.FormatInt(min(n, math.MaxInt64/int64(ch.partitions))*int64(ch.partitions), 10), nil
	case n == -1 && strings.HasSuffix(ch.name, "-repartition"): // Kafka Streams deletes those records itself, and cannot start otherwise
		return "", nil
	case archive && n == -1:
		return entry.RetentionForever, nil
	case !archive && server != -1 && (n == -1 || n > server):
		return "", refuse(code.InvalidConfig, "%s is %d, and no topic keeps its messages longer than the log, which has them for %d ms (retention-time), unless the setting archive is set", name, n, server)
	}
	keep := time.Duration(min(n, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	return max(keep, retention.MinTime).String(), nil // Kafka's users empty a topic with a few milliseconds
}
