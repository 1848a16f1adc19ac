package broker

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/pop"
	"github.com/metaqio/metaq/message"
)

// MirrorActor is how the log names who copies.
const MirrorActor = "control shard"

// A mirror looks for changes each mirrorPeriod, and compares everything each mirrorAudit.
const mirrorPeriod, mirrorAudit = 100 * time.Millisecond, 5 * time.Second

// Mirror has a shard's leader copy topics, groups, pop modes and [records.Shared] from the control shard's replica on the same node. It writes the
// difference between the two, so whoever leads next completes what was begun. It deletes only what a tombstone names.
type Mirror struct {
	control, b *Broker
	fence      func(context.Context) (message.Position, error)

	busy   chan struct{} // taken by who copies; guards fenced
	fenced uint64        // the last term in which control was known to have all that earlier leaders may have copied
}

// NewMirror makes the mirror of a broker. fence calls [Broker.Fence] of the control shard's leader.
func NewMirror(control, b *Broker, fence func(context.Context) (message.Position, error)) *Mirror {
	return &Mirror{control: control, b: b, fence: fence, busy: make(chan struct{}, 1)}
}

// Fence gives a position behind all that is committed. It writes an entry that changes nothing, which a deposed leader cannot.
func (b *Broker) Fence(ctx context.Context) (message.Position, error) {
	err := b.Records.Write(ctx, records.Table[bool](registry.Tombstones).Delete("fence"))
	return b.Shard().Applied(), err
}

// Sync returns when the shard has what the control shard had at a position, or later.
func (m *Mirror) Sync(ctx context.Context, at message.Position) error {
	if err := m.reach(ctx, at); err != nil {
		return err
	}
	select {
	case m.busy <- struct{}{}:
		defer func() { <-m.busy }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	term := m.b.Shard().LeadingTerm()
	from, to := m.control.catalog(), m.b.catalog()
	if m.fenced != term && from.differs(to) {
		at, err := m.fence(ctx)
		if err == nil {
			err = m.reach(ctx, at)
		}
		if err != nil {
			return err
		}
		m.fenced, from = term, m.control.catalog()
	}
	return m.copy(m.b.store.InTerm(ctx, term), from, to)
}

// reach waits until this node has applied the control shard's log up to a position.
func (m *Mirror) reach(ctx context.Context, at message.Position) error {
	for wait := time.Millisecond; m.control.Shard().Applied() < at; wait = min(2*wait, watchPeriod) {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(wait):
		}
	}
	return nil
}

// copy deletes, notes that by taking over the tombstones, and only then creates: so nothing new is deleted when it is repeated.
func (m *Mirror) copy(ctx context.Context, from, to *catalog) (err error) {
	admin, deleted := m.b.Admin(&Caller{Protocol: MirrorActor}), false
	for key := range from.tables[registry.Tombstones] {
		switch kind, name := registry.ParseTombstone(key); {
		case to.tables[registry.Tombstones][key] != nil:
		case kind != registry.DeletedTopic:
			deleted, err = true, admin.DeleteGroup(ctx, name, kind == registry.DeletedOffsets)
		case to.topics[name] != nil || message.IsLight(name):
			if _, still := m.b.Topic(name); still { // retries go with their topic
				deleted, err = true, admin.DeleteTopic(ctx, name)
			}
		}
		if err != nil {
			return err
		}
	}
	for _, table := range mirroredTables() {
		if err := m.b.Records.Import(ctx, table, from.tables[table]); err != nil {
			return err
		}
	}
	if deleted {
		to = m.b.catalog()
	}
	return m.b.store.DoAll(ctx, from.missingIn(to)...)
}

// Run copies what changes, until ctx ends.
func (m *Mirror) Run(ctx context.Context) error {
	tick := time.NewTicker(mirrorPeriod)
	defer tick.Stop()
	var copied int64
	var audited, warned time.Time
	var tables []<-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		changes := m.control.store.Topics.Changes() + m.control.store.Groups.Changes()
		var now []<-chan struct{} // a table gets another one with each change
		for _, name := range mirroredTables() {
			now = append(now, m.control.store.Records.Changed(name))
		}
		if changes == copied && slices.Equal(now, tables) && time.Since(audited) < mirrorAudit {
			continue
		}
		if err := m.Sync(ctx, 0); err == nil {
			copied, tables, audited = changes, now, time.Now()
		} else if ctx.Err() == nil && time.Since(warned) > time.Minute {
			warned = time.Now()
			m.b.store.Log.Warn("changes of topics and groups are not copied from the control shard yet; that is tried again", "error", err)
		}
	}
}

// catalog is what all shards share, as one has it at a moment. The rows are those of the views, which never change.
type catalog struct {
	topics map[string]*entry.Topic
	groups map[string]*entry.Group
	modes  map[entry.PopMode]bool
	tables map[string]map[string]json.RawMessage
}

func mirroredTables() []string { return append([]string{registry.Tombstones}, records.Shared...) }

func (b *Broker) catalog() *catalog {
	st := b.store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	c := &catalog{
		topics: make(map[string]*entry.Topic, st.Topics.Len()), groups: make(map[string]*entry.Group, st.Groups.Len()),
		modes: map[entry.PopMode]bool{}, tables: map[string]map[string]json.RawMessage{},
	}
	for name := range st.Topics.Names() {
		c.topics[name] = &st.Topics.Get([]byte(name)).Topic
	}
	for _, name := range append(registry.OwnTopics(b.Config().Name), message.TopicAutoCreate, message.TopicSchedule) {
		delete(c.topics, name) // each leader makes them by its settings
	}
	for name := range st.Groups.Names() {
		c.groups[name] = &st.Groups.Get([]byte(name)).Group
	}
	b.pops.Modes(func(group, topic string, m pop.Mode) {
		c.modes[entry.PopMode{Group: group, Topic: topic, Pop: m.Pop, Share: m.Share, Actor: MirrorActor}] = true
	})
	for _, name := range mirroredTables() {
		t := st.Records.Table(name)
		c.tables[name] = make(map[string]json.RawMessage, t.Len())
		for _, r := range t.After("", t.Len()) {
			c.tables[name][r.Key] = json.RawMessage(r.Value)
		}
	}
	return c
}

// missingIn are the commands that give another shard these topics, groups and modes.
func (c *catalog) missingIn(other *catalog) (commands []entry.Command) {
	for name, t := range c.topics {
		if has := other.topics[name]; has == nil || !has.Equal(t) {
			commands = append(commands, &entry.PutTopic{Topic: *t, Actor: MirrorActor})
		}
	}
	for name, g := range c.groups {
		if has := other.groups[name]; has == nil || !has.Equal(g) {
			commands = append(commands, &entry.PutGroup{Group: *g, Actor: MirrorActor})
		}
	}
	for mode := range c.modes {
		if !other.modes[mode] {
			commands = append(commands, &mode)
		}
	}
	return commands
}

func (c *catalog) differs(other *catalog) bool {
	for name, rows := range c.tables {
		if !maps.EqualFunc(rows, other.tables[name], slices.Equal) {
			return true
		}
	}
	return len(c.missingIn(other)) > 0
}
