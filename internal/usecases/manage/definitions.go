package manage

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/message"
)

// Definitions returns the sorted definitions of all topics and groups, except system, retry and dead letter topics and system groups.
func (m *Service) Definitions(c *broker.Caller) (set definitions.Set, err error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return set, err
	}
	topics, _, _ := m.catalog.Registry.Topics()
	a, system := m.catalog.Admin(c), m.SystemTopics()
	for i := range topics {
		if name := topics[i].Name; !system(name) && !definitions.IsSystemTopic(name) && !message.IsRetryTopic(name) && !message.IsDLQTopic(name) {
			set.Topics = append(set.Topics, definitions.TopicOf(a.AfterResize(&topics[i])))
		}
	}
	groups, _, _ := m.catalog.Registry.Groups()
	pop := popped(a)
	for i := range groups {
		if g := &groups[i]; !definitions.IsSystemGroup(g.Name) {
			set.Groups = append(set.Groups, m.describeGroup(*g, pop[g.Name]))
		}
	}
	slices.SortFunc(set.Topics, func(a, b definitions.Topic) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(set.Groups, func(a, b definitions.Group) int { return strings.Compare(a.Name, b.Name) })
	return set, nil
}

// describeGroup leaves out the topics that were deleted, which a definition may not name.
func (m *Service) describeGroup(g entry.Group, pop map[string]int32) definitions.Group {
	deleted := func(topic string) bool {
		_, ok := m.catalog.CatalogTopic(topic)
		return !ok
	}
	g.Forbidden, pop = slices.DeleteFunc(slices.Clone(g.Forbidden), deleted), maps.Clone(pop)
	maps.DeleteFunc(pop, func(topic string, _ int32) bool { return deleted(topic) })
	return definitions.GroupOf(&g, pop)
}

// popped has definitions.Group.Pop for each group.
func popped(a *admin.Admin) map[string]map[string]int32 {
	all := map[string]map[string]int32{}
	for _, mode := range a.PopModes() {
		if mode.Pop {
			if all[mode.Group] == nil {
				all[mode.Group] = map[string]int32{}
			}
			all[mode.Group][mode.Topic] = max(mode.Share, 0)
		}
	}
	return all
}

// Define applies definitions to topics and groups, and returns the changes. If one definition is refused, nothing changes. It runs on the
// control shard's leader.
func (m *Service) Define(ctx context.Context, c *broker.Caller, r definitions.Request) ([]definitions.Change, error) {
	if err := m.Admit(c, admission.Configure, admission.Cluster.Any()); err != nil {
		return nil, err
	}
	r.Set = r.Stored()
	d := definer{
		Service: m, admin: m.catalog.Admin(Definer(c)).Counted(r.Discard), request: &r,
		topics: map[string][]admin.NamedEdit{}, named: map[string]bool{}, discarded: map[string][]string{},
	}
	d.planTopics(ctx)
	d.planGroups()
	if r.DryRun || len(d.changes) == 0 {
		return d.changes, nil
	}
	if err := RefusalOf(d.changes); err != nil {
		return nil, err
	}
	err := d.store(ctx)
	m.Settle(ctx)
	if err == nil {
		for topic, lines := range d.discarded {
			m.auditDiscard(ctx, c, topic, lines)
		}
	}
	return d.changes, WithDefaultReason(err, refusal.InvalidParameter)
}

// Definer returns the caller as whom definitions create topics and groups. Without an address it needs no application. A controlled
// environment still refuses the use of what is not approved.
func Definer(c *broker.Caller) *broker.Caller {
	return &broker.Caller{Identity: broker.Identity{Protocol: c.Protocol, User: cmp.Or(c.User, c.Addr.String()), Role: c.Role}}
}

// RefusalOf returns the first refusal among some changes, or nil.
func RefusalOf(changes []definitions.Change) error {
	for _, c := range changes {
		if c.Action == definitions.Refuse {
			return invalid("nothing was changed, because %s %.255s is refused: %s", c.Kind, c.Name, c.Details[0])
		}
	}
	return nil
}

