package broker

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// After a takeover the shards' logs end at different moments, so a shard may have topics and groups that the control shard never saw.
// Clients find only what the control shard lists. A shard may also have lost a deletion that the control shard has kept.

const deletions = records.Table[string](registry.Deletions)

// keptDeletions is far more than a cluster deletes in the time by which the logs of its survivors differ.
const keptDeletions = 10_000

// OldDeletions returns the changes that drop the oldest rows of [registry.Deletions].
func (b *Broker) OldDeletions() (changes []records.Change) {
	excess := deletions.Len(b.Records) - keptDeletions
	for row := range deletions.Ascend(b.Records, "") {
		if len(changes) >= excess {
			break
		}
		changes = append(changes, deletions.Delete(row.Key))
	}
	return changes
}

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

// RepeatDeletions takes the orphans of all shards, and has the shards delete those that the control shard is known to have deleted. It returns
// the others, one for each name.
func (b *Broker) RepeatDeletions(ctx context.Context, o Orphans) (Orphans, error) {
	b.Registry.Changing.Lock()
	defer b.Registry.Changing.Unlock()
	kinds := map[string]string{} // by ID
	for row := range deletions.Ascend(b.Records, "") {
		_, id, _ := strings.Cut(row.Key, "/")
		kinds[id] = row.Value
	}
	o = b.withoutKnown(o)
	topics, ofTopics := splitDeleted(o.Topics, kinds, func(t *entry.Topic) (string, uint64) { return t.Name, t.ID })
	groups, ofGroups := splitDeleted(o.Groups, kinds, func(g *entry.Group) (string, uint64) { return g.Name, g.ID })
	return Orphans{topics, groups}, b.store.CopyAll(ctx, append(ofTopics, ofGroups...)...)
}

// splitDeleted returns the first orphan of each name that is not deleted, and tombstones for the other names. A name that a shard has used again
// gets none, because a tombstone would delete the new messages too.
func splitDeleted[T any](orphans []T, kinds map[string]string, identify func(*T) (name string, id uint64)) (kept []T, tombstones []entry.Command) {
	decided := map[string]bool{}
	for i := range orphans {
		if name, id := identify(&orphans[i]); kinds[entry.IDText(id)] == "" && !decided[name] {
			kept, decided[name] = append(kept, orphans[i]), true
		}
	}
	for i := range orphans {
		if name, id := identify(&orphans[i]); !decided[name] {
			tombstones, decided[name] = append(tombstones, registry.Tombstone{Kind: kinds[entry.IDText(id)], Name: name}.Put()), true
		}
	}
	return kept, tombstones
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
