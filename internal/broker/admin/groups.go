package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// maxForbidden bounds the topics that a group is forbidden.
const maxForbidden = 10_000

// ForbidTopic forbids or allows a group to read a topic. The change also applies to pulls that are already waiting.
func (a *Admin) ForbidTopic(ctx context.Context, group, topic string, forbidden bool) error {
	if _, ok := a.f.Store.CatalogTopic(topic); !ok {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", topic)
	}
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	ctx, done := a.auditGroup(ctx, group)
	defer done()
	g, ok := a.f.Store.Group(group)
	if !ok {
		return refusal.Missing(refusal.GroupNotFound, "subscription group [%s] not exist", group)
	}
	at, is := slices.BinarySearch(g.Forbidden, topic)
	switch {
	case is == forbidden:
		return nil
	case is:
		g.Forbidden = slices.Delete(slices.Clone(g.Forbidden), at, at+1)
	case len(g.Forbidden) >= maxForbidden:
		return refusal.New(refusal.InvalidParameter, "group %s is forbidden %d topics already, which is the limit", group, maxForbidden)
	default:
		g.Forbidden = slices.Insert(slices.Clone(g.Forbidden), at, topic)
	}
	g.Attributes = entry.Established(g.Attributes)
	return a.f.Store.Do(ctx, &entry.PutGroup{Group: g, Actor: a.caller.Actor()})
}

// PutGroup creates or changes a group.
func (a *Admin) PutGroup(ctx context.Context, g entry.Group) error {
	return a.PutGroups(ctx, []entry.Group{g})
}

