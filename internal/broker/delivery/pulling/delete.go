package pulling

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

// DeleteOffsets deletes a group's offsets in a topic, with those of its subgroups and broadcast members. If name is a subgroup or a member,
// it deletes only those offsets, and a subgroup ends. It is refused while members are connected that would commit the offsets again.
func (s *Service) DeleteOffsets(ctx context.Context, name, topic, actor string) error {
	group, client, one := store.SplitMember(name)
	for _, m := range s.clients.Members(group) {
		if m.Consumer.Of([]byte(topic)) != nil && (!one || m.Client.ID == client || s.clients.Role(m.Client, group).Name == name) {
			return refusal.New(refusal.InvalidParameter,
				"member %s of group %s subscribes topic %s and would commit its offsets again: stop it first, or reset them", m.Client.ID, group, topic)
		}
	}
	names := s.membersIn(name, topic)
	if slices.Contains(s.store.TopicsOf(name), topic) {
		names = append(names, name)
	}
	var commands []entry.Command
	for _, name := range names {
		commands = append(commands, &entry.DeleteOffsets{Group: name, Topic: topic, Actor: actor})
		s.progress.drop(name, topic)
	}
	ended := s.clients.EndSubgroup(name) // else the next pull of another subgroup would give it offsets again
	if commands == nil && !ended {
		return refusal.New(refusal.NoOffset, "group %s has no offsets in topic %s", name, topic)
	}
	if commands == nil {
		return nil
	}
	defer s.readings.forget(name, topic)
	return s.store.Do(ctx, commands...)
}

// DeleteQueueOffsets deletes a group's offsets in some queues of a topic. Its caller has made sure that no member subscribes the topic.
func (s *Service) DeleteQueueOffsets(ctx context.Context, group, topic string, queues []int32, actor string) error {
	defer s.readings.forget(group, topic)
	p := s.begin()
	for _, id := range queues {
		if _, ok := p.tx.Offsets(group, topic).Stated(id); ok {
			p.replaceOffset(groupQueue{group, topic, id}, offset.None, actor, nil)
		}
	}
	p.tx.Durable = true
	return p.tx.Commit(ctx)
}
