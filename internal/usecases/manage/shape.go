package manage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

// Plan lists the data that a change to a topic's queues or retention would delete or leave undelivered.
type Plan struct {
	Pending []Pending `json:"pending"`
	Missing []string  `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// PlanQuery names a change. Without fields it is the deletion of the topic.
type PlanQuery struct {
	Shard  string `query:"shard" maxLength:"255" doc:"Only on this shard."`
	Queues int32  `query:"queues" minimum:"0" maximum:"65536" doc:"So many queues stay on each shard."`
}

var pendingTexts = map[PendingKind]string{
	PendingUnread: "unread messages", PendingLeased: "messages that are not acknowledged", PendingDelayed: "delayed messages", PendingHalf: "open transactions",
	PendingDead: "dead letters", PendingKept: "messages that are kept after their consumption", PendingExpired: "messages that the new retention does not keep",
	PendingPartitions: "partitions that Kafka's clients know", PendingWrites: "the topic's last write queues",
	PendingUnforwarded: "messages that are not forwarded",
}

// String says what is pending, for people.
func (p Pending) String() string {
	text := pendingTexts[p.Kind]
	if p.Kind == PendingBinding {
		return "the binding " + p.Binding
	}
	if p.Binding != "" {
		text += " by binding " + p.Binding
	}
	if p.Group != "" {
		text += " of group " + names.ShownGroup(p.Group)
	}
	if p.More {
		return fmt.Sprintf("%s on %s: at least %d", text, p.Shard, p.Count)
	}
	return fmt.Sprintf("%s on %s: %d", text, p.Shard, p.Count)
}

// Lines describes the first entries of the plan.
func (p Plan) Lines() (lines []string) {
	const shown = 20
	for _, one := range p.Pending[:min(len(p.Pending), shown)] {
		lines = append(lines, one.String())
	}
	if len(p.Pending) > shown {
		lines = append(lines, fmt.Sprintf("and %d more", len(p.Pending)-shown))
	}
	if len(p.Missing) > 0 {
		lines = append(lines, "no answer from "+strings.Join(p.Missing, ", "))
	}
	return lines
}

// PlanChange returns the data that is pending in the queues that a change would remove from a topic.
func (m *Service) PlanChange(ctx context.Context, c *broker.Caller, name string, q PlanQuery) (Plan, error) {
	if err := m.Admit(c, admission.View, admission.Topic.Named(name)); err != nil {
		return Plan{}, err
	}
	t, exists := m.catalog.CatalogTopic(name)
	if !exists {
		return Plan{}, NoTopic(name)
	}
	return m.plan(ctx, &t, m.cutsOf(&t, q.Shard, shardCut{From: q.Queues, Whole: q.Queues == 0}), false)
}

// cutsOf applies a cut to one shard or, for "", to all. It leaves out those from which the cut takes nothing.
func (m *Service) cutsOf(t *entry.Topic, only string, cut shardCut) map[string]shardCut {
	cuts := map[string]shardCut{}
	for shard, config := range t.Configs(m.shards()) {
		if cmp.Or(only, shard) == shard && (cut.Whole || cut.Older > 0 || cut.From < config.ReadQueues) {
			cuts[shard] = cut
		}
	}
	return cuts
}

// unwritten returns the cuts that leave a topic only the queues of a route.
func (m *Service) unwritten(t *entry.Topic, route resizing.Route) map[string]shardCut {
	cuts := map[string]shardCut{}
	for shard := range t.Configs(m.shards()) {
		maps.Copy(cuts, m.cutsOf(t, shard, shardCut{From: route[shard], Whole: route[shard] == 0}))
	}
	return cuts
}

// plan counts what some cuts take. See [pendingRequest] for quick.
func (m *Service) plan(ctx context.Context, t *entry.Topic, cuts map[string]shardCut, quick bool) (p Plan, _ error) {
	p.Pending = m.routesCut(t, cuts)
	if len(cuts) == 0 {
		return p, nil
	}
	groups, err := m.groupsOf(ctx, t.Name)
	if err != nil {
		return p, err
	}
	parts, missing, err := pendingOp.among(ctx, m, resizer, slices.Sorted(maps.Keys(cuts)), pendingRequest{t.Name, cuts, groups, quick})
	if len(missing) > 0 {
		err = nil
	}
	p.Pending, p.Missing = append(slices.Concat(parts...), p.Pending...), missing
	if p.Pending == nil {
		p.Pending = []Pending{}
	}
	return p, err
}

// routesCut lists what producers would miss: Kafka's partitions, the last write queues of a topic that stays, and the bindings of one that goes.
func (m *Service) routesCut(t *entry.Topic, cuts map[string]shardCut) []Pending {
	list, configs := []Pending{}, t.Configs(m.shards())
	stays, written := false, false
	for shard, own := range configs {
		stays, written = stays || !cuts[shard].Whole, written || !cuts[shard].Whole && own.WriteQueues > 0
	}
	if !stays && m.opts.Bindings != nil {
		for _, name := range m.opts.Bindings.Of(t.Name) {
			list = append(list, Pending{Kind: PendingBinding, Binding: name, Count: 1})
		}
	}
	table := partitions.Of(m.catalog.Records, t)
	for _, shard := range slices.Sorted(maps.Keys(cuts)) {
		cut, lost := cuts[shard], int64(0)
		for _, q := range table.All() {
			if q.Shard == shard && cut.Older == 0 && q.ID >= cut.From && q.ID < configs[shard].ReadQueues {
				lost++
			}
		}
		if lost > 0 {
			list = append(list, Pending{Kind: PendingPartitions, Shard: shard, Count: lost})
		}
		if own := topicConfig(new(configs[shard])); cut.Whole && stays && !written && own.Writable && own.WriteQueues > 0 {
			list = append(list, Pending{Kind: PendingWrites, Shard: shard, Count: int64(own.WriteQueues)})
		}
	}
	return list
}

// groupsOf lists the groups whose lag counts a topic.
func (m *Service) groupsOf(ctx context.Context, topic string) (groups []string, _ error) {
	parts, _, err := topicOp.ofTopic(ctx, m, resizer, topic, topic)
	if err != nil {
		return nil, err
	}
	for i := range parts {
		groups = append(groups, parts[i].Groups...)
	}
	groups = slices.DeleteFunc(Distinct(groups), func(name string) bool {
		_, exists := m.catalog.Group(name)
		return !exists || definitions.IsSystemGroup(name)
	})
	list, err := m.consumers(ctx, resizer, groups...)
	groups = nil
	for _, g := range list {
		if slices.Contains(g.Topics, topic) {
			groups = append(groups, g.Name)
		}
	}
	return groups, err
}
