package pulling

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// ResetTargets lists the names whose offsets a reset of a group sets: those of its broadcast members in the topic, those of the members in also, and
// the group's own unless only broadcast members read the topic.
func (s *Service) ResetTargets(group, topic string, also []string) (names []string) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	ids := slices.Clone(also)
	for _, b := range s.Broadcasters(group, topic) {
		ids = append(ids, b.ID)
	}
	for _, id := range ids {
		if clients.CanHaveOffsets(id) {
			names = append(names, store.MemberName(group, id))
		}
	}
	if _, others := s.clients.Broadcasters(group); names == nil || others > 0 {
		names = append(names, group)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// wakeWaiting retries the pulls that wait in the given queues, because a reset is pending for some of them.
func (s *Service) wakeWaiting(topic string, items []entry.QueueAt) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	t := s.store.Queues.Topic([]byte(topic))
	if t == nil {
		return
	}
	for _, it := range items {
		if int(it.Queue) < len(t.Queues) { // the topic may be another one by now
			t.Queues[it.Queue].Waiters.NotifyAll()
		}
	}
}

// ResetOffset sets a group's offsets, forward or back, on behalf of actor. With pending set, the group's next pulls are redirected to them.
func (s *Service) ResetOffset(ctx context.Context, group, topic string, items []entry.QueueAt, pending bool, actor string) error {
	reset := entry.ResetOffsets{Group: group, Topic: topic, Items: items, Pending: pending, Actor: actor}
	commands := append(s.resetSubgroups(reset), &reset)
	end, err := s.store.BeginResets(ctx, commands)
	if err != nil {
		return err
	}
	defer end()
	return s.store.Do(ctx, commands...)
}

// resetSubgroups returns the commands that apply a group's reset to its subgroups.
func (s *Service) resetSubgroups(reset entry.ResetOffsets) (commands []entry.Command) {
	for _, g := range s.clients.Role(nil, reset.Group).Split.All() {
		if g.Consumer != nil && g.Consumer.Type == clients.ConsumePop && s.store.Committed(g.Name, reset.Topic) == nil {
			continue // pops go by the offsets of the group, so nothing would ever move those of the subgroup
		}
		own := reset
		own.Group = g.Name
		commands = append(commands, &own)
	}
	return commands
}

// Reset sets offsets in one entry, with those of the groups' subgroups. Pulls that wait follow at once.
func (s *Service) Reset(ctx context.Context, resets ...*entry.ResetOffsets) error {
	s.progress.dropReset(resets)
	var commands []entry.Command
	for _, r := range resets {
		binding := *r
		binding.Pending = true
		commands = append(append(commands, s.resetSubgroups(binding)...), r)
	}
	end, err := s.store.BeginResets(ctx, commands)
	if err != nil {
		return err
	}
	defer end()
	if err := s.store.Do(ctx, commands...); err != nil {
		return err
	}
	s.progress.dropReset(resets) // those of pulls that came while the reset was being stored
	for i, r := range resets {
		s.readings.reset(r.Group, r.Topic, r.Items)
		if i == 0 || r.Topic != resets[i-1].Topic || !slices.Equal(r.Items, resets[i-1].Items) {
			s.wakeWaiting(r.Topic, r.Items)
		}
	}
	return nil
}
