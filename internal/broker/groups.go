package broker

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/group"
	"github.com/metaqio/metaq/message"
)

// Group finds a group's configuration.
func (b *Broker) Group(name string) (entry.Group, bool) {
	b.shard.RLock()
	defer b.shard.RUnlock()
	g := b.groupOf([]byte(name))
	if g == nil {
		return entry.Group{}, false
	}
	return g.Group, true
}

// Groups lists all groups by name, with the table's version (changes, ms of the last one).
func (b *Broker) Groups() (list []entry.Group, counter, changed int64) {
	rows, v := rowsOf(b, b.groups.Table)
	slices.SortFunc(rows, func(x, y *group.Group) int { return strings.Compare(x.Name, y.Name) })
	list = make([]entry.Group, len(rows))
	for i, g := range rows {
		list[i] = g.Group
	}
	return list, v.Counter, v.Time
}

func (p *Pass) mayCreateGroup(name string) bool { return mayCreateGroup(p.conf, name) }

func mayCreateGroup(c *Config, name string) bool {
	return (c.AutoCreateGroups || message.IsSystemGroup(name)) && message.ValidGroup(name) == nil
}

// groupsAtOnce is how many groups are made in one entry: many, for each entry takes a sync, but no more than others can wait for.
const groupsAtOnce = 500

// EnsureGroups makes groups, as far as they are missing and may be made, and their
// retry topics. The error says why one of them may not be made, or why nothing could be written.
func (b *Broker) EnsureGroups(ctx context.Context, names []string) error {
	var refused error
	for some := range slices.Chunk(names, groupsAtOnce) {
		if b.haveGroups(some) { // as a rule
			continue
		}
		why, err := b.makeGroups(ctx, some)
		if err != nil {
			return err
		}
		refused = graver(refused, why)
	}
	return refused
}

// graver is the one of two refusals that a client is told: that a limit is reached rather than that a group may not be.
func graver(a, b error) error {
	if a == nil || b != nil && AsError(b).Reason == Internal && AsError(a).Reason != Internal {
		return b
	}
	return a
}

// makeGroups is EnsureGroups for as many as fit into one entry.
func (b *Broker) makeGroups(ctx context.Context, names []string) (refused, err error) {
	b.changing.Lock()
	defer b.changing.Unlock()
	var commands []entry.Command
	made := 0
	for _, name := range names {
		g, ok := b.Group(name)
		if !ok {
			if why := b.mayMakeGroup(name, made); why != nil {
				refused = graver(refused, why)
				continue
			}
			made++
			g = entry.DefaultGroup(name)
			commands = append(commands, &entry.PutGroup{Group: g})
		}
		retry := message.RetryTopic(name)
		if _, ok := b.Topic(retry); !ok && g.RetryQueues > 0 {
			commands = append(commands, &entry.PutTopic{Topic: entry.Topic{Name: retry, ReadQueues: g.RetryQueues, WriteQueues: g.RetryQueues, Perm: permReadWrite}})
		}
	}
	if len(commands) == 0 {
		return refused, nil
	}
	return refused, b.do(ctx, commands...)
}

// haveGroups says whether groups are there, with their retry topics.
func (b *Broker) haveGroups(names []string) bool {
	b.shard.RLock()
	defer b.shard.RUnlock()
	for _, name := range names {
		g := b.groupOf([]byte(name))
		if g == nil || g.RetryQueues > 0 && b.topics.Get([]byte(message.RetryTopic(name))) == nil {
			return false
		}
	}
	return true
}

// PutGroup creates or changes a group by order of actor.
func (b *Broker) PutGroup(ctx context.Context, g entry.Group, actor string) error {
	if err := message.ValidGroup(g.Name); err != nil {
		return &Error{InvalidParameter, err.Error()}
	}
	if g.RetryQueues > maxQueues || g.RetryQueues < 0 {
		return refuse(InvalidParameter, "group %s: %d retry queues, 0 to %d are possible", g.Name, g.RetryQueues, maxQueues)
	}
	b.changing.Lock()
	defer b.changing.Unlock()
	old, ok := b.Group(g.Name)
	if !ok {
		if err := b.checkGroups(g.Name, 0); err != nil {
			return err
		}
	}
	attributes, err := changeGroupAttributes(old.Attributes, g.Attributes)
	if err != nil {
		return err
	}
	g.Attributes, g.Forbidden = attributes, old.Forbidden // what is forbidden has an order of its own: ForbidTopic
	if ok && old.Equal(&g) {
		return nil
	}
	commands := []entry.Command{&entry.PutGroup{Group: g, Actor: actor}}
	retry, ok := b.Topic(message.RetryTopic(g.Name)) // grows with the group (C067)
	if grow := ok && retry.WriteQueues < g.RetryQueues; grow {
		retry.ReadQueues, retry.WriteQueues = max(retry.ReadQueues, g.RetryQueues), g.RetryQueues
		commands = append(commands, &entry.PutTopic{Topic: retry, Actor: actor})
	}
	return b.do(ctx, commands...)
}

// DeleteGroup removes a group by order of actor, and its offsets if asked to.
func (b *Broker) DeleteGroup(ctx context.Context, name string, cleanOffsets bool, actor string) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	defer b.readings.forget(name, "")
	commands := []entry.Command{&entry.DeleteGroup{Name: name, CleanOffsets: cleanOffsets, Actor: actor}}
	if cleanOffsets {
		defer b.clients.forgetSubgroups(name)
		b.shard.RLock()
		for _, m := range b.membersOf(name) {
			commands = append(commands, &entry.DeleteGroup{Name: m, CleanOffsets: true, Actor: actor})
		}
		b.shard.RUnlock()
	}
	return b.do(ctx, commands...)
}
