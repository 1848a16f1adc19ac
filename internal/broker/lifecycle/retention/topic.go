package retention

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A topic's own retention moves the smallest offsets of its queues up, by an entry. The bytes go with the segments of the log,
// which all topics share, or with the next checkpoint if they are retained.

// limitedTopic is a topic with a retention of its own, or one that is retained for its protected messages.
type limitedTopic struct {
	name string
	topicLimits
	policy   holding.Policy
	finished int64 // if the topic keeps: the sum of the first awaited offsets at the last trim
	next     int64 // ms, when its age is looked at again
	sizes    sizeCuts
	trimmed  []message.Position // each queue is trimmed by size up to this position
}

// retentionSlackDivisor sets the precision of retention: a topic may exceed its time or size limit by the limit divided by this number.
const retentionSlackDivisor = 64

// topicsVersion changes whenever an input of the topics' limits changes. Offsets matter only once part of the log has been deleted.
type topicsVersion struct {
	changes int64
	config  *config.Config
}

// runTopicRetention records which topics outlive the log, and deletes the messages that topics no longer keep, until ctx ends.
func (s *Service) runTopicRetention(ctx context.Context) error {
	var topics []*limitedTopic
	var known topicsVersion
	expiry := expiry{s: s}
	failed := func(err error) bool { return err != nil && ctx.Err() == nil }
	for round := 0; ; round++ {
		select {
		case <-ctx.Done():
			return nil
		case <-period.After(s.store.Config().RetentionPeriod):
		}
		if !s.store.Shard.Leads() {
			known = topicsVersion{} // another leader has managed the topics meanwhile
			continue
		}
		s.store.Shard.RLock()
		now, start := topicsVersion{s.store.Topics.Changes() + s.trimVersion(), s.store.Config()}, s.store.Queues.Start()
		s.store.Shard.RUnlock()
		if now != known || s.moving.Load() {
			err := s.UpdateRetained(ctx)
			topics = s.limitedTopics(topics)
			if err == nil {
				known = now
			}
			if failed(err) {
				s.store.Log.Warn("the retention of topics is not up to date yet", "error", err)
			}
		}
		for _, t := range topics {
			if err := s.trimTopic(ctx, t); failed(err) {
				s.store.Log.Warn("old messages of a topic cannot be given up yet", "topic", t.name, "error", err)
			}
		}
		followers := topics
		if round%retentionSlackDivisor != 0 { // the search by age reads records
			followers = slices.DeleteFunc(slices.Clone(topics), func(t *limitedTopic) bool { return t.policy.Promise > 0 })
		}
		if err := cmp.Or(s.trimUnprotected(ctx, followers, start), expiry.runOnce(ctx)); failed(err) {
			s.store.Log.Warn("messages older than retention-time cannot be given up yet", "error", err)
		}
	}
}

// limitedTopics finds the topics with a retention of their own. What is known of them stays, unless they have changed.
func (s *Service) limitedTopics(before []*limitedTopic) (list []*limitedTopic) {
	known := map[string]*limitedTopic{}
	for _, t := range before {
		known[t.name] = t
	}
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	limits := s.limitsOfTopics()
	for t := range s.store.Queues.RetainedTopics {
		if _, limited := limits[t.Name]; !limited && s.holding.PolicyOf(t.Name).Protects() {
			limits[t.Name] = topicLimits{}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		t, policy := known[name], s.holding.PolicyOf(name)
		if t == nil || t.topicLimits != limits[name] || t.policy != policy {
			t = &limitedTopic{name: name, topicLimits: limits[name], policy: policy}
		}
		list = append(list, t)
	}
	return list
}

// trimTopic deletes the messages that exceed a topic's own retention.
func (s *Service) trimTopic(ctx context.Context, t *limitedTopic) (err error) {
	size := s.measure(t.name)
	if size.topic == nil || t.topicLimits == (topicLimits{}) {
		return nil
	}
	before, err := s.excessBefore(t, size)
	if err != nil {
		return err
	}
	grown := !slices.Equal(before, t.trimmed)
	now, ages := s.store.Now(), s.store.Ages.Look()
	t.next = min(t.next, now+time.Minute.Milliseconds()) // the clock may be set back
	retries := t.inherited && message.IsRetryTopic(t.name)
	aged := (t.time > 0 && t.time != entry.Forever || retries) && now >= t.next
	keeps := t.policy.Keeps
	if !aged && !keeps && !grown {
		return nil
	}
	groups, finished := new(holding.Topic), int64(0)
	if keeps || retries {
		groups = s.holding.LookAs(size.topic, holding.Policy{Spares: true, Keeps: true})
	}
	for _, q := range groups.Queues {
		finished += int64(q.Awaited)
	}
	if !aged && !grown && finished == t.finished {
		return nil
	}
	found := trim{topic: size.topic, own: !t.inherited || grown}
	for id := range int32(len(size.queues)) {
		w, ok := s.store.Window(t.name, id)
		if !ok || w.Low >= w.High || keeps && groups.AwaitedFrom(id) <= w.Low {
			continue
		}
		to := w.Logged()
		if before != nil && before[id] > 0 {
			to, err = w.Since(before[id])
		}
		if err == nil && aged && t.time != entry.Forever {
			var young message.QueueOffset
			young, err = w.Young(&ages, t.time)
			to = max(to, young)
		}
		if err == nil && aged && retries { // consumed retries follow the log
			var logged message.QueueOffset
			logged, err = w.Since(size.dropped)
			to = max(to, min(logged, groups.AwaitedFrom(id)))
		}
		if err != nil {
			return err
		}
		if to > w.Logged() { // package archiving trims what only the archive has
			found.items = append(found.items, entry.QueueAt{Queue: id, Offset: to})
		}
	}
	if aged {
		t.next = now + min(t.time.Milliseconds()/retentionSlackDivisor, time.Minute.Milliseconds())
	}
	if err = s.storeTrims(ctx, "retention of the topic", found); err == nil {
		t.finished, t.trimmed = finished, before
	}
	return err
}

// trim is new smallest offsets of a topic's queues.
type trim struct {
	topic *queue.Topic
	items []entry.QueueAt
	own   bool // by the topic's own retention
}

// storeTrims stores them in one entry. It spares awaited messages as their policies ask. It leaves out deleted topics, since a new
// one of the name has other messages at these offsets.
func (s *Service) storeTrims(ctx context.Context, reason string, trims ...trim) error {
	if trims = slices.DeleteFunc(trims, func(t trim) bool { return len(t.items) == 0 }); len(trims) == 0 {
		return nil
	}
	s.registry.Changing.Lock()
	defer s.registry.Changing.Unlock()
	for i := range trims {
		trims[i] = s.spareAwaited(trims[i])
	}
	var commands []*entry.TrimQueues
	s.store.Shard.RLock()
	for _, t := range trims {
		if !t.topic.Gone() && len(t.items) > 0 {
			commands = append(commands, &entry.TrimQueues{Topic: t.topic.Name, Items: t.items, Reason: reason})
		}
	}
	s.store.Shard.RUnlock()
	if len(commands) == 0 {
		return nil
	}
	return s.TrimTo(ctx, commands...)
}
