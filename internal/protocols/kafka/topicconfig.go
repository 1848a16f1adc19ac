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

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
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
	maxLag          = "max.compaction.lag.ms"
	deleteRetention = "delete.retention.ms"
	minInSync       = "min.insync.replicas"
)

// attributeOf has the attribute of each setting that can differ between topics.
var attributeOf = map[string]string{
	cleanupPolicy: entry.AttributeCleanup, retentionMillis: retention.AttributeRetentionTime, retentionBytes: retention.AttributeRetentionBytes,
	maxMessageBytes: limitconfig.Size, compactionLag: retention.AttributeCompactionLag, maxLag: retention.AttributeMaxLag,
	deleteRetention: retention.AttributeTombstoneTime, timestampType: entry.AttributeTimestampType,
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
	conf, policy := c.server.catalog.Config(), policyOf(attributes)
	age, size := entry.RetentionTime(attributes), int64(-1)
	if !policy.compact {
		age = cmp.Or(age, conf.RetentionTime)
	}
	if age == entry.Forever {
		age = 0
	}
	if own, err := strconv.ParseInt(attributes[retention.AttributeRetentionBytes], 10, 64); err == nil {
		size = own / int64(max(partitions, 1))
	}
	times, _ := retention.ParseCompactionTimes(attributes, conf.CompactionLag) // they were checked when they were set
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	all := map[string]string{
		cleanupPolicy: policy.String(), retentionMillis: number(cmp.Or(age.Milliseconds(), -1)), retentionBytes: number(size),
		maxMessageBytes: number(min(cmp.Or(limitconfig.SizeOf(attributes), math.MaxInt64), int64(conf.MaxMessageBytes))),
		timestampType:   cmp.Or(attributes[entry.AttributeTimestampType], entry.CreateTime),
		compactionLag:   number(times.Lag.Milliseconds()), maxLag: number(times.MaxLag.Milliseconds()), deleteRetention: number(times.Tombstone.Milliseconds()),
		minInSync: number(int64(c.replicationFactor()/2 + 1)),
	}
	if times.MaxLag == entry.Forever {
		all[maxLag] = number(math.MaxInt64)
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

// policy is a value of cleanup.policy. A compacted topic also deletes if it has an attribute for its retention.
type policy struct{ compact, delete bool }

func policyOf(attributes map[string]string) policy {
	compact := attributes[entry.AttributeCleanup] == entry.Compaction
	return policy{compact, !compact || attributes[retention.AttributeRetentionTime]+attributes[retention.AttributeRetentionBytes] != ""}
}

func (p policy) String() string {
	switch {
	case p.compact && p.delete:
		return "compact,delete"
	case p.compact:
		return "compact"
	}
	return "delete"
}

func parsePolicy(value *string) (p policy, _ error) {
	if value == nil {
		return policy{delete: true}, nil
	}
	for word := range strings.SplitSeq(*value, ",") {
		switch strings.TrimSpace(word) {
		case "compact":
			p.compact = true
		case "delete":
			p.delete = true
		default:
			return p, refuse(code.InvalidConfig, "%s is %.50q: it is delete, compact or both", cleanupPolicy, *value)
		}
	}
	return p, nil
}

// configChange is a request to change the settings of a topic.
type configChange struct {
	name       string
	partitions int32
	values     map[string]*string // nil: the default
	creating   bool
	current    map[string]string // the attributes of a topic that exists

	policy policy // after the change
	// older is why a node cannot follow a topic's own times. Until it is upgraded, what makes a topic keep more than was asked is accepted.
	older error
}

// attributesOf returns the attributes that a change sets. For a topic that exists, an empty value removes one.
func (c *call) attributesOf(ch *configChange) (attributes map[string]string, err error) {
	attributes, was := map[string]string{}, policyOf(ch.current)
	ch.policy, ch.older = was, c.server.catalog.CheckFormat(entry.FormatRetention)
	if value, named := ch.values[cleanupPolicy]; named {
		if ch.policy, err = parsePolicy(value); err != nil {
			return nil, err
		}
		ch.policy.delete = ch.policy.delete && (ch.older == nil || !ch.policy.compact)
	}
	if ch.policy.compact != was.compact {
		attributes[entry.AttributeCleanup] = map[bool]string{true: entry.Compaction}[ch.policy.compact]
	}
	for name, value := range ch.values {
		stored, err := c.storedValue(ch, name, value)
		if err != nil {
			return nil, err
		}
		if attribute := attributeOf[name]; attribute != "" && name != cleanupPolicy {
			attributes[attribute] = stored
		}
	}
	c.completeRetention(ch, attributes)
	if ch.creating {
		maps.DeleteFunc(attributes, func(_, value string) bool { return value == "" })
	}
	if ch.older != nil && !ch.creating && ch.policy.compact != was.compact {
		return nil, refuse(code.InvalidConfig, "%s cannot be changed yet: %v", cleanupPolicy, ch.older)
	}
	return attributes, nil
}

// completeRetention adds the attributes that follow from the policy. A topic that begins to delete keeps the retention.ms that was reported.
func (c *call) completeRetention(ch *configChange, attributes map[string]string) {
	const age, size = retention.AttributeRetentionTime, retention.AttributeRetentionBytes
	own, named := attributes[age]
	if !named {
		own = ch.current[age]
	}
	switch was := policyOf(ch.current); {
	case !ch.policy.delete:
		attributes[age], attributes[size] = "", ""
	case own != "" || !named && was == ch.policy:
	case !named && was.compact:
		attributes[age] = entry.RetentionForever
	case ch.policy.compact: // without the attribute it would not delete
		attributes[age] = entry.RetentionForever
		if server := c.server.catalog.Config().RetentionTime; server > 0 {
			attributes[age] = server.String()
		}
	}
}

// storedValue checks a setting, and returns the value of its attribute. That is empty where the server's own behaviour is what was asked.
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
	case name == timestampType && *value != entry.CreateTime && *value != entry.LogAppendTime:
		return "", refuse(code.InvalidConfig, "%s is %.50q: it is CreateTime or LogAppendTime", name, *value)
	case name == timestampType && ch.older != nil && *value == entry.LogAppendTime:
		return "", refuse(code.InvalidConfig, "%s cannot be %s yet: %v", name, *value, ch.older)
	case name == timestampType && ch.older != nil:
		return "", nil
	case name == timestampType:
		return *value, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(*value), 10, 64)
	server, _ := strconv.ParseInt(defaults[i].value, 10, 64)
	switch compaction := name == compactionLag || name == maxLag || name == deleteRetention; {
	case err != nil || n < -1:
		return "", refuse(code.InvalidConfig, "%s is %.50q: it is a number", name, *value)
	case name == retentionMillis || name == retentionBytes:
		return ch.retention(name, n, server, c.server.catalog.Config().Archive != nil)
	case compaction && n != server && ch.older == nil:
		return durationOf(max(n, 0)).String(), nil
	case compaction && n != server && (n > server || name == maxLag):
		return "", refuse(code.InvalidConfig, "%s is %d, and all topics still have %d: %v", name, n, server, ch.older)
	case n > server:
		return "", refuse(code.InvalidConfig, "%s is %d, and this server has %d for all topics", name, n, server)
	case name == maxMessageBytes:
		return strconv.FormatInt(n, 10), nil
	}
	return "", nil
}

// maxMillis is the longest duration, of 292 years.
const maxMillis = math.MaxInt64 / int64(time.Millisecond)

func durationOf(n int64) time.Duration { return time.Duration(min(n, maxMillis)) * time.Millisecond }

// retention returns the attribute for a time or a size. server is the default; -1 means no limit.
func (ch *configChange) retention(name string, n, server int64, archive bool) (string, error) {
	switch {
	case !ch.policy.delete, n == -1 && server == -1:
		return "", nil
	case name == retentionBytes:
		return strconv.FormatInt(min(n, math.MaxInt64/int64(ch.partitions))*int64(ch.partitions), 10), nil
	case n == -1 && strings.HasSuffix(ch.name, "-repartition"): // Kafka Streams deletes those records itself, and a forgotten one would fill the disk
		return "", nil
	case !archive && ch.older != nil && server != -1 && (n == -1 || n > server):
		return "", refuse(code.InvalidConfig, "%s is %d, and no topic keeps its messages longer than the log (%d ms) yet: %v", name, n, server, ch.older)
	case n == -1 || n >= maxMillis:
		return entry.RetentionForever, nil
	}
	return max(durationOf(n), retention.MinTime).String(), nil // Kafka's users empty a topic with a few milliseconds
}
