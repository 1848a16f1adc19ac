package broker

import (
	"context"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// After a takeover the shards' logs end at different moments, so a shard may have topics and groups that the control shard never saw.
// Clients find only what the control shard lists.

// Orphans are topics and groups that the control shard lacks.
type Orphans struct {
	Topics []entry.Topic
	Groups []entry.Group
}

// Orphans lists the topics and groups of this shard that a replica of the control shard lacks.
func (b *Broker) Orphans(control *Broker) (o Orphans) {
	b.store.Shard.RLock()
	own := b.catalog(b.allRows(), b.Config().Name)
	b.store.Shard.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(own.topics)) {
		o.Topics = append(o.Topics, own.topics[name])
	}
	for _, name := range slices.Sorted(maps.Keys(own.groups)) {
		o.Groups = append(o.Groups, *own.groups[name])
	}
	return control.withoutKnown(o)
}

// withoutKnown removes from o what the control shard has, or is deleting.
func (b *Broker) withoutKnown(o Orphans) Orphans {
	deletedTopics, deletedGroups := map[string]bool{}, map[string]bool{}
	for row := range records.Table[bool](registry.Tombstones).Ascend(b.Records, "") {
		if t := registry.ParseTombstone(row.Key); t.Kind == registry.DeletedTopic {
			deletedTopics[t.Name] = true
		} else {
			deletedGroups[t.Name] = true
		}
	}
	o.Topics = slices.DeleteFunc(slices.Clone(o.Topics), func(t entry.Topic) bool {
		_, known := b.CatalogTopic(t.Name)
		return known || deletedTopics[t.Name] || message.IsSystemTopic(t.Name)
	})
	o.Groups = slices.DeleteFunc(slices.Clone(o.Groups), func(g entry.Group) bool {
		_, known := b.Group(g.Name)
		return known || deletedGroups[g.Name]
	})
	return o
}

// Adopt stores orphans in the control shard.
func (b *Broker) Adopt(ctx context.Context, o Orphans) error {
	const actor = "takeover"
	b.Registry.Changing.Lock()
	defer b.Registry.Changing.Unlock()
	o = b.withoutKnown(o)
	var commands []entry.Command
	for _, t := range o.Topics {
		commands = append(commands, &entry.PutTopic{Topic: t.RowOn(b.Config().Name), Actor: actor})
	}
	for _, g := range o.Groups {
		commands = append(commands, &entry.PutGroup{Group: g, Actor: actor})
	}
	return b.store.CopyAll(ctx, commands...)
}

// ExpectConsumersFrom restarts the check of consumers' offsets against a loss of messages at a log position; see
// [pulling.Service.RenewGuard].
func (b *Broker) ExpectConsumersFrom(ctx context.Context, lost message.Position) error {
	return b.pulling.RenewGuard(ctx, lost)
}
