package kafka

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// A setting that the broker acts on is stored as one of MetaQ's own attributes. If that does not give the setting's value back, or if
// there is no such attribute, the value is also stored in the attribute kafka.NAME. That attribute counts only while MetaQ's own
// agrees with it, so a change by any other way shows.

const cleanupByDeletion = "DELETE"

// A mapping converts between the value of a setting and that of MetaQ's own attribute. An empty result of store stands for no attribute.
type mapping struct {
	attribute string
	store     func(t *topicConfig, value string) string
	load      func(t *topicConfig, stored string) string
}

// mappings has the settings that have an attribute of MetaQ's own, besides cleanup.policy, on which some of them depend.
var mappings = map[string]mapping{
	kafkaconfig.RetentionMillis: {retention.AttributeRetentionTime, storeRetentionTime, loadRetentionTime},
	kafkaconfig.RetentionBytes:  {retention.AttributeQueueBytes, storeQueueBytes, unchanged},
	kafkaconfig.MinLag:          {retention.AttributeCompactionLag, storeDuration, loadDuration},
	kafkaconfig.MaxLag:          {retention.AttributeMaxLag, storeMaxLag, loadDuration},
	kafkaconfig.DeleteRetention: {retention.AttributeTombstoneTime, storeDuration, loadDuration},
	kafkaconfig.MaxMessageBytes: {limitconfig.Size, storeSize, unchanged},
	kafkaconfig.TimestampType:   {entry.AttributeTimestampType, storeTimestampType, unchanged},
}

// totalSize is retention.bytes for a topic that has only a limit for all its queues together. That is MetaQ's own limit, or the form in
// which the setting is stored before entry.FormatQueueBytes.
var totalSize = mapping{retention.AttributeRetentionBytes, storeTotalBytes, loadTotalBytes}

// topicConfig is a topic as Kafka's clients see it.
type topicConfig struct {
	server     *broker.Config
	partitions int32
	values     map[string]string // the settings that are set

	// keepsAll says that the topic is only compacted, and lacks the attribute kafka.cleanup.policy. Its retention.ms may not be stored.
	keepsAll bool
	total    bool // retention.bytes is stored as totalSize
}

// mapping returns how the topic stores one of the mappings.
func (t *topicConfig) mapping(name string) mapping {
	if name == kafkaconfig.RetentionBytes && t.total {
		return totalSize
	}
	return mappings[name]
}

// readConfig finds the settings of a topic in its attributes.
func readConfig(server *broker.Config, attributes map[string]string, partitions int32) *topicConfig {
	t := &topicConfig{server: server, partitions: max(partitions, 1), values: map[string]string{}}
	for name, stored := range attributes {
		if s := kafkaconfig.OfAttribute(name); s != nil {
			if value, err := s.Load(stored); err == nil {
				t.values[s.Name] = value
			}
		}
	}
	t.readPolicy(attributes)
	t.total = attributes[retention.AttributeQueueBytes] == "" && attributes[retention.AttributeRetentionBytes] != ""
	for name := range mappings {
		m := t.mapping(name)
		if stored := attributes[m.attribute]; t.attribute(name) != stored {
			delete(t.values, name)
			if t.attribute(name) != stored {
				t.values[name] = m.load(t, stored)
			}
		}
	}
	return t
}

// readPolicy sets cleanup.policy. A compacted topic also deletes if it has an attribute for its retention.
func (t *topicConfig) readPolicy(attributes map[string]string) {
	cleanup := attributes[entry.AttributeCleanup]
	limits := attributes[retention.AttributeRetentionTime] + attributes[retention.AttributeRetentionBytes] + attributes[retention.AttributeQueueBytes]
	if _, stored := t.values[kafkaconfig.CleanupPolicy]; stored && t.cleanupAttribute() == cleanup {
		if p := t.policy(); p.compact && p.delete == (limits != "") || !p.compact && (p.delete || limits == entry.RetentionForever) {
			return
		}
	}
	switch {
	case cleanup == "":
		delete(t.values, kafkaconfig.CleanupPolicy)
	case cleanup != entry.Compaction:
		t.values[kafkaconfig.CleanupPolicy] = "delete"
	case limits != "":
		t.values[kafkaconfig.CleanupPolicy] = "compact,delete"
	default:
		t.values[kafkaconfig.CleanupPolicy], t.keepsAll = "compact", true
	}
}

