package registry

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The control shard lists all topics and groups of a cluster, and only it makes, changes and deletes them. The other shards copy what concerns them.

// Tombstones is the table of the deletions that not all shards have copied yet. A key is KIND/NAME/RANDOM, or KIND@SHARD/NAME/RANDOM for
// one shard. Part of the on-disk format.
const Tombstones = "tombstones"

// Deletions is the control shard's table of the latest deleted topics and groups, which outlasts their tombstones. A key is TIME/ID, and a
// value the kind of the tombstone. Part of the on-disk format.
const Deletions = "deletions"

// The kinds of tombstones.
const (
	DeletedTopic   = "topic"
	DeletedGroup   = "group"
	DeletedOffsets = "offsets" // a group with them
)

// Sharing connects a registry to the other shards of a cluster. It is set before the broker serves.
type Sharing struct {
	// Shards names all shards if there are several. It is set on the control shard.
	Shards func() []string
	// CheckUnused asks the shards in reach, or only one, whether a topic may be deleted. It is set on the control shard.
	CheckUnused func(ctx context.Context, topic, only string) error
	// Placer is set on the control shard of a cluster.
	Placer Placer
	// Request has the control shard make something, and returns when this shard has it. It is set on the others.
	Request func(context.Context, Missing) error
}

// Missing lists the topics and groups that clients use on a shard that does not have them yet.
type Missing struct {
	Shard  string
	Topics []entry.Topic
	Groups []string

	GroupAttributes map[string]string
	FromTemplate    bool // the topics are for a client's send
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
	own := reg.store.Config().Name
	if reg.Sharing.Request == nil {
		return reg.createFor(ctx, own, commands...)
	}
	m := Missing{Shard: own}
	for _, c := range commands {
		switch c := c.(type) {
		case *entry.PutTopic:
			m.Topics = append(m.Topics, c.Topic)
		case *entry.PutGroup:
			m.Groups, m.GroupAttributes = append(m.Groups, c.Group.Name), c.Group.Attributes
		}
	}
	return reg.request(ctx, m)
}

// request is Sharing.Request. REQUIRES: Changing, which it gives up meanwhile.
func (reg *Registry) request(ctx context.Context, m Missing) error {
	reg.Changing.Unlock() // the copy needs it
	defer reg.Changing.Lock()
	return reg.Sharing.Request(ctx, m)
}

// createFor stores the commands of create on the control shard. A new topic is for all shards, unless topics are narrow. One that has a
// configuration for each shard changes only on the shard that uses it. REQUIRES: Changing.
func (reg *Registry) createFor(ctx context.Context, shard string, commands ...entry.Command) error {
	for _, c := range commands {
		put, ok := c.(*entry.PutTopic)
		if !ok {
			continue
		}
		old, exists := reg.store.CatalogTopic(put.Topic.Name)
		put.Topic.Shards = nil
		if shards := reg.Shards(); old.Shards != nil && slices.Contains(shards, shard) {
			if err := reg.CheckRemoved(old.Name, shard); err != nil {
				return err
			}
			configs := old.Configs(shards)
			configs[shard] = put.Topic
			put.Topic = entry.Combine(configs, shards)
		} else if old.Shards != nil {
			return refusal.New(refusal.NotFound, "topic %s cannot be made on %q: the cluster has no such shard", old.Name, shard)
		} else if !exists && reg.Narrow() {
			put.Topic = reg.On(put.Topic, shard)
		}
	}
	return reg.store.Do(ctx, commands...)
}

// Provide creates the topics and groups that another shard is missing. Existing ones stay unchanged, except that retry topics may grow.
func (reg *Registry) Provide(ctx context.Context, m Missing) error {
	err := reg.ensureGroups(ctx, m.Groups, m.GroupAttributes, !reg.Narrow())
	for i := 0; err == nil && i < len(m.Topics); i++ {
		err = reg.provideTopic(ctx, m.Topics[i], m.Shard, m.FromTemplate)
	}
	return err
}

func (reg *Registry) provideTopic(ctx context.Context, t entry.Topic, shard string, fromTemplate bool) error {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	old, exists := reg.store.CatalogTopic(t.Name)
	switch config, there := old.On(shard); {
	case exists && (there || old.Shards == nil):
		n := min(t.ReadQueues, t.WriteQueues)
		if !message.IsRetryTopic(t.Name) || min(config.ReadQueues, config.WriteQueues) >= n {
			return nil
		}
		t = config
		t.ReadQueues, t.WriteQueues = max(t.ReadQueues, n), max(t.WriteQueues, n)
	case !isGroupTopic(t.Name) && !message.IsSystemTopic(t.Name):
		if err := cmp.Or(reg.CheckRefused(t.Name), reg.CheckTopics(t.Name, 0)); err != nil {
			return err
		}
	}
	if fromTemplate && reg.Narrow() {
		return reg.createNarrow(ctx, t, shard)
	}
	return reg.createFor(ctx, shard, &entry.PutTopic{Topic: t})
}

