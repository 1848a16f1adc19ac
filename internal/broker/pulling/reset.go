package pulling

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// resetMembers are the commands by which a reset of a group counts for its members and subgroups too.
func (s *Service) resetMembers(name, topic string, items []entry.QueueAt, actor string) (commands []entry.Command) {
	if g, ok := s.store.Group(name); !ok || g.Attributes[clients.AttributeProgress] != "server" {
		return s.resetSubgroups(entry.ResetOffsets{Group: name, Topic: topic, Items: items, Pending: true, Actor: actor})
	}
	for _, m := range s.membersIn(name, topic) {
		s.notes.drop(m, topic)
		commands = append(commands, &entry.ResetOffsets{Group: m, Topic: topic, Items: items, Pending: true, Actor: actor})
	}
	return commands
}

// wakeWaiting has the pulls that wait in queues look again: for those of the group, a reset is pending.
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

// ResetOffset sets offsets by order of actor, back or forth. Pending makes it bind
// the group's next pulls.
func (s *Service) ResetOffset(ctx context.Context, group, topic string, items []entry.QueueAt, pending bool, actor string) error {
	reset := entry.ResetOffsets{Group: group, Topic: topic, Items: items, Pending: pending, Actor: actor}
	return s.store.Do(ctx, append(s.resetSubgroups(reset), &reset)...)
}

// resetSubgroups is the commands by which a reset of a group counts for its subgroups too.
func (s *Service) resetSubgroups(reset entry.ResetOffsets) (commands []entry.Command) {
	for _, g := range s.clients.Role(nil, reset.Group).Split.All() {
		own := reset
		own.Group = g.Name
		commands = append(commands, &own)
	}
	return commands
}

// Reset sets offsets in one entry, with those of the groups' members and subgroups. Pulls that wait follow at once.
func (s *Service) Reset(ctx context.Context, resets ...*entry.ResetOffsets) error {
	var commands []entry.Command
	for _, r := range resets {
		s.notes.drop(r.Group, r.Topic)
		commands = append(append(commands, s.resetMembers(r.Group, r.Topic, r.Items, r.Actor)...), r)
	}
	if err := s.store.Do(ctx, commands...); err != nil {
		return err
	}
	for _, r := range resets {
		s.readings.reset(r.Group, r.Topic, r.Items)
		s.wakeWaiting(r.Topic, r.Items)
	}
	return nil
}
