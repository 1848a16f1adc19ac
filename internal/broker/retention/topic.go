package retention

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Attributes of a topic that does not keep its messages as the log does.
const (
	AttributeRetentionTime  = entry.AttributeRetentionTime
	AttributeRetentionBytes = "retention.bytes" // of all queues of the topic together
)

// A topic's own retention moves the smallest offsets of its queues up, by an entry; the bytes go with the segments of the log,
// which all topics share. A longer one needs the archive.

// topicLimits is how long a topic keeps its messages; 0: as long as the log.
type topicLimits struct {
	time  time.Duration
	bytes int64
}

// MinTime is the shortest time that a topic may keep its messages.
const MinTime = time.Second

// parseKeeping reads the attributes of a topic.
func parseKeeping(attributes map[string]string) (k topicLimits, err error) {
	if text, ok := attributes[AttributeRetentionTime]; ok {
		if k.time = entry.RetentionTime(attributes); k.time < MinTime {
			return topicLimits{}, refusal.New(refusal.InvalidParameter, "attribute %s is %q: it is a duration of at least %v, like 24h or 2d, or %s",
				AttributeRetentionTime, text, MinTime, entry.RetentionForever)
		}
	}
	if text, ok := attributes[AttributeRetentionBytes]; ok {
		if k.bytes, err = strconv.ParseInt(text, 10, 64); err != nil || k.bytes < 1 {
			return topicLimits{}, refusal.New(refusal.InvalidParameter, "attribute %s is %q: it is a number of bytes, at least 1, or a size like 1GiB", AttributeRetentionBytes, text)
		}
	}
	return k, nil
}

// CheckTopic checks the retention that a topic is to have.
func (s *Service) CheckTopic(t *entry.Topic) error {
	k, err := parseKeeping(t.Attributes)
	if err != nil {
		return err
	}
	if t.Compacted() && k != (topicLimits{}) {
		return refusal.New(refusal.InvalidParameter, "a topic that keeps the newest message of each key (%s=%s) keeps it however old it is: it cannot have %s or %s",
			entry.AttributeCleanup, entry.Compaction, AttributeRetentionTime, AttributeRetentionBytes)
	}
	c := s.store.Config()
	switch {
	case !c.Outlasts(k.time):
	case c.Archive == nil:
		return &refusal.Error{Reason: refusal.InvalidParameter, Setting: "archive", Text: fmt.Sprintf(
			"attribute %s is %s: no topic keeps its messages longer than the log, which has them for %v (retention-time, fileReservedTime), unless the setting archive names a bucket or folder",
			AttributeRetentionTime, t.Attributes[AttributeRetentionTime], c.RetentionTime)}
	case k.bytes > 0:
		return refusal.New(refusal.InvalidParameter, "a topic that keeps its messages longer than the log (%v) keeps them by age alone: it cannot have %s", c.RetentionTime, AttributeRetentionBytes)
	default:
		return s.store.CheckFormat(entry.FormatArchive)
	}
	if c.RetentionBytes > 0 && k.bytes > c.RetentionBytes {
		return refusal.New(refusal.InvalidParameter, "attribute %s is %d: no topic keeps more than the log, which has %d bytes (retention-bytes)",
			AttributeRetentionBytes, k.bytes, c.RetentionBytes)
	}
	return nil
}

// keptTopic is a topic with a retention of its own.
type keptTopic struct {
	name string
	topicLimits
	next  int64            // ms, when its age is looked at again
	given message.Position // what has more bytes than it keeps is given up before
	marks []mark
}

// exactness is how exactly attributes are kept: a topic may have more than it should by one in so many.
const exactness = 64

// runTopicRetention gives up what topics do not keep as long as the log does, until ctx ends.
func (s *Service) runTopicRetention(ctx context.Context) error {
	var topics []*keptTopic
	changes := int64(-1)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-period.After(s.store.Config().RetentionPeriod):
		}
		if !s.store.Shard.Leads() {
			changes = -1 // another one has looked after them meanwhile
			continue
		}
		if now := s.store.Topics.Changes(); now != changes {
			topics, changes = s.keptTopics(topics), now
		}
		for _, t := range topics {
			if err := s.trimTopic(ctx, t); err != nil && ctx.Err() == nil {
				s.store.Log.Warn("old messages of a topic cannot be given up yet", "topic", t.name, "error", err)
			}
		}
	}
}

// keptTopics finds the topics with a retention of their own. What is known of them stays, unless they have changed.
func (s *Service) keptTopics(before []*keptTopic) (list []*keptTopic) {
	known := map[string]*keptTopic{}
	for _, t := range before {
		known[t.name] = t
	}
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	for name := range s.store.Topics.Names() {
		attributes := s.store.Topics.Get([]byte(name)).Attributes
		if len(attributes) == 0 {
			continue
		}
		k, err := parseKeeping(attributes)
		if err != nil || k == (topicLimits{}) { // an attribute of a later version keeps everything
			continue
		}
		t := known[name]
		if t == nil || t.topicLimits != k {
			t = &keptTopic{name: name, topicLimits: k}
		}
		list = append(list, t)
	}
	return list
}

// trimTopic gives up what a topic does not keep.
func (s *Service) trimTopic(ctx context.Context, t *keptTopic) error {
	queues, end := s.measure(t.name)
	before := t.given
	if t.bytes > 0 {
		var err error
		if before, err = s.surplus(t, queues, end); err != nil {
			return err
		}
	}
	now, ages := s.store.Now(), s.store.Ages.Look()
	t.next = min(t.next, now+time.Minute.Milliseconds()) // the clock may be set back
	aged := t.time > 0 && t.time != entry.Forever && now >= t.next
	if !aged && before == t.given {
		return nil
	}
	var items []entry.QueueAt
	for id := range int32(queues) {
		w, ok := s.store.Window(t.name, id)
		if !ok || w.Low >= w.High {
			continue
		}
		to, err := w.Since(before)
		if err == nil && aged {
			var young message.QueueOffset
			young, err = w.Young(&ages, t.time)
			to = max(to, young)
		}
		if err != nil {
			return err
		}
		if to > w.Logged() { // package archiving trims what only the archive has
			items = append(items, entry.QueueAt{Queue: id, Offset: to})
		}
	}
	if aged {
		t.next = now + min(t.time.Milliseconds()/exactness, time.Minute.Milliseconds())
	}
	t.given = before
	if len(items) == 0 {
		return nil
	}
	return s.TrimTo(ctx, &entry.TrimQueues{Topic: t.name, Items: items, Reason: "retention of the topic"})
}
