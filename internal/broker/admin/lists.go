package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
)

// PutTopicsOn is PutTopicOn for a list. If it refuses one topic, it changes none. An attribute without a sign, as RocketMQ exports it, is set.
func (a *Admin) PutTopicsOn(ctx context.Context, topics []entry.Topic, only string) (warning string, err error) {
	edits := make([]NamedEdit, len(topics))
	for i, t := range topics {
		edits[i] = NamedEdit{t.Name, func(config *entry.Topic) (*entry.Topic, error) {
			edited := t
			edited.Attributes = withSigns(t.Attributes, config)
			return &edited, nil
		}}
	}
	return a.putTopics(ctx, edits, only, false)
}

// NamedEdit is the edit of one topic of a list.
type NamedEdit struct {
	Name string
	Edit TopicEdit
}

// putTopics implements PutTopicsOn and, if defines is set, DefineTopics.
func (a *Admin) putTopics(ctx context.Context, topics []NamedEdit, only string, defines bool) (warning string, err error) {
	defer a.f.Meters.Stats.Timings.Since(metrics.TopicChange, time.Now())
	if only, err = a.resolveShard(only); err != nil {
		return "", err
	}
	for i, t := range topics {
		if err := a.guard(ctx, t.Name, only, t.Edit); err != nil {
			return "", withListIndex(err, i, len(topics), t.Name)
		}
	}
	plan := topicPlan{rows: map[string]*entry.Topic{}, needs: a.orderNeedsOf(ctx, only, topics...), defines: defines}
	defer func() { a.awaitFirstSteps(ctx, plan.changes...) }() // a step needs the lock
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	for i := range topics {
		if err := a.addToPlan(ctx, &plan, topics[i], only); err != nil {
			return "", withListIndex(err, i, len(topics), topics[i].Name)
		}
	}
	if len(plan.changes) == 0 {
		return plan.warning, nil
	}
	audited := ctx
	for name := range plan.rows {
		var done func()
		audited, done = a.auditTopic(ctx, name)
		defer done()
	}
	return plan.warning, a.storeTopics(audited, plan.changes...)
}

// topicPlan accumulates the validated changes for a list of topics.
type topicPlan struct {
	changes []*topicChange
	rows    map[string]*entry.Topic // by name, as they will be
	needs   map[string]OrderNeed
	created int // new topics
	windows int // messages by which the deduplication windows grow
	warning string
	defines bool // see DefineTopics
}

// addToPlan validates a topic and adds it to the plan. The topics already in the plan count towards the limits.
// REQUIRES: Registry.Changing.
func (a *Admin) addToPlan(ctx context.Context, plan *topicPlan, t NamedEdit, only string) error {
	check := a.checkTopicName
	if plan.defines {
		check = a.checkDefinedName
	}
	if err := check(t.Name); err != nil {
		return err
	}
	old := cmp.Or(plan.rows[t.Name], a.topicRow(t.Name))
	if plan.defines && old == nil && t.createsDrained() { // only a topic that exists can be drained
		if err := a.addToPlan(ctx, plan, t.undrained(), only); err != nil {
			return err
		}
		old = plan.rows[t.Name]
	}
	change, warning, err := a.planTopic(ctx, t.Name, old, only, t.Edit, plan.needs[t.Name])
	plan.warning = cmp.Or(plan.warning, warning)
	if err != nil || change == nil {
		return err
	}
	if old == nil {
		if err := a.f.Registry.CheckTopics(t.Name, plan.created); err != nil {
			return err
		}
		plan.created++
	}
	if err := a.checkDedup(change.edited, plan.windows); err != nil {
		return err
	}
	plan.windows += max(largestWindow(change.row)-largestWindow(old), 0)
	plan.changes, plan.rows[t.Name] = append(plan.changes, change), change.row
	return nil
}

