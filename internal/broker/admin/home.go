package admin

import (
	"context"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
)

// HomeShardOf returns the name of the only shard that has a topic's queues, or "" if the topic is not restricted to one shard.
func HomeShardOf(t *entry.Topic) string { return t.Attributes[sending.AttributeShard] }

func setHome(t *entry.Topic, shard string) {
	attributes := map[string]string{sending.AttributeShard: shard}
	maps.Copy(attributes, t.Attributes)
	t.Attributes = attributes
}

func deduplicates(t *entry.Topic) bool {
	s, err := dedup.ParseSettings(t.Attributes)
	return err == nil && s.On
}

// checkHome checks the attribute shard of a topic. old is nil for a new topic.
func (a *Admin) checkHome(t, old *entry.Topic) error {
	shards := a.allShards()
	switch home := HomeShardOf(t); {
	case !slices.Contains(shards, home):
		return refusal.New(refusal.InvalidParameter, "topic %s: there is no shard %q (attribute shard); there are %s", t.Name, home, strings.Join(shards, ", "))
	case t.Name[0] == '%':
		return refusal.New(refusal.InvalidParameter, "topic %s: retries and dead letters stay on the shard of their message (attribute shard)", t.Name)
	case len(shards) > 1 && old != nil && !onlyOn(old, home):
		return refusal.New(refusal.InvalidParameter, "topic %s may have messages on other shards than %s: the attribute shard is set when a topic is created", t.Name, home)
	}
	return nil
}

// assignHomeShard validates a topic's home shard, the only shard with its queues. A new topic with deduplication is assigned a home shard,
// because clients retry on another shard if they can. With keepOrder, a new ordered topic with a single queue is also assigned one.
func (a *Admin) assignHomeShard(t, old *entry.Topic, keepOrder bool) error {
	switch shards := a.f.Registry.Shards(); {
	case HomeShardOf(t) != "":
		return a.checkHome(t, old)
	case len(shards) < 2 || t.Name[0] == '%':
	case old == nil && (deduplicates(t) || keepOrder && t.Order && t.WriteQueues == 1):
		if chosen := a.f.Registry.ChooseShards(1); chosen != nil {
			shards = chosen
		}
		setHome(t, shards[crc32.ChecksumIEEE([]byte(t.Name))%uint32(len(shards))])
	}
	return nil
}

// checkOneWindow refuses a change after which a topic deduplicates and is written on several shards, unless that is so already. Each shard
// knows only its own messages, and producers choose the shard. old is nil for a new topic.
func (a *Admin) checkOneWindow(old *entry.Topic, after map[string]entry.Topic) error {
	if old == nil || !hasSeveralWindows(after) || hasSeveralWindows(old.Configs(a.allShards())) {
		return nil
	}
	return refusal.New(refusal.InvalidParameter, "topic %s cannot deduplicate while it is written on several shards, because a repeat may go to another shard: "+
		"keep it on one with `metaq topic resize %[1]s --shards 1`, and set its queues with that command", old.Name)
}

func hasSeveralWindows(configs map[string]entry.Topic) bool {
	written, dedups := 0, false
	for _, config := range configs {
		if config.WriteQueues > 0 {
			written, dedups = written+1, dedups || deduplicates(&config)
		}
	}
	return dedups && written > 1
}

// PinTopics restricts to this shard the topics that would break if spread over more shards: ordered, compacted and deduplicated topics, and
// topics with a single queue.
func (a *Admin) PinTopics(ctx context.Context) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	topics, _, _ := a.f.Registry.Topics()
	system := a.SystemTopics()
	var commands []entry.Command
	for _, t := range topics {
		kind := sending.RequiredType(&t)
		byKey := t.Order || kind == sending.TypeFIFO || kind == sending.TypeLite || t.Attributes[entry.AttributeCleanup] == entry.Compaction
		if (byKey || deduplicates(&t) || t.WriteQueues == 1) && HomeShardOf(&t) == "" && t.Shards == nil && t.Name[0] != '%' && !slices.Contains(system, t.Name) {
			setHome(&t, a.f.Store.Config().Name)
			commands = append(commands, &entry.PutTopic{Topic: t, Actor: a.caller.Actor()})
		}
	}
	return a.f.Store.DoAll(ctx, commands...)
}

// unappliedChanges drops the attribute changes that are already applied, if there are several shards. Tools send the same request to each
// shard.
func (a *Admin) unappliedChanges(old, changes map[string]string) map[string]string {
	if len(a.f.Registry.Shards()) == 0 {
		return changes
	}
	changes = maps.Clone(changes)
	maps.DeleteFunc(changes, func(key, to string) bool {
		name := key[min(len(key), 1):]
		_, known := topicAttribute(name)
		value, set := old[name]
		return known && (key[0] == '-' && !set || key[0] == '+' && set && to == value)
	})
	return changes
}
