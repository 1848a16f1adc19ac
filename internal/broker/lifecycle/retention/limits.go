package retention

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The attributes that give a topic its own retention or compaction settings.
const (
	AttributeRetentionTime  = entry.AttributeRetentionTime
	AttributeRetentionBytes = entry.AttributeRetentionBytes
	AttributeQueueBytes     = entry.AttributeQueueBytes
	AttributeUnconsumed     = entry.AttributeUnconsumed

	AttributeCompactionLag = "compaction.lag"     // in place of the setting compaction-lag
	AttributeMaxLag        = "compaction.max.lag" // after which a queue is compacted, however little it has grown
	AttributeTombstoneTime = "tombstone.time"     // in place of DeletionTime
)

// The values of AttributeUnconsumed.
const (
	DeleteUnconsumed = entry.DeleteUnconsumed
	KeepUnconsumed   = entry.KeepUnconsumed
)

// MinTime is the shortest time that a topic may keep its messages.
const MinTime = time.Second

// topicLimits is how long a topic keeps its messages; 0: as long as the log, or for ever if it is compacted.
type topicLimits struct {
	time       time.Duration
	bytes      int64 // of all queues in this shard
	queueBytes int64 // of each queue
	// inherited says that the topic has the retries or dead letters of a group, and the time of a topic that the group consumes.
	inherited bool
}

// parseTopicLimits reads the attributes of a topic.
func parseTopicLimits(attributes map[string]string) (k topicLimits, err error) {
	if text, ok := attributes[AttributeRetentionTime]; ok {
		if k.time = entry.RetentionTime(attributes); k.time < MinTime {
			return topicLimits{}, refusal.New(refusal.InvalidParameter, "attribute %s is %q: it is a duration of at least %v, like 24h or 2d, or %s",
				AttributeRetentionTime, text, MinTime, entry.RetentionForever)
		}
	}
	for _, size := range []struct {
		name  string
		bytes *int64
	}{{AttributeRetentionBytes, &k.bytes}, {AttributeQueueBytes, &k.queueBytes}} {
		if text, ok := attributes[size.name]; ok {
			if *size.bytes, err = strconv.ParseInt(text, 10, 64); err != nil || *size.bytes < 1 {
				return topicLimits{}, refusal.New(refusal.InvalidParameter, "attribute %s is %q: it is a number of bytes, at least 1, or a size like 1GiB", size.name, text)
			}
		}
	}
	return k, nil
}

// CompactionTimes are the time settings for the compaction of a topic.
type CompactionTimes struct {
	Lag       time.Duration
	MaxLag    time.Duration // entry.Forever: none
	Tombstone time.Duration
}

// ParseCompactionTimes reads the attributes of a topic; lag is the setting compaction-lag. With an error, the times are the defaults.
func ParseCompactionTimes(attributes map[string]string, lag time.Duration) (CompactionTimes, error) {
	defaults := CompactionTimes{lag, entry.Forever, DeletionTime}
	times := defaults
	read := func(name string, into *time.Duration) (err error) {
		if text, ok := attributes[name]; ok {
			if *into, err = time.ParseDuration(text); err != nil || *into < 0 {
				return refusal.New(refusal.InvalidParameter, "attribute %s is %q: it is a duration like 0s, 15m or 2d", name, text)
			}
		}
		return nil
	}
	if err := cmp.Or(read(AttributeCompactionLag, &times.Lag), read(AttributeMaxLag, &times.MaxLag), read(AttributeTombstoneTime, &times.Tombstone)); err != nil {
		return defaults, err
	}
	if _, own := attributes[AttributeCompactionLag]; own && times.MaxLag < times.Lag {
		return defaults, refusal.New(refusal.InvalidParameter, "attribute %s is %v, which is less than %s (%v)", AttributeMaxLag, times.MaxLag, AttributeCompactionLag, times.Lag)
	}
	times.Lag = min(times.Lag, times.MaxLag)
	return times, nil
}

// CheckTopic checks the retention that a topic is to have. old is nil for a new one.
func (s *Service) CheckTopic(old, t *entry.Topic) error {
	c := s.store.Config()
	k, err := parseTopicLimits(t.Attributes)
	if _, invalid := ParseCompactionTimes(t.Attributes, c.CompactionLag); err != nil || invalid != nil {
		return cmp.Or(err, invalid)
	}
	if err := s.checkUnconsumed(old, t); err != nil {
		return err
	}
	sizeName, size := AttributeRetentionBytes, k.bytes
	if k.queueBytes > size {
		sizeName, size = AttributeQueueBytes+" (Kafka's retention.bytes)", k.queueBytes
	}
	if k.queueBytes > 0 {
		if err := s.store.CheckFormat(entry.FormatQueueBytes); err != nil {
			return fmt.Errorf("topic %s needs a newer release for %s: %w", t.Name, AttributeQueueBytes, err)
		}
	}
	switch archives := c.Archive != nil && c.Outlasts(k.time) && !t.Compacted() && !t.KeepsUnconsumed(); {
	case old != nil && !old.Compacted() && t.Compacted() && c.Archive != nil && c.Outlasts(entry.RetentionTime(old.Attributes)):
		return refusal.New(refusal.InvalidParameter, "topic %s is archived, and the archive cannot be compacted: create a compacted topic, and copy the messages", t.Name)
	case archives && size > 0:
		return refusal.New(refusal.InvalidParameter, "a topic that keeps its messages longer than the log (%v) is archived, and keeps them by age alone: it cannot have %s",
			c.RetentionTime, sizeName)
	case archives:
		if err := s.store.CheckFormat(entry.FormatArchive); err != nil {
			return err
		}
	case c.RetentionBytes > 0 && size > c.RetentionBytes && !c.Outlasts(k.time) && !t.Compacted():
		return refusal.New(refusal.InvalidParameter, "attribute %s is %d, and the log has only %d bytes (retention-bytes): give the topic a %s above retention-time too",
			sizeName, size, c.RetentionBytes, AttributeRetentionTime)
	}
	if !s.NeedsFormat(old, t) {
		return nil
	}
	if err := s.store.CheckFormat(entry.FormatRetention); err != nil {
		return fmt.Errorf("topic %s needs a newer release for its retention or compaction: %w", t.Name, err)
	}
	return nil
}