// withSigns turns attributes without a sign into changes of a configuration, which is nil for a new topic. It leaves out the values that
// the topic has already, so that a list with unchangeable attributes can be loaded twice.
func withSigns(attributes map[string]string, config *entry.Topic) map[string]string {
	changes := map[string]string{}
	for key, value := range attributes {
		switch {
		case strings.IndexAny(key, "+-") == 0:
			changes[key] = value
		case config == nil || effectiveValue(config, key) != value || value == "":
			changes["+"+key] = cmp.Or(attributes["+"+key], value)
		}
	}
	return changes
}

// effectiveValue returns an attribute of a topic, or the default of one that RocketMQ cannot change.
func effectiveValue(t *entry.Topic, name string) string {
	if a := topicAttributes[name]; a.fixed || name == entry.AttributeCleanup {
		return cmp.Or(t.Attributes[name], a.values[0])
	}
	return t.Attributes[name]
}

// largestWindow returns the size of a topic's largest deduplication window on any shard; 0 for nil.
func largestWindow(row *entry.Topic) (largest int) {
	if row == nil {
		return 0
	}
	if s, err := dedup.ParseSettings(row.Attributes); err == nil && s.On {
		largest = s.Count
	}
	for _, config := range row.Shards {
		largest = max(largest, largestWindow(&config))
	}
	return largest
}

// PutGroups creates or changes groups. If it refuses one group, it changes none. Of two entries with the same name, the later one counts.
func (a *Admin) PutGroups(ctx context.Context, groups []entry.Group) error {
	defer a.f.Meters.Stats.Timings.Since(metrics.GroupChange, time.Now())
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	return a.putGroups(ctx, groups)
}

// SetGroupAttribute changes one attribute of groups, and nothing else. An empty value removes the attribute, and needs no group.
func (a *Admin) SetGroupAttribute(ctx context.Context, attribute string, byGroup map[string]string) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	var groups []entry.Group
	for _, name := range slices.Sorted(maps.Keys(byGroup)) {
		g, exists := a.f.Store.Group(name)
		switch value := byGroup[name]; {
		case !exists && value == "":
			continue
		case !exists:
			return refusal.Missing(refusal.GroupNotFound, "subscription group [%.255s] not exist", name)
		case value == "":
			g.Attributes = map[string]string{"-" + attribute: ""}
		default:
			g.Attributes = map[string]string{"+" + attribute: value}
		}
		groups = append(groups, g)
	}
	return a.putGroups(ctx, groups)
}

// putGroups is PutGroups. REQUIRES: Registry.Changing.
func (a *Admin) putGroups(ctx context.Context, groups []entry.Group) error {
	last := map[string]int{}
	for i := range groups {
		last[groups[i].Name] = i
	}
	var commands []entry.Command
	audited, created := ctx, 0
	for i, g := range groups {
		if last[g.Name] != i {
			continue
		}
		planned, err := a.planGroup(g, created)
		if err != nil {
			return withListIndex(err, i, len(groups), g.Name)
		}
		old, exists := a.f.Store.Group(g.Name)
		if !exists {
			created++
		}
		attributes, _ := changeGroupAttributes(old.Attributes, g.Attributes) // planGroup has checked them
		if err := a.requireLimitFormat(ctx, old.Attributes, attributes); err != nil {
			return err
		}
		var done func()
		audited, done = a.auditGroup(ctx, g.Name)
		defer done()
		commands = append(commands, planned...)
	}
	return a.storeTogether(audited, commands)
}

// storeTogether writes checked commands as one log entry, or as several if they exceed the size of an entry.
func (a *Admin) storeTogether(ctx context.Context, commands []entry.Command) error {
	err := a.f.Store.Do(ctx, commands...)
	if errors.Is(err, shard.ErrTooLarge) {
		return a.f.Store.DoAll(ctx, commands...)
	}
	return err
}

// withListIndex adds the position of a refused entry to the error, unless the list has only that entry.
func withListIndex(err error, index, length int, name string) error {
	if length == 1 {
		return err
	}
	refused := *refusal.Of(err)
	refused.Text = fmt.Sprintf("nothing was changed, because entry %d of %d (%.255s) is refused: %s", index+1, length, name, refused.Text)
	return &refused
}