// planGroup checks the change of a group, and returns its commands. created counts the new groups that are planned already. REQUIRES: Registry.Changing.
func (a *Admin) planGroup(g entry.Group, created int) ([]entry.Command, error) {
	if err := message.ValidGroup(g.Name); err != nil {
		return nil, &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if g.RetryQueues > maxQueues || g.RetryQueues < 0 {
		return nil, refusal.New(refusal.InvalidParameter, "group %s: %d retry queues, 0 to %d are possible", g.Name, g.RetryQueues, maxQueues)
	}
	old, ok := a.f.Store.Group(g.Name)
	if !ok {
		if err := cmp.Or(a.admitNew(admission.Group, g.Name), a.f.Registry.CheckGroups(g.Name, created)); err != nil {
			return nil, err
		}
	}
	attributes, err := changeGroupAttributes(entry.Established(old.Attributes), g.Attributes) // a configured group expires only on request
	if err := cmp.Or(err, checkLimits(old.Attributes, attributes)); err != nil {
		return nil, err
	}
	g.Attributes, g.Forbidden = attributes, old.Forbidden // only ForbidTopic changes the forbidden topics
	if ok && old.Equal(&g) {
		return nil, nil
	}
	commands := []entry.Command{&entry.PutGroup{Group: g, Actor: a.caller.Actor()}}
	retry, ok := a.f.Store.CatalogTopic(message.RetryTopic(g.Name)) // grows with the group (C067)
	if grown := a.withWriteQueues(retry, g.RetryQueues); ok && !grown.Equal(&retry) {
		commands = append(commands, &entry.PutTopic{Topic: grown, Actor: a.caller.Actor()})
	}
	if fresh, has := a.f.Registry.NewRetryTopic(&g); has && !ok { // so that its first member finds the route
		commands = append(commands, &entry.PutTopic{Topic: fresh})
	}
	return commands, nil
}

// withWriteQueues returns a topic that has at least n write queues on each of its shards.
func (a *Admin) withWriteQueues(t entry.Topic, n int32) entry.Topic {
	if t.Shards == nil {
		if t.WriteQueues < n {
			t.ReadQueues, t.WriteQueues = max(t.ReadQueues, n), n
		}
		return t
	}
	configs := map[string]entry.Topic{}
	for shard, config := range t.Shards {
		configs[shard] = a.withWriteQueues(config, n)
	}
	return entry.Combine(configs, a.f.Registry.Shards())
}

// DeleteGroup removes a group, and its offsets if asked to.
func (a *Admin) DeleteGroup(ctx context.Context, name string, cleanOffsets bool) error {
	return a.DeleteGroupOn(ctx, name, "", cleanOffsets)
}

// DeleteGroupOn removes a group from all shards. If asked to, it deletes the offsets on one shard, or on all if only is empty.
func (a *Admin) DeleteGroupOn(ctx context.Context, name, only string, cleanOffsets bool) error {
	only, err := a.resolveShard(only)
	if err != nil {
		return err
	}
	if cleanOffsets && only == "" {
		if err := a.purgeRetries(ctx, name); err != nil {
			return err
		}
	}
	var tombstones []entry.Command
	if cleanOffsets && only != "" && only != a.f.Store.Config().Name {
		if err := a.requireShardFormat(ctx, "the progress of group "+name, only); err != nil {
			return err
		}
		cleanOffsets, tombstones = false, append(tombstones, registry.Tombstone{Kind: registry.DeletedOffsets, Name: name, Shard: only}.Put())
	}
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	ctx, done := a.auditGroup(ctx, name)
	defer done()
	defer a.auditPopModes(ctx, func(m entry.PopMode) bool { return m.Group == name })()
	defer a.f.Pulling.Forget(name, "")
	if g, ok := a.f.Store.Group(name); ok {
		a.rememberDeletedGroup(g)
	}
	commands := []entry.Command{&entry.DeleteGroup{Name: name, CleanOffsets: cleanOffsets, Actor: a.caller.Actor()}}
	deleted := func() {}
	if cleanOffsets {
		deleted = a.auditOffsets(ctx, name)
		defer a.f.Clients.ForgetSubgroups(name)
		a.f.Store.Shard.RLock()
		for _, m := range a.f.Store.MembersOf(name) {
			commands = append(commands, &entry.DeleteGroup{Name: m, CleanOffsets: true, Actor: a.caller.Actor()})
		}
		a.f.Store.Shard.RUnlock()
	}
	if only == "" {
		commands = a.f.Registry.WithTombstones(commands)
	} else {
		commands = append(commands, a.f.Registry.GroupTombstone(name, false)...)
	}
	if err := a.f.Store.Do(ctx, append(commands, tombstones...)...); err != nil {
		return err
	}
	deleted()
	return nil
}

// purgeRetries deletes the retries of a group that goes with its offsets, or a new group of that name would get all of them. Connected
// members create the group again, and keep theirs.
func (a *Admin) purgeRetries(ctx context.Context, group string) error {
	retries := slices.DeleteFunc(a.f.Store.TopicsOf(group), func(topic string) bool { return !strings.HasPrefix(topic, message.PopRetryTopicV2(group, "")) })
	retries = slices.DeleteFunc(append(retries, message.RetryTopic(group)), func(topic string) bool {
		return !slices.ContainsFunc(a.Bounds(topic), func(b QueueStats) bool { return b.Min < b.Max })
	})
	if len(retries) == 0 || a.f.Clients.Size(group) > 0 {
		return nil
	}
	_, err := a.f.Retention.Purge(ctx, retries, a.caller.Actor())
	return err
}

// rememberDeletedGroup saves the settings of a group that is about to be deleted, because its connected members will create the group
// again. It logs a warning about such members. REQUIRES: Registry.Changing.
func (a *Admin) rememberDeletedGroup(g entry.Group) {
	table := a.f.Clients
	ids := table.MemberIDs(g.Name)
	modes := slices.DeleteFunc(a.PopModes(), func(m entry.PopMode) bool { return m.Group != g.Name })
	a.f.Registry.Remember(registry.Deleted{
		Group: g, Modes: slices.Clone(modes),
		InUse: func() bool {
			return slices.ContainsFunc(ids, func(id string) bool { return table.Newest(g.Name, id) != nil })
		},
	})
	if len(ids) == 0 {
		return
	}
	next := "their requests are refused, because auto-create-groups is off"
	if a.f.Store.Config().MayCreateGroup(g.Name) {
		next = "they create it again, with the settings that it had; stop them and delete it once more"
	}
	a.f.Store.Log.Warn("a group is deleted while it has members", "group", g.Name, "members", len(ids), "next", next)
}

// SetPopMode sets whether a group pulls or pops a topic. The mode applies to members that let the server assign their queues.
func (a *Admin) SetPopMode(ctx context.Context, m *entry.PopMode) error {
	m.Actor = a.caller.Actor()
	change := audit.Change{Action: "set pop mode", Kind: "group", Name: m.Group, After: popModeState(m)}
	for _, old := range a.PopModes() {
		if old.Group == m.Group && old.Topic == m.Topic {
			change.Before = popModeState(&old)
		}
	}
	return a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error { return a.f.Popping.SetPopMode(ctx, m) })
}

// PopModes lists what was set with SetPopMode, in no order.
func (a *Admin) PopModes() []entry.PopMode { return a.f.Popping.PopModes() }

// PopsWaiting returns the number of a group's pop requests that wait for messages of a queue, or of any queue of the topic if queue is -1.
func (a *Admin) PopsWaiting(group, topic string, queue int32) int32 {
	return a.f.Popping.PopsWaiting(group, topic, queue)
}

// TopicsOf lists the topics in which a group has offsets.
func (a *Admin) TopicsOf(group string) []string { return a.f.Store.TopicsOf(group) }