// isGroupTopic reports whether a topic contains a group's retries or dead letters.
func isGroupTopic(topic string) bool { return strings.HasPrefix(topic, "%") }

// WithTombstones adds the tombstones that make the other shards repeat a deletion, even if the name has been reused by then. The first
// command must be the requested deletion. REQUIRES: Changing.
func (reg *Registry) WithTombstones(commands []entry.Command) []entry.Command {
	if len(reg.Shards()) == 0 {
		return commands
	}
	if d, ok := commands[0].(*entry.DeleteGroup); ok {
		commands = append(commands, reg.GroupTombstone(d.Name, d.CleanOffsets)...)
	}
	for _, c := range commands {
		if d, ok := c.(*entry.DeleteTopic); ok {
			if t, exists := reg.store.CatalogTopic(d.Name); exists || message.IsLight(d.Name) {
				commands = append(commands, reg.recordDeletion(Tombstone{Kind: DeletedTopic, Name: d.Name}, t.ID)...)
			}
		}
	}
	return commands
}

// GroupTombstone returns the commands that make the other shards delete a group, and maybe its offsets. REQUIRES: Changing.
func (reg *Registry) GroupTombstone(name string, withOffsets bool) []entry.Command {
	t := Tombstone{Kind: DeletedGroup, Name: name}
	if withOffsets {
		t.Kind = DeletedOffsets
	}
	g, _ := reg.store.Group(name)
	return reg.recordDeletion(t, g.ID)
}

// recordDeletion returns the commands that store a tombstone and, unless the ID is 0, a row of [Deletions].
func (reg *Registry) recordDeletion(t Tombstone, id uint64) []entry.Command {
	if id == 0 {
		return []entry.Command{t.Put()}
	}
	return []entry.Command{t.Put(), &entry.PutRecord{Table: Deletions, Key: fmt.Sprintf("%016x/%d", reg.store.Now(), id), Value: strconv.Quote(t.Kind)}}
}

// Tombstone is a deletion that other shards have to repeat.
type Tombstone struct {
	Kind, Name string
	Shard      string // the only shard that it is for; "" for all
}

// prefix is the key without its random end.
func (t Tombstone) prefix() string {
	if t.Shard != "" {
		return t.Kind + "@" + t.Shard + "/" + t.Name + "/"
	}
	return t.Kind + "/" + t.Name + "/"
}

// Put returns the command that stores the tombstone. One for a single shard needs entry.FormatShardTopics.
func (t Tombstone) Put() entry.Command {
	return &entry.PutRecord{Table: Tombstones, Key: t.prefix() + rand.Text(), Value: "true"}
}

// ParseTombstone reads a key of [Tombstones].
func ParseTombstone(key string) (t Tombstone) {
	t.Kind, t.Name, _ = strings.Cut(key[:max(strings.LastIndexByte(key, '/'), 0)], "/")
	t.Kind, t.Shard, _ = strings.Cut(t.Kind, "@")
	return t
}

// checkGone refuses a topic that a shard may still have from before: that would take messages for the new one, and then delete them.
func (reg *Registry) checkGone(topic string) error {
	if reg.pending(Tombstone{Kind: DeletedTopic, Name: topic}) {
		return refusal.New(refusal.Unavailable, "topic %s is still being deleted on a shard: try again, and see `metaq cluster status` if that lasts", topic)
	}
	return nil
}

// CheckRemoved refuses to add a topic to a shard that has not yet carried out its removal.
func (reg *Registry) CheckRemoved(topic, shard string) error {
	if reg.pending(Tombstone{Kind: DeletedTopic, Name: topic, Shard: shard}) {
		return refusal.New(refusal.Unavailable, "topic %s is still being deleted on %s: try again, and see `metaq cluster status` if that lasts", topic, shard)
	}
	return nil
}

// pending reports whether the deletion of a topic is still under way. Retries and dead letters do not wait for it.
func (reg *Registry) pending(t Tombstone) bool {
	if isGroupTopic(t.Name) || len(reg.Shards()) == 0 {
		return false
	}
	reg.store.Shard.RLock()
	defer reg.store.Shard.RUnlock()
	next := reg.store.Records.Table(Tombstones).After(t.prefix(), 1)
	return len(next) > 0 && strings.HasPrefix(next[0].Key, t.prefix())
}

// OwnTopics are the topics that are named after a shard, and that it alone has.
func OwnTopics(shard string) []string {
	return []string{shard, message.SystemTopicPrefix + "SYNC_BROKER_MEMBER_" + shard}
}