// definer plans and stores the changes of one request.
type definer struct {
	*Service
	admin   *admin.Admin
	request *definitions.Request
	named   map[string]bool // kind/name of the definitions so far
	pop     map[string]map[string]int32

	changes   []definitions.Change
	topics    map[string][]admin.NamedEdit // by shard; "" stands for all
	discarded map[string][]string          // what is pending, by topic
	groups    []definitions.Group
}

// recordChange adds a change to the result, and reports whether it is to be stored. before is nil for a new topic or group.
func (d *definer) recordChange(c definitions.Change, before, after any, err error) bool {
	switch {
	case err != nil:
		c.Action, c.Details = definitions.Refuse, []string{names.ShownInText(err.Error())}
	case before == nil:
		c.Action = definitions.Create
	default:
		if c.Action, c.Details = definitions.Update, definitions.Differences(before, after); len(c.Details) == 0 {
			return false
		}
	}
	d.changes = append(d.changes, c)
	return err == nil
}

func (d *definer) checkOnce(kind, name string) error {
	if d.named[kind+"/"+name] {
		return invalid("it is defined twice")
	}
	d.named[kind+"/"+name] = true
	return nil
}

func (d *definer) planTopics(ctx context.Context) {
	created := 0
	for _, t := range d.request.Topics {
		byShard, err := t.Shards, d.checkOnce("topic", t.Name)
		if len(byShard) == 0 {
			byShard = map[string]definitions.TopicSettings{"": t.TopicSettings}
		} else if !reflect.ValueOf(t.TopicSettings).IsZero() {
			err = invalid("it has shards, so each of them needs its own settings, and the topic has none")
		}
		if err != nil {
			d.recordChange(definitions.Change{Kind: "topic", Name: t.Name}, nil, nil, err)
			continue
		}
		row, exists := d.catalog.CatalogTopic(t.Name)
		row = *d.admin.AfterResize(&row)
		for _, shard := range slices.Sorted(maps.Keys(byShard)) {
			var before any
			config, there := row.On(shard)
			if exists && shard == "" {
				before = definitions.TopicOf(&row)
			} else if exists && there {
				before = definitions.Topic{Name: t.Name, TopicSettings: definitions.SettingsOf(&config)}
			}
			if before == nil || !d.request.KeepExisting {
				d.planTopic(ctx, d.editOf(t.Name, byShard[shard], exists && shard == ""), shard, before, created)
			}
		}
		if !exists {
			created++
		}
	}
}

// editOf returns the edit for the entry of a topic. With onAll, the topic exists and the entry names no shard.
func (d *definer) editOf(name string, settings definitions.TopicSettings, onAll bool) admin.NamedEdit {
	row, _ := d.catalog.CatalogTopic(name)
	return admin.NamedEdit{Name: name, Edit: func(old *entry.Topic) (*entry.Topic, error) {
		base := definitions.NewTopic(d.catalog.Config().DefaultQueues)
		switch {
		case d.request.Whole:
		case old != nil:
			base = *old
		case onAll && !settings.NamesQueues(): // the topic gets no further shard
			return nil, nil
		case onAll:
			base = row.Any()
		}
		return admin.Replacing(old, settings.Apply(base)), nil
	}}
}

