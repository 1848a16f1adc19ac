package store

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// A group is new in a topic only once. Before a shard gets more queues of a topic, every group that has offsets in the topic, in any shard, gets an
// offset at the beginning of each added queue. Pulls, pops and the lag then need no special case. The offsets come first, so a failure in between
// loses nothing: the change is repeated, and a commit never moves an offset back. A shard that does not answer is asked again later: see lategroups.go.

// SubgroupPrefix begins the member part of a subgroup's name. Part of the on-disk format.
const SubgroupPrefix = "subscription-"

// ReadQueues is how many queues of a topic consumers read in this shard.
func (s *Store) ReadQueues(t *entry.Topic) int32 {
	if own, ok := t.On(s.Config().Name); ok {
		return own.ReadQueues
	}
	return 0
}

// Consumers lists, by topic, the groups and broadcast members that have offsets in this shard. Subgroups go by their group's.
func (s *Store) Consumers(topics []string) map[string][]string {
	found := map[string][]string{}
	for _, topic := range topics {
		s.Shard.RLock()
		names := s.Offsets.GroupsOf(topic)
		s.Shard.RUnlock()
		if names = slices.DeleteFunc(names, isSubgroup); len(names) > 0 {
			found[topic] = names
		}
	}
	return found
}

func isSubgroup(name string) bool {
	_, member, _ := SplitMember(name)
	return strings.HasPrefix(member, SubgroupPrefix)
}

// startAddedQueues writes the start offsets for the queues that commands are about to add.
func (s *Store) startAddedQueues(ctx context.Context, commands []entry.Command) error {
	added, established := s.addedQueues(commands)
	if len(added) == 0 {
		return nil
	}
	catchingUp := s.Term() == 0 // a new leader copies the topics that were made before, for example on a new shard
	topics := slices.Sorted(maps.Keys(added))
	consumers, silent := s.allConsumers(ctx, topics, established || catchingUp)
	var starts []entry.Command
	for _, name := range topics {
		a := added[name]
		starts = append(starts, s.startCommands(name, consumers[name], a.queues)...)
		starts = append(starts, s.askLater(a, silent)...)
	}
	return s.DoAll(ctx, starts...)
}

// allConsumers is Consumers with those of the other shards. For all and silent, see [config.OtherShards].
func (s *Store) allConsumers(ctx context.Context, topics []string, all bool) (consumers map[string][]string, silent []string) {
	consumers, conf := s.Consumers(topics), s.Config()
	if conf.Others == nil {
		return consumers, nil
	}
	others, silent := conf.Others.ConsumersOf(ctx, conf.Name, topics, all)
	for topic, names := range others {
		consumers[topic] = append(consumers[topic], names...)
	}
	return consumers, silent
}

// startCommands gives consumers the offsets that they lack in some queues.
func (s *Store) startCommands(topic string, consumers []string, queues []entry.QueueAt) (starts []entry.Command) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(consumers))) {
		if items := s.withoutOffset(name, topic, queues); len(items) > 0 {
			starts = append(starts, &entry.CommitOffsets{Group: name, Topic: topic, Items: items})
		}
	}
	return starts
}

// addition is the queues that a topic gets in this shard, each with its first offset.
type addition struct {
	topic  *entry.Topic
	queues []entry.QueueAt
}

// addedQueues finds, by topic, the queues that commands make readable in this shard. established is false if all those topics
// seem to be new in the whole cluster.
func (s *Store) addedQueues(commands []entry.Command) (added map[string]addition, established bool) {
	for _, c := range commands {
		put, ok := c.(*entry.PutTopic)
		if !ok || message.IsRetryTopic(put.Topic.Name) { // clients read retries from the beginning
			continue
		}
		name, from, to := put.Topic.Name, int32(0), s.ReadQueues(&put.Topic)
		s.Shard.RLock()
		old, queues := s.Topics.Get([]byte(name)), s.Queues.Topic([]byte(name))
		if old != nil {
			from = s.ReadQueues(&old.Topic)
		}
		var items []entry.QueueAt
		for id := from; id < to; id++ {
			item := entry.QueueAt{Queue: id}
			if queues != nil && int(id) < len(queues.Queues) {
				item.Offset = queues.Queues[id].Min()
			}
			items = append(items, item)
		}
		s.Shard.RUnlock()
		if items == nil || old == nil && s.Config().Others == nil {
			continue
		}
		if added == nil {
			added = map[string]addition{}
		}
		added[name], established = addition{&put.Topic, items}, established || old != nil || put.Topic.Shards != nil
	}
	return added, established
}

// withoutOffset selects the queues in which a group has no offset.
func (s *Store) withoutOffset(group, topic string, queues []entry.QueueAt) []entry.QueueAt {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	offsets := s.Offsets.Named(group, topic)
	return slices.DeleteFunc(slices.Clone(queues), func(q entry.QueueAt) bool { return offsets.At(q.Queue) != offset.None })
}
