package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// DefineTopics is like PutTopicsOn, but also accepts drained topics and pop retry topics.
func (a *Admin) DefineTopics(ctx context.Context, topics []NamedEdit, only string) error {
	warning, err := a.putTopics(ctx, topics, only, true)
	if err == nil && warning != "" {
		err = refusal.New(refusal.Conflict, "%s", warning)
	}
	return err
}

// CheckTopic validates a topic as DefineTopics would, without changing anything, and returns the configuration that would be stored.
// created is the number of new topics that precede this topic in the list.
func (a *Admin) CheckTopic(t NamedEdit, only string, created int) (*entry.Topic, error) {
	only, err := a.resolveShard(only)
	if err = cmp.Or(err, a.checkDefinedName(t.Name)); err != nil {
		return nil, err
	}
	if old, after := a.Preview(t.Name, only, t.Edit); old != nil {
		if err := a.checkOneWindow(old, after); err != nil {
			return nil, err
		}
	}
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	row := a.topicRow(t.Name)
	if row == nil {
		if err := a.f.Registry.CheckTopics(t.Name, created); err != nil {
			return nil, err
		}
	}
	var old *entry.Topic
	switch {
	case row == nil:
	case only == "":
		old = new(row.Any())
	case cmp.Or(HomeShardOf(row), only) != only:
		return nil, refusal.New(refusal.Conflict, "topic %s cannot be on %s: its attribute shard keeps it on %s", t.Name, only, HomeShardOf(row))
	default:
		if config, ok := row.On(only); ok {
			old = &config
		}
	}
	stored, err := a.applyEdit(t.Name, old, row != nil || t.createsDrained(), t.Edit)
	if err == nil && HomeShardOf(stored) != "" {
		err = a.checkHome(stored, row)
	}
	return stored, err
}

// CheckNewTopic is CheckTopic for a topic that does not exist.
func (a *Admin) CheckNewTopic(t entry.Topic, created int) error {
	_, err := a.CheckTopic(NamedEdit{t.Name, func(old *entry.Topic) (*entry.Topic, error) { return Replacing(old, t), nil }}, "", created)
	return err
}

// CheckGroup validates a group as PutGroups would, without changing anything. created is the number of new groups that precede this group.
func (a *Admin) CheckGroup(g entry.Group, created int) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	_, err := a.planGroup(g, created)
	return err
}

func (a *Admin) checkDefinedName(name string) error {
	if message.IsRetryTopic(name) {
		name = strings.Replace(name, "+", "_", 1) // see message.PopRetryTopicV2
	}
	return a.checkTopicName(name)
}

// Replacing returns t as the result of a [TopicEdit] that replaces all of a configuration, which is nil for a new topic. The attribute
// "shard" is kept, because the server may have set it.
func Replacing(config *entry.Topic, t entry.Topic) *entry.Topic {
	edited := t
	edited.Attributes = withSigns(t.Attributes, config)
	for name, value := range cmp.Or(config, &entry.Topic{}).Attributes {
		_, kept := t.Attributes[name]
		if a := topicAttributes[name]; !kept && name != entry.AttributeShard && (!a.fixed || value != a.values[0]) {
			edited.Attributes["-"+name] = ""
		}
	}
	return &edited
}

func (e NamedEdit) createsDrained() bool {
	t, _ := e.Edit(nil)
	return t != nil && (t.ReadQueues == 0) != (t.WriteQueues == 0)
}

// undrained returns the edit with at least one queue of each kind. REQUIRES: createsDrained.
func (e NamedEdit) undrained() NamedEdit {
	return NamedEdit{e.Name, func(*entry.Topic) (*entry.Topic, error) {
		t, _ := e.Edit(nil)
		t.ReadQueues, t.WriteQueues = max(t.ReadQueues, 1), max(t.WriteQueues, 1)
		return t, nil
	}}
}

// ConfineTopics restricts the topics that are on all shards to the given shards, so that the topics do not spread to a new shard.
func (a *Admin) ConfineTopics(ctx context.Context, shards []string) error {
	return a.rewriteTopics(ctx, func(t *entry.Topic) entry.Command { return a.confineCommand(t, shards) })
}

// confineCommand is the command that lists the shards of a topic, or nil if the topic would not spread.
func (a *Admin) confineCommand(t *entry.Topic, shards []string) entry.Command {
	if t.Shards != nil || HomeShardOf(t) != "" || t.Name[0] == '%' {
		return nil
	}
	return &entry.PutTopic{Topic: (&entry.Topic{Name: t.Name, Shards: t.Configs(shards)}).RowOn(shards[0]), Actor: a.caller.Actor()}
}

// ForgetShards removes the configurations of shards other than these from all topics, and deletes a topic that has no other.
func (a *Admin) ForgetShards(ctx context.Context, shards []string) error {
	return a.rewriteTopics(ctx, func(t *entry.Topic) entry.Command {
		configs := t.Configs(shards)
		if len(configs) == 0 {
			return &entry.DeleteTopic{Name: t.Name, Actor: a.caller.Actor()}
		}
		if row := entry.Combine(configs, shards); t.Shards != nil && !slices.Equal(slices.Sorted(maps.Keys(row.Shards)), slices.Sorted(maps.Keys(t.Shards))) {
			return &entry.PutTopic{Topic: row, Actor: a.caller.Actor()}
		}
		return nil
	})
}

// rewriteTopics calls rewrite for each topic except the system topics, and stores the commands that rewrite returns.
func (a *Admin) rewriteTopics(ctx context.Context, rewrite func(*entry.Topic) entry.Command) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	topics, _, _ := a.f.Registry.Topics()
	system := a.SystemTopics()
	var commands []entry.Command
	for i := range topics {
		if c := rewrite(&topics[i]); c != nil && !slices.Contains(system, topics[i].Name) {
			commands = append(commands, c)
		}
	}
	return a.f.Store.DoAll(ctx, commands...)
}
