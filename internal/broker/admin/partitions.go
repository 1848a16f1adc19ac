package admin

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// PartitionRequest asks for a topic with a number of queues in all shards together.
type PartitionRequest struct {
	Topic      string
	Count      int32
	Attributes map[string]string // of a new topic
	DryRun     bool
	refill     bool // the new queues take vacant numbers
}

// allShards names the shards, also on a single server.
func (a *Admin) allShards() []string {
	if shards := a.f.Registry.Shards(); len(shards) > 0 {
		return shards
	}
	return []string{a.f.Store.Config().Name}
}

// LayoutOf says how the keys of a topic map to its queues. Only the control shard knows that.
func (a *Admin) LayoutOf(t *entry.Topic) orderkey.Layout {
	return partitions.LayoutOf(a.f.Records, t, a.allShards)
}

// withKafkaPartitioner adds the default of Kafka's Java client to the attributes of a new topic, unless a node would not follow it.
func (a *Admin) withKafkaPartitioner(attributes map[string]string) map[string]string {
	if a.f.Store.CheckFormat(entry.FormatPartitioner) != nil {
		return attributes
	}
	all := map[string]string{entry.AttributePartitioner: string(orderkey.Murmur2)}
	maps.Copy(all, attributes)
	return all
}

// Partitions numbers the queues of topics that have no number yet. It leaves out the topics that do not exist.
func (a *Admin) Partitions(ctx context.Context, names []string) (map[string]partitions.Table, error) {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	var topics []entry.Topic
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if t := a.topicRow(name); t != nil {
			topics = append(topics, *t)
		}
	}
	tables, err := partitions.Update(ctx, a.f.Records, topics, a.allShards(), false)
	byName := make(map[string]partitions.Table, len(tables))
	for i, table := range tables {
		byName[topics[i].Name] = table
	}
	return byName, err
}

// SetPartitions creates a topic, or adds queues to an existing topic, so that the topic has exactly the requested number of partitions. An
// invalid number is refused with the reason InvalidQueue.
func (a *Admin) SetPartitions(ctx context.Context, r *PartitionRequest) error {
	if err := a.checkTopicName(r.Topic); err != nil {
		return err
	}
	inSteps := !r.refill && !r.DryRun && a.orderNeed(ctx, r.Topic) == KnownOrder // Kafka's clients see the read queues, which come at once
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	return a.setPartitions(ctx, r, inSteps)
}

// REQUIRES: Registry.Changing.
func (a *Admin) setPartitions(ctx context.Context, r *PartitionRequest, inSteps bool) error {
	old, shards := a.topicRow(r.Topic), a.allShards()
	row, edited, err := a.planPartitions(r, old, shards)
	if err != nil || r.DryRun {
		return err
	}
	ctx, done := a.auditTopic(ctx, r.Topic)
	defer done()
	if old != nil { // the queues that it has get their numbers before the new ones
		if _, err := partitions.Update(ctx, a.f.Records, []entry.Topic{*old}, shards, false); err != nil {
			return err
		}
	}
	change, err := a.changeOf(ctx, old, row, edited)
	if err != nil || change == nil {
		return err
	}
	if inSteps {
		if err := a.planSteps(change, KnownOrder); err != nil {
			return err
		}
	}
	if err := a.storeTopics(ctx, change); err != nil {
		return err
	}
	stored, _ := a.f.Store.CatalogTopic(r.Topic) // with its ID
	_, err = partitions.Update(ctx, a.f.Records, []entry.Topic{stored}, shards, !r.refill)
	return err
}

// RefillPartitions creates queues on the remaining shards for the partitions of removed shards.
func (a *Admin) RefillPartitions(ctx context.Context, staying []string) (failed error) {
	var topics []string
	for row := range partitions.Tables.Ascend(a.f.Records, "") {
		if slices.ContainsFunc(row.Value.Ranges, func(r orderkey.Range) bool { return !slices.Contains(staying, r.Shard) }) {
			topics = append(topics, row.Key)
		}
	}
	for _, name := range topics {
		t, exists := a.f.Store.CatalogTopic(name)
		table := partitions.Of(a.f.Records, &t)
		if !exists || table.Len() == 0 {
			continue
		}
		var err error
		if table = table.Extended(&t, staying); table.Vacant(&t, staying) > 0 {
			err = a.SetPartitions(ctx, &PartitionRequest{Topic: name, Count: table.Len(), refill: true})
		} else { // it has the queues already
			_, err = a.Partitions(ctx, []string{name})
		}
		if err != nil {
			failed = cmp.Or(failed, fmt.Errorf("topic %s: %w", name, err))
		}
	}
	return failed
}

