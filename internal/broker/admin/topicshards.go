package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// TopicEdit returns the configuration that a shard is to have, or nil to leave the shard as it is. old is nil if the shard does not have the topic.
// The attributes of the result are changes: "+name" sets one, and "-name" removes one.
type TopicEdit func(old *entry.Topic) (*entry.Topic, error)

// resolveShard validates the shard name in a request. It returns "" for all shards, and on a server with a single shard.
func (a *Admin) resolveShard(only string) (string, error) {
	switch shards := a.allShards(); {
	case only != "" && !slices.Contains(shards, only):
		return "", refusal.New(refusal.NotFound, "there is no shard %.100q, only %s", only, strings.Join(shards, ", "))
	case len(shards) == 1:
		return "", nil
	}
	return only, nil
}

// editShards plans the change of a topic on one shard, or on each if only is empty. old is nil for a new topic. REQUIRES: Registry.Changing.
func (a *Admin) editShards(ctx context.Context, name string, old *entry.Topic, only string, edit TopicEdit) (*topicChange, error) {
	shards, configs := a.f.Registry.Shards(), map[string]entry.Topic{}
	if old != nil {
		configs = old.Configs(shards)
	}
	var edited *entry.Topic
	for _, on := range shards {
		if _, there := configs[on]; only != "" && on != only || only == "" && !there && a.f.Registry.Narrow() {
			continue
		}
		var before *entry.Topic
		if config, ok := configs[on]; ok {
			before = &config
		}
		t, err := a.applyEdit(name, before, old != nil, edit)
		if err == nil && t != nil && before == nil {
			err = a.f.Registry.CheckRemoved(name, on)
		}
		if err != nil {
			return nil, err
		}
		if t != nil {
			configs[on], edited = *t, t
		}
	}
	if edited == nil {
		return nil, nil
	}
	if old == nil && HomeShardOf(edited) == "" && deduplicates(edited) {
		setHome(edited, only)
	}
	row := entry.Combine(configs, shards)
	if HomeShardOf(edited) != "" {
		distributed := &entry.Topic{Shards: configs}
		if old == nil {
			distributed = nil
		}
		if err := a.checkHome(edited, distributed); err != nil {
			return nil, err
		}
		row = *edited
	}
	return a.changeOf(ctx, old, &row, edited)
}

// editOnShard is editShards for a request that names a shard. REQUIRES: Registry.Changing.
func (a *Admin) editOnShard(ctx context.Context, name string, old *entry.Topic, only string, edit TopicEdit) (change *topicChange, warning string, err error) {
	switch {
	case old == nil || HomeShardOf(old) == "":
		change, err = a.editShards(ctx, name, old, only, edit)
	case HomeShardOf(old) == only:
		change, err = a.editUniform(ctx, name, old, false, edit)
	}
	t := old
	if change != nil {
		t = change.row
	}
	// Tools send a request for the whole cluster to each broker, so this is no error.
	if err == nil && t != nil && cmp.Or(HomeShardOf(t), only) != only {
		warning = fmt.Sprintf("topic %s is not on %s: its attribute shard keeps it on %s", name, only, HomeShardOf(t))
	}
	return change, warning, err
}

// DeleteTopicOn removes a topic with its messages and offsets from one shard, or from all if only is empty.
func (a *Admin) DeleteTopicOn(ctx context.Context, name, only string) error {
	only, err := a.resolveShard(only)
	if err != nil {
		return err
	}
	if err := a.checkDeletable(name); err != nil {
		return err
	}
	if err := a.checkUnused(ctx, name, only); err != nil {
		return err
	}
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	ctx, done := a.auditTopic(ctx, name)
	defer done()
	defer a.auditPopModes(ctx, func(m entry.PopMode) bool { return m.Topic == name })()
	old, exists := a.f.Store.CatalogTopic(name)
	shards, light := a.f.Registry.Shards(), message.IsLight(name)
	configs := old.Configs(shards)
	_, there := configs[only]
	if exists && (only == "" || there && (only == shards[0] || len(configs) == 1)) { // this shard loses the topic
		if err := a.f.Lite.DeleteAll(ctx, name, a.caller.Actor()); err != nil {
			return err
		}
	}
	switch {
	case only == "" || !light && (!exists || there && len(configs) == 1):
		defer a.f.Pulling.Forget("", name)
		return a.f.Store.Do(ctx, slices.Concat(a.f.Registry.WithTombstones(a.deletions(name)), a.partitionsDeletion(name), a.barriersDeletion(name))...)
	case !there:
		return nil
	}
	if err := a.requireShardFormat(ctx, "topic "+name, only); err != nil {
		return err
	}
	var commands []entry.Command
	if only == shards[0] {
		defer a.f.Pulling.Forget("", name)
		commands = append(a.clearTopicCommands(name), a.barriersDeletion(name)...)
	} else {
		commands = append(commands, registry.Tombstone{Kind: registry.DeletedTopic, Name: name, Shard: only}.Put())
	}
	if !light {
		delete(configs, only)
		commands = append(commands, &entry.PutTopic{Topic: entry.Combine(configs, shards), Actor: a.caller.Actor()})
	}
	return a.f.Store.Do(ctx, commands...)
}

// checkUnused refuses to delete a topic on which a prepared XA branch works.
func (a *Admin) checkUnused(ctx context.Context, name, only string) error {
	switch sharing := &a.f.Registry.Sharing; {
	case sharing.Request != nil: // this shard repeats what the control shard has decided
		return nil
	case len(a.f.Registry.Shards()) > 1 && sharing.CheckUnused != nil:
		return sharing.CheckUnused(ctx, name, only)
	}
	return a.f.Branches.CheckUnused(name)
}

// requireShardFormat refuses a deletion on one shard as long as a node would carry it out on all.
func (a *Admin) requireShardFormat(ctx context.Context, what, only string) error {
	err := a.f.Store.RequireFormat(ctx, entry.FormatShardTopics)
	if errors.Is(err, shard.ErrOlderMember) {
		return refusal.New(refusal.Unavailable, "%s cannot be deleted on %s alone: %v. `metaq` and the HTTP API can delete on all shards now", what, only, err)
	}
	return err
}

// clearTopicCommands returns the commands that delete this shard's messages and offsets of a topic and of its pop retries. They restore
// what the other shards still need of the control shard, except for the row of the topic itself.
func (a *Admin) clearTopicCommands(name string) []entry.Command {
	commands := a.deletions(name)
	for _, c := range commands[1:] {
		if d, ok := c.(*entry.DeleteTopic); ok {
			retry, _ := a.f.Store.CatalogTopic(d.Name)
			commands = append(commands, &entry.PutTopic{Topic: retry})
		}
	}
	for _, mode := range a.PopModes() {
		if mode.Topic == name {
			commands = append(commands, &mode)
		}
	}
	return commands
}

// onlyOn reports whether no other shard has the topic.
func onlyOn(t *entry.Topic, home string) bool {
	return HomeShardOf(t) == home || slices.Equal(slices.Collect(maps.Keys(t.Shards)), []string{home})
}
