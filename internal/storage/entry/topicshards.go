package entry

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// FormatShardTopics is the data format that is needed once topics or settings differ between shards.
const FormatShardTopics = 6

// FormatScaleOut is the data format of a cluster that scales out, has rebuilt the replicas of a node, or has resized an ordered topic.
const FormatScaleOut = 18

// AttributeShard names the one shard of a cluster that has a topic's queues.
const AttributeShard = "shard"

// Absent says that the shard which stores this row does not have the topic.
func (t *Topic) Absent() bool { return t.Shards != nil && t.ReadQueues == 0 && t.WriteQueues == 0 }

// On returns the configuration of the topic on a shard. ok is false if the shard does not have the topic.
func (t *Topic) On(shard string) (config Topic, ok bool) {
	if t.Shards != nil {
		if config, ok = t.Shards[shard]; ok {
			config.ID = t.ID
		}
		return config, ok
	}
	home := t.Attributes[AttributeShard]
	return *t, home == "" || home == shard
}

// Configs returns a new map with the configuration on each of the shards that have the topic.
func (t *Topic) Configs(shards []string) map[string]Topic {
	configs := map[string]Topic{}
	for _, shard := range shards {
		if config, ok := t.On(shard); ok {
			configs[shard] = config
		}
	}
	return configs
}

// Any returns the configuration on the first shard, by name, that has the topic.
func (t *Topic) Any() Topic {
	if len(t.Shards) == 0 {
		return *t
	}
	config, _ := t.On(slices.Min(slices.Collect(maps.Keys(t.Shards))))
	return config
}

// RowOn returns the row that a shard stores for the topic.
func (t *Topic) RowOn(shard string) Topic {
	if t.Shards == nil {
		return *t
	}
	row := t.Shards[shard]
	row.Name, row.ID, row.Shards = t.Name, t.ID, t.Shards
	return row
}

// Combine returns the row that the first of the shards stores for a topic with these configurations, of which there must be one at least. A topic
// that is the same on all shards lists none, so that it also gets the shards that are added later.
func Combine(configs map[string]Topic, shards []string) Topic {
	first := (&Topic{Shards: configs}).Any()
	for _, shard := range shards {
		if config, ok := configs[shard]; !ok || !config.Equal(&first) {
			return (&Topic{Name: first.Name, Shards: configs}).RowOn(shards[0])
		}
	}
	return first
}

// appendShards appends field 9 for each shard: the fields 2 to 8 of its configuration, and its name as field 1.
func (t *Topic) appendShards(dst []byte) []byte {
	if t.Shards == nil {
		return dst
	}
	for _, shard := range slices.Sorted(maps.Keys(t.Shards)) {
		config := t.Shards[shard]
		config.Name, config.ID, config.Shards = shard, 0, nil
		dst = protowire.AppendBytes(protowire.AppendTag(dst, 9, protowire.BytesType), config.AppendFields(nil))
	}
	return dst
}

func (t *Topic) parseShard(b []byte) error {
	var config Topic
	err := parse(b, func(n protowire.Number, f field) error {
		if n == 9 || n == 10 { // a configuration lists no shards, and the ID is the topic's
			return nil
		}
		return config.set(n, f)
	})
	if t.Shards == nil {
		t.Shards = map[string]Topic{}
	}
	shard := config.Name
	config.Name = t.Name
	t.Shards[shard] = config
	return err
}

// setName also names the configurations that were parsed before the name.
func (t *Topic) setName(name string) {
	t.Name = name
	for shard, config := range t.Shards {
		config.Name = name
		t.Shards[shard] = config
	}
}