func (d *definer) planTopic(ctx context.Context, t admin.NamedEdit, shard string, before any, created int) {
	var after any
	var lost []string
	stored, err := d.admin.CheckTopic(t, shard, created)
	if err == nil {
		after = definitions.TopicOf(stored)
		if old, configs := d.admin.Preview(t.Name, shard, t.Edit); old != nil {
			lost, err = d.checkLoss(ctx, old, d.cutsBetween(old, configs), d.request.Discard)
			err = withNextInText(err)
			if added, _ := t.Edit(nil); added == nil && old.Shards != nil { // each shard keeps its own queues
				after = definitions.TopicOf(&entry.Topic{Name: t.Name, Shards: configs})
			}
		}
	}
	if d.recordChange(definitions.Change{Kind: "topic", Name: t.Name, Shard: shard}, before, after, err) {
		d.topics[shard] = append(d.topics[shard], t)
		last := &d.changes[len(d.changes)-1]
		for _, line := range lost {
			last.Details, d.discarded[t.Name] = append(last.Details, "discards "+line), append(d.discarded[t.Name], line)
		}
	}
}

func (d *definer) planGroups() {
	d.pop = popped(d.admin)
	created := 0
	for _, g := range d.request.Groups {
		var before any
		old, exists := d.catalog.Group(g.Name)
		if exists {
			before = d.describeGroup(old, d.pop[g.Name])
		}
		if exists && d.request.KeepExisting {
			continue
		}
		next := g.Entry()
		err := cmp.Or(d.checkOnce("group", g.Name), g.CheckRetryPolicy(), d.admin.CheckGroup(next, created))
		for _, topic := range slices.AppendSeq(slices.Clone(g.Forbidden), maps.Keys(g.Pop)) {
			if _, ok := d.catalog.CatalogTopic(topic); !ok && !d.named["topic/"+topic] {
				err = cmp.Or(err, NoTopic(topic))
			}
			if g.Pop[topic] < 0 {
				err = cmp.Or(err, invalid("pop of %.255s is %d: write 0 to share a queue with all members", topic, g.Pop[topic]))
			}
		}
		if d.recordChange(definitions.Change{Kind: "group", Name: g.Name}, before, definitions.GroupOf(&next, g.Pop), err) {
			d.groups = append(d.groups, g)
		}
		if !exists {
			created++
		}
	}
}

// definedAtOnce is how many definitions are stored together, so that other changes need not wait for all.
const definedAtOnce = 200

func (d *definer) store(ctx context.Context) error {
	for _, shard := range slices.Sorted(maps.Keys(d.topics)) {
		for topics := range slices.Chunk(d.topics[shard], definedAtOnce) {
			if err := d.admin.DefineTopics(ctx, topics, shard); err != nil {
				return err
			}
		}
	}
	for groups := range slices.Chunk(d.groups, definedAtOnce) {
		entries := make([]entry.Group, len(groups))
		for i := range groups {
			old, _ := d.catalog.Group(groups[i].Name)
			changes := map[string]string{}
			for name := range old.Attributes {
				changes[name] = ""
			}
			maps.Copy(changes, groups[i].Attributes)
			entries[i] = groups[i].Entry()
			entries[i].Attributes = attributeEdits(old.Attributes, changes)
		}
		if err := d.admin.PutGroups(ctx, entries); err != nil {
			return err
		}
		for i := range groups {
			if err := d.storeTopicsOf(ctx, &groups[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// storeTopicsOf sets which topics a group may not read, and which it pops.
func (d *definer) storeTopicsOf(ctx context.Context, g *definitions.Group) error {
	stored, _ := d.catalog.Group(g.Name)
	for _, topic := range slices.Concat(stored.Forbidden, g.Forbidden) {
		if err := d.admin.ForbidTopic(ctx, g.Name, topic, slices.Contains(g.Forbidden, topic)); err != nil &&
			!refusal.Is(err, refusal.TopicNotFound) {
			return err
		}
	}
	for _, topic := range slices.AppendSeq(slices.Collect(maps.Keys(d.pop[g.Name])), maps.Keys(g.Pop)) {
		was, popped := d.pop[g.Name][topic]
		if share, pops := g.Pop[topic]; pops != popped || share != was {
			if err := d.admin.SetPopMode(ctx, &entry.PopMode{Group: g.Name, Topic: topic, Pop: pops, Share: share}); err != nil {
				return err
			}
		}
	}
	return nil
}