// planPartitions returns the topic's next row, and one of its configurations. old is nil for a new topic.
func (a *Admin) planPartitions(r *PartitionRequest, old *entry.Topic, shards []string) (row, edited *entry.Topic, err error) {
	var table partitions.Table
	configs, like, missing := map[string]entry.Topic{}, entry.Topic{Perm: config.PermReadWrite, Attributes: r.Attributes}, r.Count
	if old != nil {
		table, configs, like = partitions.Of(a.f.Records, old).Extended(old, shards), old.Configs(shards), old.Any()
		missing += table.Vacant(old, shards) - table.Len()
	} else {
		like.Attributes = a.withKafkaPartitioner(r.Attributes)
	}
	// Other producers follow a refill only if their keys belong to the partitions, and no order depends on where those keys have gone meanwhile.
	forAll := !r.refill || a.LayoutOf(old).Partitioner.IsKafkas() && !IsOrdered(old)
	if missing <= 0 || r.Count < table.Len() || r.Count > maxQueues {
		return nil, nil, refusal.New(refusal.InvalidQueue, "topic %s has %d partitions and cannot get %d: the number only grows, up to %d", r.Topic, table.Len(), r.Count, maxQueues)
	}
	for shard, added := range a.spreadQueues(r.Topic, HomeShardOf(&like), configs, shards, missing) {
		before, next := (*entry.Topic)(nil), like
		next.ReadQueues, next.WriteQueues, next.Attributes = 0, 0, map[string]string{}
		if has, ok := configs[shard]; ok {
			before, next, next.Attributes = &has, has, nil
		} else {
			for name, value := range like.Attributes {
				next.Attributes["+"+name] = value
			}
		}
		next.ReadQueues += added
		if forAll {
			next.WriteQueues += added
		}
		if edited, err = a.applyEdit(r.Topic, before, old != nil, func(*entry.Topic) (*entry.Topic, error) { return &next, nil }); err != nil {
			return nil, nil, err
		}
		configs[shard] = *edited
	}
	row = edited
	if HomeShardOf(edited) == "" {
		row = new(entry.Combine(configs, shards))
	}
	if table.Extended(row, shards).Len() != r.Count {
		return nil, nil, refusal.New(refusal.InvalidQueue, "topic %s has partitions that are not read: first raise its read queues with `metaq topic update`", r.Topic)
	}
	if old != nil {
		err = cmp.Or(a.CheckNotResizing(old), a.checkOneWindow(old, row.Configs(shards)))
	}
	return row, edited, err
}

// spreadQueues gives each new queue to the shard with the fewest. The name breaks ties, so that small topics lie on different shards.
func (a *Admin) spreadQueues(topic, home string, configs map[string]entry.Topic, shards []string, count int32) map[string]int32 {
	if len(configs) > 0 && a.f.Registry.Narrow() {
		shards = slices.Sorted(maps.Keys(configs))
	} else if chosen := a.f.Registry.ChooseShards(int(count)); chosen != nil {
		shards = chosen
	}
	first := int(crc32.ChecksumIEEE([]byte(topic)) % uint32(len(shards)))
	open := slices.DeleteFunc(slices.Concat(shards[first:], shards[:first]), func(shard string) bool {
		return a.f.Registry.CheckRemoved(topic, shard) != nil || a.f.Store.Config().SettingsOf(shard).WriteBlock.Covers(topic)
	})
	if home != "" || len(open) == 0 {
		open = []string{cmp.Or(home, shards[0])}
	}
	added := map[string]int32{}
	for range count {
		added[slices.MinFunc(open, func(x, y string) int {
			return cmp.Compare(configs[x].ReadQueues+added[x], configs[y].ReadQueues+added[y])
		})]++
	}
	return added
}

// ConfinePartitions keeps the topics whose number of partitions a client has chosen from spreading to a shard that is added next.
func (a *Admin) ConfinePartitions(ctx context.Context) error {
	shards := a.allShards()
	return a.rewriteTopics(ctx, func(t *entry.Topic) entry.Command {
		if !partitions.Of(a.f.Records, t).Exact {
			return nil
		}
		return a.confineCommand(t, shards)
	})
}

// partitionsDeletion returns the command that deletes the table of a topic, if there is a table.
func (a *Admin) partitionsDeletion(topic string) []entry.Command {
	if _, ok := partitions.Tables.Get(a.f.Records, topic); !ok {
		return nil
	}
	return []entry.Command{&entry.PutRecord{Table: string(partitions.Tables), Key: topic}}
}