// policy is a value of cleanup.policy. A topic that neither compacts nor deletes keeps all its records.
type policy struct{ compact, delete bool }

func (t *topicConfig) policy() policy {
	value, set := t.values[kafkaconfig.CleanupPolicy]
	words := kafkaconfig.Elements(value)
	return policy{slices.Contains(words, "compact"), !set || slices.Contains(words, "delete")}
}

func (t *topicConfig) cleanupAttribute() string {
	switch {
	case t.policy().compact:
		return entry.Compaction
	case t.values[kafkaconfig.CleanupPolicy] != "":
		return cleanupByDeletion
	}
	return ""
}

// attribute returns the value that MetaQ's own attribute has for one of the mappings.
func (t *topicConfig) attribute(name string) string {
	value, set := t.values[name]
	if !set && name != kafkaconfig.RetentionMillis { // the policy alone can need a retention time
		return ""
	}
	return t.mapping(name).store(t, value)
}

// serverRetention returns the default of retention.ms.
func (t *topicConfig) serverRetention() int64 {
	if t.server.RetentionTime <= 0 {
		return -1
	}
	return t.server.RetentionTime.Milliseconds()
}

// integer reads a value that is known to be valid.
func integer(value string) int64 {
	n, _ := strconv.ParseInt(value, 10, 64)
	return n
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// maxMillis is the longest duration, of 292 years.
const maxMillis = math.MaxInt64 / int64(time.Millisecond)

func durationOf(n int64) time.Duration { return time.Duration(min(n, maxMillis)) * time.Millisecond }

func unchanged(_ *topicConfig, value string) string { return value }

func storeDuration(_ *topicConfig, value string) string { return durationOf(integer(value)).String() }

func loadDuration(_ *topicConfig, stored string) string {
	d, _ := time.ParseDuration(stored) // it was checked when it was set
	return decimal(d.Milliseconds())
}

func storeMaxLag(t *topicConfig, value string) string {
	if integer(value) >= maxMillis {
		return ""
	}
	return storeDuration(t, value)
}

func storeSize(_ *topicConfig, value string) string { return decimal(max(integer(value), 1)) }

func storeTimestampType(_ *topicConfig, value string) string {
	if value == entry.LogAppendTime {
		return value
	}
	return ""
}

// storeRetentionTime takes an empty value for a topic without retention.ms.
func storeRetentionTime(t *topicConfig, value string) string {
	p, n := t.policy(), integer(value)
	if value == "" {
		n = t.serverRetention()
	}
	switch {
	case p.compact && !p.delete:
		return ""
	case !p.delete:
		return entry.RetentionForever
	case !p.compact && (value == "" || n == -1 && t.serverRetention() == -1): // a compacted topic deletes only if it has the attribute
		return ""
	case n == -1 || n >= maxMillis:
		return entry.RetentionForever
	}
	return max(durationOf(n), retention.MinTime).String() // Kafka's users empty a topic with a few milliseconds
}

func loadRetentionTime(t *topicConfig, stored string) string {
	if stored == "" || stored == entry.RetentionForever {
		return "-1"
	}
	return loadDuration(t, stored)
}

func storeQueueBytes(t *topicConfig, value string) string {
	if integer(value) < 0 || !t.policy().delete {
		return ""
	}
	return storeSize(t, value)
}

func storeTotalBytes(t *topicConfig, value string) string {
	n, partitions := integer(value), int64(t.partitions)
	if n < 0 || !t.policy().delete {
		return ""
	}
	return decimal(min(max(n, 1), math.MaxInt64/partitions) * partitions)
}

func loadTotalBytes(t *topicConfig, stored string) string {
	return decimal(integer(stored) / int64(t.partitions))
}