// checkUnconsumed refuses what a topic that keeps its unconsumed messages cannot have. old is nil for a new one.
func (s *Service) checkUnconsumed(old, t *entry.Topic) error {
	if !t.KeepsUnconsumed() {
		return nil
	}
	c := s.store.Config()
	archived := func(t *entry.Topic) bool { return c.Archive != nil && c.Outlasts(entry.RetentionTime(t.Attributes)) }
	refuse := func(why string) error {
		return refusal.New(refusal.InvalidParameter, "topic %s cannot have %s=%s: %s", t.Name, AttributeUnconsumed, KeepUnconsumed, why)
	}
	kept := old != nil && old.KeepsUnconsumed()
	switch {
	case t.Compacted():
		return refuse("compaction deletes messages whether or not they are consumed")
	case t.Attributes[entry.AttributeMessageType] == entry.TypeLite:
		return refuse("its lite topics reach only as far as the log")
	case kept && archived(old): // the settings have changed since, and the topic has stayed on the disks
	case archived(t) || old != nil && !old.Compacted() && archived(old):
		return refuse(fmt.Sprintf("with a %s above the log's (%v) it is archived, and the archive deletes by age alone", AttributeRetentionTime, c.RetentionTime))
	}
	if err := s.store.CheckFormat(entry.FormatRouting); err != nil {
		return fmt.Errorf("topic %s needs a newer release for %s: %w", t.Name, AttributeUnconsumed, err)
	}
	return nil
}

// NeedsFormat reports whether a change of a topic needs [entry.FormatRetention]. old is nil for a new one.
func (s *Service) NeedsFormat(old, t *entry.Topic) bool {
	if old != nil && maps.Equal(old.Attributes, t.Attributes) {
		return false
	}
	has := func(name string) bool { return t.Attributes[name] != "" }
	c := s.store.Config()
	return old != nil && old.Compacted() != t.Compacted() ||
		has(AttributeCompactionLag) || has(AttributeMaxLag) || has(AttributeTombstoneTime) ||
		t.Compacted() && (has(AttributeRetentionTime) || has(AttributeRetentionBytes)) ||
		c.Archive == nil && c.Outlasts(entry.RetentionTime(t.Attributes))
}

// limitsOfTopics returns the retention limits of all topics that have any. REQUIRES: the state lock, shared.
func (s *Service) limitsOfTopics() map[string]topicLimits {
	all, outlasts := map[string]topicLimits{}, false
	for name := range s.store.Topics.Names() {
		attributes := s.store.Topics.Get([]byte(name)).Attributes
		if len(attributes) == 0 {
			continue
		}
		if k, err := parseTopicLimits(attributes); err == nil && k != (topicLimits{}) { // an attribute of a later version keeps everything
			all[name], outlasts = k, outlasts || s.store.Config().Outlasts(k.time)
		}
	}
	if outlasts {
		maps.Copy(all, s.inheritedLimits(all))
	}
	return all
}

// inheritedLimits gives the retries and dead letters of a group the longest time of the retained topics that it consumes. They keep that time
// when such a topic moves to the archive. REQUIRES: the state lock, shared.
func (s *Service) inheritedLimits(own map[string]topicLimits) map[string]topicLimits {
	st, inherited := s.store, map[string]topicLimits{}
	for name := range st.Offsets.Names() {
		group, _, _ := strings.Cut(name, "@") // a subgroup or a broadcast member
		for _, source := range st.Offsets.TopicsOf(name) {
			keep := own[source].time
			if !st.Config().Outlasts(keep) || source[0] == '%' {
				continue
			}
			for _, target := range []string{message.RetryTopic(group), message.PopRetryTopicV2(group, source), message.DLQTopic(group)} {
				queues := st.Queues.Topic([]byte(target))
				if queues != nil && own[target].time == 0 && (queues.Retained() || s.retainsLocally(source)) {
					inherited[target] = topicLimits{max(keep, inherited[target].time), own[target].bytes, own[target].queueBytes, true}
				}
			}
		}
	}
	return inherited
}

// retainsLocally reports whether the disks, and not the archive, keep what a topic has beyond the log. REQUIRES: the state lock, shared.
func (s *Service) retainsLocally(topic string) bool {
	queues := s.store.Queues.Topic([]byte(topic))
	return queues != nil && (queues.Compactable() || s.holding.PolicyOf(topic).Keeps || s.store.Config().Archive == nil && (queues.Retained() || !s.hasObjects(topic)))
}

func (s *Service) hasObjects(topic string) bool {
	series := s.store.Archive.Of(topic)
	return series != nil && series.Live < series.Next
}
