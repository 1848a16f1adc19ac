package broker

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// CatalogTopic is like Topic, but on the control shard it also finds a topic that only other shards have.
func (b *Broker) CatalogTopic(name string) (entry.Topic, bool) { return b.store.CatalogTopic(name) }

// chosenPartitions returns the number of partitions that a client has chosen for a topic, or 0. Only the control shard knows it.
func (b *Broker) chosenPartitions(t *entry.Topic) int32 {
	if table := partitions.Of(b.Records, t); table.Exact {
		return table.Len()
	}
	return 0
}

// CatalogChanged returns a channel that is closed at the next change of a topic, group, pop mode, record or override.
func (b *Broker) CatalogChanged() <-chan struct{} { return b.store.Journal.Changed() }

// ChangedTopics names the topics that were put or deleted since the call that has returned since as next. If the list is not complete, any
// topic may have changed.
func (b *Broker) ChangedTopics(since int64) (names []string, next int64, complete bool) {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	changes, complete := b.store.Journal.Since(since)
	for _, c := range changes {
		if c.Kind == entry.KindPutTopic {
			names = append(names, c.Name)
		}
	}
	return names, b.store.Journal.End(), complete
}

// ChangedRecords is ChangedTopics for the keys of records, by table.
func (b *Broker) ChangedRecords(since int64) (keys map[string][]string, next int64, complete bool) {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	changes, complete := b.store.Journal.Since(since)
	keys = map[string][]string{}
	for _, c := range changes {
		if c.Kind == entry.KindPutRecord {
			keys[c.Scope] = append(keys[c.Scope], c.Name)
		}
	}
	return keys, b.store.Journal.End(), complete
}

// LayoutOf says how the keys of a topic of the catalog map to its queues.
func (b *Broker) LayoutOf(t *entry.Topic) orderkey.Layout { return b.Admin(ServerCaller()).LayoutOf(t) }

// keysOf implements [branches.Sources.Keys] at the control shard.
func (b *Broker) keysOf(topic string) (k branches.Keys) {
	if t, ok := b.CatalogTopic(topic); ok {
		a := b.Admin(ServerCaller())
		k = branches.Keys{Layout: a.LayoutOf(&t), Writable: a.RouteOf(&t).Queues(), Ordered: admin.IsOrdered(&t)}
	}
	return k
}

// HasFormat reports whether the data folder has been raised to a format.
func (b *Broker) HasFormat(format int) bool { return b.store.HasFormat(format) }

// CheckFormat fails while a node of the cluster cannot read a data format.
func (b *Broker) CheckFormat(format int) error { return b.store.CheckFormat(format) }

// RequireFormat raises the data format of the cluster. It fails with shard.ErrOlderMember while a node cannot read that format.
func (b *Broker) RequireFormat(ctx context.Context, format int) error {
	return b.store.RequireFormat(ctx, format)
}

// catalog is a snapshot of some rows that the shards share.
type catalog struct {
	topics     map[string]entry.Topic
	groups     map[string]*entry.Group
	modes      map[entry.PopMode]bool
	tables     map[string]map[string]string
	journalEnd int64
}

// syncedTables are the tables of records that every shard copies, in the order in which it copies them.
var syncedTables = append([]string{registry.Tombstones}, records.Shared...)

// allRows names every row that the shards share. REQUIRES: the state lock, shared.
func (b *Broker) allRows() (rows []store.Change) {
	st := b.store
	for name := range st.Topics.Names() {
		rows = append(rows, store.Change{Kind: entry.KindPutTopic, Name: name})
	}
	for name := range st.Groups.Names() {
		rows = append(rows, store.Change{Kind: entry.KindPutGroup, Name: name})
	}
	b.pops.Modes(func(group, topic string, _ pop.Mode) {
		rows = append(rows, store.Change{Kind: entry.KindPopMode, Scope: group, Name: topic})
	})
	for _, name := range syncedTables {
		t := st.Records.Table(name)
		for _, r := range t.After("", t.Len()) {
			rows = append(rows, store.Change{Kind: entry.KindPutRecord, Scope: name, Name: r.Key})
		}
	}
	return rows
}

// catalog looks up rows, with the topics as a shard is to store them. REQUIRES: the state lock, shared.
func (b *Broker) catalog(rows []store.Change, shard string) *catalog {
	st := b.store
	c := &catalog{
		topics: map[string]entry.Topic{}, groups: map[string]*entry.Group{}, modes: map[entry.PopMode]bool{}, tables: map[string]map[string]string{},
		journalEnd: st.Journal.End(),
	}
	for _, name := range syncedTables {
		c.tables[name] = map[string]string{}
	}
	for _, row := range rows {
		switch name := []byte(row.Name); row.Kind {
		case entry.KindPutTopic:
			if t := st.Topics.Get(name); t != nil {
				c.topics[row.Name] = t.RowOn(shard)
			}
		case entry.KindPutGroup:
			if g := st.Groups.Get(name); g != nil {
				c.groups[row.Name] = &g.Group
			}
		case entry.KindPopMode:
			if m, ok := b.pops.Mode(row.Scope, row.Name); ok {
				c.modes[entry.PopMode{Group: row.Scope, Topic: row.Name, Pop: m.Pop, Share: m.Share, Actor: CatalogSyncActor}] = true
			}
		case entry.KindPutRecord:
			if r := st.Records.Table(row.Scope).Get(name); r != nil && c.tables[row.Scope] != nil {
				c.tables[row.Scope][row.Name] = r.Value
			}
		default:
		}
	}
	for _, name := range append(registry.OwnTopics(b.Config().Name), message.TopicAutoCreate, message.TopicSchedule) {
		delete(c.topics, name) // each leader makes them by its settings
	}
	return c
}

// missingIn returns the commands that add the topics, groups and pop modes of c to another shard.
func (c *catalog) missingIn(other *catalog) (commands []entry.Command) {
	for name, t := range c.topics {
		if has, ok := other.topics[name]; !t.Absent() && (!ok || has.ID != t.ID || !has.Equal(&t)) {
			commands = append(commands, &entry.PutTopic{Topic: t, Actor: CatalogSyncActor})
		}
	}
	for name, g := range c.groups {
		if has := other.groups[name]; has == nil || has.ID != g.ID || !has.Equal(g) {
			commands = append(commands, &entry.PutGroup{Group: *g, Actor: CatalogSyncActor})
		}
	}
	for mode := range c.modes {
		if !other.modes[mode] {
			commands = append(commands, &mode)
		}
	}
	return commands
}

// recordChanges returns the changes that make the records of another shard equal to these.
func (c *catalog) recordChanges(other *catalog) (changes []records.Change) {
	for _, name := range syncedTables {
		table, want, has := records.Table[json.RawMessage](name), c.tables[name], other.tables[name]
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if has[key] != want[key] {
				changes = append(changes, table.Put(key, json.RawMessage(want[key])))
			}
		}
		for _, key := range slices.Sorted(maps.Keys(has)) {
			if want[key] == "" {
				changes = append(changes, table.Delete(key))
			}
		}
	}
	return changes
}

func (c *catalog) differs(other *catalog) bool {
	return len(c.recordChanges(other)) > 0 || len(c.missingIn(other)) > 0
}
