package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/metrics"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/dedup"
	"github.com/metaqio/metaq/message"
)

// maxQueues bounds the queues of a topic.
const maxQueues = 1 << 16

// PutTopic creates or changes a topic.
func (a *Admin) PutTopic(ctx context.Context, t entry.Topic) error {
	defer a.f.Meters.Stats.Timings.Since(metrics.TopicChange, time.Now())
	if err := message.ValidTopic(t.Name); err != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if message.IsSystemTopic(t.Name) || a.isOwnTopic(t.Name) {
		return refusal.New(refusal.InvalidParameter, "The topic[%s] is conflict with system topic.", t.Name)
	}
	if message.IsLight(t.Name) {
		return refusal.New(refusal.InvalidParameter, "topic %s: names that begin with %s are those of light queues, which are there when they are needed", t.Name, message.LightPrefix)
	}
	if t.Perm < 0 || t.Perm > 7 {
		return refusal.New(refusal.InvalidParameter, "topic %s: permission %d, 0 to 7 are possible", t.Name, t.Perm)
	}
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	ctx, done := a.auditTopic(ctx, t.Name)
	defer done()
	old, ok := a.f.Store.Topic(t.Name)
	if err := checkQueues(&t, ok); err != nil {
		return err
	}
	if !ok {
		if err := cmp.Or(a.admitted(a.f.Store.AdmitNewTopic, t.Name), a.f.Registry.CheckTopics(t.Name, 0)); err != nil {
			return err
		}
	}
	attributes, err := changeAttributes(old.Attributes, a.stillToDo(&old, t.Attributes), !ok)
	if err != nil {
		return err
	}
	t.Attributes = attributes
	if t.Attributes[sending.AttributeMessageType] == sending.TypeMixed && old.Attributes[sending.AttributeMessageType] != sending.TypeMixed && !a.f.Store.Config().MixedTypes {
		return refusal.New(refusal.InvalidParameter, "topic %s: message.type=MIXED is not enabled (mixed-message-types, enableMixedMessageType)", t.Name)
	}
	if err := a.placeTopic(&t, &old, ok); err != nil {
		return err
	}
	if err := a.checkDedup(&t); err != nil {
		return err
	}
	if err := a.f.Retention.CheckTopic(&t); err != nil {
		return err
	}
	if ok && old.Equal(&t) {
		return nil
	}
	if err := a.f.Store.Do(ctx, &entry.PutTopic{Topic: t, Actor: a.caller.Actor()}); err != nil {
		return err
	}
	a.warnUnread(&t)
	return nil
}

// checkQueues refuses a topic without queues. One that exists may lose those for writing, or those for reading: so operators drain it.
func checkQueues(t *entry.Topic, exists bool) error {
	fewer, more := min(t.ReadQueues, t.WriteQueues), max(t.ReadQueues, t.WriteQueues)
	if more < 1 || more > maxQueues || fewer < 0 || fewer == 0 && !exists {
		return refusal.New(refusal.InvalidParameter, "topic %s: %d read and %d write queues (readQueueNums, writeQueueNums), 1 to %d are possible; "+
			"one of the two may be 0 to drain a topic that exists", t.Name, t.ReadQueues, t.WriteQueues, maxQueues)
	}
	return nil
}

// warnUnread tells the operator of queues of a topic that nobody reads, if messages are in them or come to be.
func (a *Admin) warnUnread(t *entry.Topic) {
	if t.WriteQueues > t.ReadQueues {
		a.f.Store.Log.Warn("producers write to queues of a topic that consumers do not read", "topic", t.Name, "write_queues", t.WriteQueues, "read_queues", t.ReadQueues)
	}
	if n := a.unread(t); n > 0 {
		a.f.Store.Log.Warn("queues of a topic are not read any more and hold messages: more read queues bring them back", "topic", t.Name, "read_queues", t.ReadQueues, "messages", n)
	}
}

// unread counts the messages in queues of a topic that are not read and that not all groups of the topic have consumed.
func (a *Admin) unread(t *entry.Topic) (n int64) {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	queues := a.f.Store.Queues.Topic([]byte(t.Name))
	if queues == nil {
		return 0
	}
	groups := a.f.Store.Offsets.GroupsOf(t.Name)
	for _, q := range queues.Queues[min(int(t.ReadQueues), len(queues.Queues)):] {
		consumed := q.End()
		if len(groups) == 0 {
			consumed = q.Min()
		}
		for _, g := range groups {
			consumed = min(consumed, a.f.Store.Offsets.Of([]byte(g), []byte(t.Name)).At(q.ID()))
		}
		n += int64(q.End() - max(consumed, q.Min()))
	}
	return n
}

// isOwnTopic says whether the broker itself depends on the topic as it is.
func (a *Admin) isOwnTopic(name string) bool {
	c := a.f.Store.Config()
	return name == c.Cluster || name == c.Name || name == message.ReplyTopic(c.Cluster) || slices.Contains(a.f.Registry.Shards(), name)
}

// DeleteTopic removes a topic, its queues, its offsets and the pop retry topics of its groups.
func (a *Admin) DeleteTopic(ctx context.Context, name string) error {
	_, exists := a.f.Store.Topic(name) // retry topics of pops have names that no client may choose
	if err := message.ValidTopic(name); err != nil && !exists && message.ValidLight(name) != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if message.IsSystemTopic(name) || a.isOwnTopic(name) {
		return refusal.New(refusal.InvalidParameter, "The topic[%s] is conflict with system topic.", name)
	}
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	ctx, done := a.auditTopic(ctx, name)
	defer done()
	commands := []entry.Command{&entry.DeleteTopic{Name: name, Actor: a.caller.Actor()}}
	a.f.Store.Shard.RLock()
	for _, group := range a.f.Store.Offsets.GroupsOf(name) {
		for _, retry := range []string{message.PopRetryTopic(group, name), message.PopRetryTopicV2(group, name)} {
			if a.f.Store.Topics.Get([]byte(retry)) != nil {
				commands = append(commands, &entry.DeleteTopic{Name: retry, Actor: a.caller.Actor()})
			}
		}
	}
	a.f.Store.Shard.RUnlock()
	defer a.f.Pulling.Forget("", name)
	return a.f.Store.Do(ctx, a.f.Registry.WithTombstones(commands)...)
}

// checkDedup checks the attributes by which a topic's messages are stored once.
func (a *Admin) checkDedup(t *entry.Topic) error {
	s, err := dedup.ParseSettings(t.Attributes)
	if err != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if !s.On {
		return nil
	}
	if t.Name[0] == '%' {
		return refusal.New(refusal.InvalidParameter, "topic %s has retries, and they are not de-duplicated (attribute %s)", t.Name, dedup.AttributeMode)
	}
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	_, _, sum := a.f.Windows.Usage()
	if w := a.f.Windows.Of([]byte(t.Name)); w != nil {
		sum -= w.Limit()
	}
	if limit := a.f.Store.Config().MaxDedup; sum+s.Count > limit {
		return refusal.New(refusal.InvalidParameter, "the windows of all topics would have %d messages with the %d of topic %s (attribute %s), the limit is %d (max-dedup-messages)",
			sum+s.Count, s.Count, t.Name, dedup.AttributeCount, limit)
	}
	return nil
}

// SystemTopics lists the topics that are the broker's own.
func (a *Admin) SystemTopics() (out []string) {
	topics, _, _ := a.f.Registry.Topics()
	for _, t := range topics {
		if message.IsSystemTopic(t.Name) || a.isOwnTopic(t.Name) {
			out = append(out, t.Name)
		}
	}
	return out
}
