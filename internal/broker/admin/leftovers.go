package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A leftover is the retry topic or the dead-letter topic of a group that no longer exists.

// GroupOfLeftover returns the group after which a retry or dead-letter topic is named.
func GroupOfLeftover(topic string) (group string, ok bool) {
	if group, ok = message.GroupOfRetryTopic(topic); ok {
		return group, !strings.Contains(group, "+") // the retries of a pop go with their topic
	}
	group, ok = strings.CutPrefix(topic, message.DLQPrefix)
	return group, ok && group != letters.SpoolGroup
}

// isLeftover needs the catalog of the control shard. REQUIRES: the state lock, shared.
func (a *Admin) isLeftover(topic string) bool {
	st := a.f.Store
	group, ok := GroupOfLeftover(topic)
	if !ok || st.Groups.Get([]byte(group)) != nil || st.Topics.Get([]byte(topic)) == nil {
		return false
	}
	for i := range len(group) { // the older name for the retries of a pop is GROUP_TOPIC
		if group[i] == '_' && st.Groups.Get([]byte(group[:i])) != nil && st.Topics.Get([]byte(group[i+1:])) != nil {
			return false
		}
	}
	return true
}

// Leftovers lists the leftovers that nobody has given attributes, in no order.
func (a *Admin) Leftovers() []string {
	return slices.DeleteFunc(a.TopicNames(), func(topic string) bool {
		if topic[0] != '%' {
			return true
		}
		a.f.Store.Shard.RLock()
		defer a.f.Store.Shard.RUnlock()
		return !a.isLeftover(topic) || len(a.f.Store.Topics.Get([]byte(topic)).Any().Attributes) > 0
	})
}

// LeftoversInUse returns those of some leftovers that this shard needs: they have messages or readers, their group has kept its offsets, or an
// import may still bring that group.
func (a *Admin) LeftoversInUse(topics []string) []string {
	st := a.f.Store
	if block := st.Config().WriteBlock; block != nil && !block.Removes() {
		return topics
	}
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool {
		group, _ := GroupOfLeftover(topic)
		t := st.Queues.Topic([]byte(topic))
		hasMessages := t != nil && slices.ContainsFunc(t.Queues, func(q *queue.Queue) bool { return q.Min() < q.End() })
		return !hasMessages && len(st.Offsets.GroupsOf(topic)) == 0 && !st.Offsets.Has(group)
	})
}

// DeleteLeftovers deletes those of some topics that are leftovers, on all shards and in one entry, and counts them.
func (a *Admin) DeleteLeftovers(ctx context.Context, topics ...string) (deleted int, _ error) {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	var commands []entry.Command
	a.f.Store.Shard.RLock()
	for _, topic := range topics {
		if a.isLeftover(topic) {
			commands = append(commands, &entry.DeleteTopic{Name: topic, Actor: a.caller.Actor()})
		}
	}
	a.f.Store.Shard.RUnlock()
	if len(commands) == 0 {
		return 0, nil
	}
	if err := a.f.Store.Do(ctx, a.f.Registry.WithTombstones(commands)...); err != nil {
		return 0, err
	}
	return len(commands), nil
}
