package lite

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// expiryActor is the actor that the log records for the deletion of idle lite topics.
const expiryActor = "lite topic expiration"

// idleTopic is a lite topic to which this process has seen no send for its time to live.
type idleTopic struct {
	topic    *queue.Topic
	lastUse  int64 // ms
	lifetime time.Duration
}

// Expire deletes the lite topics, with their offsets, that had no send for as long as AttributeExpiration says. Their subscriptions stay, and the
// next send creates them again. On a follower it does nothing.
func (s *Service) Expire(ctx context.Context) error {
	term := s.store.Term()
	if term == 0 {
		return nil
	}
	idle := s.idleTopics()
	if len(idle) == 0 {
		return nil
	}
	ages := s.store.Ages.Look()
	var expired []idleTopic
	for _, t := range idle {
		old, err := s.isOld(&ages, t)
		if err != nil {
			return err
		}
		if old {
			expired = append(expired, t)
		}
	}
	for some := range slices.Chunk(expired, feedsPerLock) {
		if err := s.delete(s.store.InTerm(ctx, term), some); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) idleTopics() (idle []idleTopic) {
	now := s.store.Now()
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	for name := range s.store.Queues.LiteParents() {
		parent := s.store.Topics.Get([]byte(name))
		if parent == nil {
			continue
		}
		minutes, err := strconv.ParseInt(parent.Attributes[AttributeExpiration], 10, 32)
		if err != nil || minutes <= 0 {
			continue
		}
		lifetime := time.Duration(minutes) * time.Minute
		for t := range s.store.Queues.LiteTopics(name) {
			if last := t.LastUse(); last <= now-lifetime.Milliseconds() && !t.Expiring() {
				idle = append(idle, idleTopic{t, last, lifetime})
			}
		}
	}
	return idle
}

// isOld reports whether the newest message of a lite topic is older than its time to live, also if the clock has jumped. An empty lite topic is
// idle from when this process has first seen it.
func (s *Service) isOld(ages *clock.Moment, t idleTopic) (bool, error) {
	w, ok := s.store.Window(t.topic.Name, 0)
	if !ok || w.Low >= w.High {
		if t.lastUse == 0 {
			t.topic.Use(s.store.Now())
		}
		return ok && t.lastUse != 0, nil
	}
	w.Low = w.High - 1
	if young, err := w.Young(ages, t.lifetime); err != nil || young == w.High {
		return err == nil, err
	}
	stored, err := w.StoreTime(w.Low)
	t.topic.Use(stored) // so that it is not read again every minute
	return false, err
}

// delete deletes those of some idle lite topics that no send has used meanwhile. Later sends wait for Registry.Changing.
func (s *Service) delete(ctx context.Context, idle []idleTopic) error {
	s.src.Registry.Changing.Lock()
	defer s.src.Registry.Changing.Unlock()
	var commands []entry.Command
	s.store.Shard.RLock()
	for _, t := range idle {
		if !t.topic.Gone() && t.topic.BeginExpiry(t.lastUse) {
			defer t.topic.CancelExpiry()
			commands = append(commands, &entry.DeleteTopic{Name: t.topic.Name, Actor: expiryActor})
		}
	}
	s.store.Shard.RUnlock()
	err := s.store.Do(context.WithoutCancel(ctx), commands...)
	if err == nil {
		s.src.Meters.Stats.LiteExpired.Add(int64(len(commands)))
	}
	return err
}

// DeleteAll deletes the lite topics of a parent that is about to be deleted.
func (s *Service) DeleteAll(ctx context.Context, parent, actor string) error {
	var commands []entry.Command
	s.store.Shard.RLock()
	for t := range s.store.Queues.LiteTopics(parent) {
		commands = append(commands, &entry.DeleteTopic{Name: t.Name, Actor: actor})
	}
	s.store.Shard.RUnlock()
	if len(commands) == 0 {
		return nil
	}
	return s.store.DoAll(ctx, commands...)
}
