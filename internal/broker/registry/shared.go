package registry

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/message"
)

// The shards of a cluster have the same topics and groups. Only the control shard makes, changes and deletes them; the others copy it.

// Tombstones is the table of the deletions that not all shards have copied yet. A key is KIND/NAME/RANDOM. Part of the on-disk format.
const Tombstones = "tombstones"

// The kinds of tombstones.
const (
	DeletedTopic   = "topic"
	DeletedGroup   = "group"
	DeletedOffsets = "offsets" // a group with them
)

// Sharing is a registry's place in a cluster. It is set before the broker serves.
type Sharing struct {
	// Shards names all shards if there are several. It is set on the control shard.
	Shards func() []string
	// Request has the control shard make something, and returns when this shard has it. It is set on the others.
	Request func(context.Context, Missing) error
}

// Missing is what clients use on a shard that does not have it.
type Missing struct {
	Topics []entry.Topic
	Groups []string
}

// Shards names all shards if this is the control shard of several.
func (reg *Registry) Shards() []string {
	if reg.Sharing.Shards == nil {
		return nil
	}
	return reg.Sharing.Shards()
}

// create stores topics and groups that are made by use. REQUIRES: Changing, which it may give up meanwhile.
func (reg *Registry) create(ctx context.Context, commands ...entry.Command) error {
	if reg.Sharing.Request == nil {
		return reg.store.Do(ctx, commands...)
	}
	var m Missing
	for _, c := range commands {
		switch c := c.(type) {
		case *entry.PutTopic:
			m.Topics = append(m.Topics, c.Topic)
		case *entry.PutGroup:
			m.Groups = append(m.Groups, c.Group.Name)
		}
	}
	reg.Changing.Unlock() // the copy needs it
	defer reg.Changing.Lock()
	return reg.Sharing.Request(ctx, m)
}

// Provide makes what another shard misses. What is there stays as it is; only retry topics grow.
func (reg *Registry) Provide(ctx context.Context, m Missing) error {
	err := reg.EnsureGroups(ctx, m.Groups)
	for i := 0; err == nil && i < len(m.Topics); i++ {
		if t := m.Topics[i]; message.IsRetryTopic(t.Name) {
			err = reg.EnsureQueues(ctx, t.Name, min(t.ReadQueues, t.WriteQueues))
		} else {
			err = reg.provideTopic(ctx, t)
		}
	}
	return err
}

func (reg *Registry) provideTopic(ctx context.Context, t entry.Topic) error {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	if _, ok := reg.store.Topic(t.Name); ok {
		return nil
	}
	if !ofGroup(t.Name) && !message.IsSystemTopic(t.Name) {
		if err := reg.CheckTopics(t.Name, 0); err != nil {
			return err
		}
	}
	return reg.store.Do(ctx, &entry.PutTopic{Topic: t})
}

// ofGroup says that a topic holds retries or dead letters.
func ofGroup(topic string) bool { return strings.HasPrefix(topic, "%") }

// WithTombstones adds what has the other shards repeat a deletion, also if the name is in use again when they look. The first command is the one
// that was asked for. REQUIRES: Changing.
func (reg *Registry) WithTombstones(commands []entry.Command) []entry.Command {
	if len(reg.Shards()) == 0 {
		return commands
	}
	add := func(kind, name string) {
		commands = append(commands, &entry.PutRecord{Table: Tombstones, Key: kind + "/" + name + "/" + rand.Text(), Value: "true"})
	}
	if g, ok := commands[0].(*entry.DeleteGroup); ok && g.CleanOffsets {
		add(DeletedOffsets, g.Name)
	} else if ok {
		add(DeletedGroup, g.Name)
	}
	for _, c := range commands {
		if t, ok := c.(*entry.DeleteTopic); ok {
			if _, exists := reg.store.Topic(t.Name); exists || message.IsLight(t.Name) {
				add(DeletedTopic, t.Name)
			}
		}
	}
	return commands
}

// ParseTombstone reads a key of [Tombstones].
func ParseTombstone(key string) (kind, name string) {
	kind, name, _ = strings.Cut(key[:max(strings.LastIndexByte(key, '/'), 0)], "/")
	return kind, name
}

// checkGone refuses a topic that a shard may still have from before: that would take messages for the new one, and then delete them.
func (reg *Registry) checkGone(topic string) error {
	if ofGroup(topic) || len(reg.Shards()) == 0 {
		return nil
	}
	reg.store.Shard.RLock()
	defer reg.store.Shard.RUnlock()
	prefix := DeletedTopic + "/" + topic + "/"
	if next := reg.store.Records.Table(Tombstones).After(prefix, 1); len(next) > 0 && strings.HasPrefix(next[0].Key, prefix) {
		return refusal.New(refusal.Unavailable, "topic %s is still being deleted on a shard: try again, and see `metaq cluster status` if that lasts", topic)
	}
	return nil
}

// OwnTopics are the topics that are named after a shard, and that it alone has.
func OwnTopics(shard string) []string {
	return []string{shard, message.SystemTopicPrefix + "SYNC_BROKER_MEMBER_" + shard}
}
