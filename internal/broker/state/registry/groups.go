package registry

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/message"
)

// Groups lists all groups by name, with the table's version (changes, ms of the last one).
func (reg *Registry) Groups() (list []entry.Group, counter, changed int64) {
	rows, v := rowsOf(reg, reg.store.Groups.Table)
	slices.SortFunc(rows, func(x, y *group.Group) int { return strings.Compare(x.Name, y.Name) })
	list = make([]entry.Group, len(rows))
	for i, g := range rows {
		list[i] = g.Group
	}
	return list, v.Counter, v.Time
}

// RetryTopic returns the initial configuration of a group's retry topic. Even a group without retry queues has one, because tools find a
// group's brokers by it. Only groups of light queues have none.
func RetryTopic(g *entry.Group) (t entry.Topic, has bool) {
	queues := max(g.RetryQueues, 1)
	return entry.Topic{Name: message.RetryTopic(g.Name), ReadQueues: queues, WriteQueues: queues, Perm: config.PermReadWrite}, !message.IsLight(g.Name)
}

// groupsAtOnce is the number of groups that one log entry creates. Large entries save syncs, but must not delay other writes for too long.
const groupsAtOnce = 500

// EnsureGroups creates the missing groups that may be created, and their retry topics. The error says why a group may not be created, or
// why nothing could be written. Groups that exist become established: see [entry.Group.EstablishedBy].
func (reg *Registry) EnsureGroups(ctx context.Context, names []string) error {
	return reg.EnsureGroupsWith(ctx, names, nil)
}

// EnsureGroupsWith is EnsureGroups that gives new groups attributes. Groups that exist do not lose these.
func (reg *Registry) EnsureGroupsWith(ctx context.Context, names []string, attributes map[string]string) error {
	return reg.ensureGroups(ctx, names, attributes, !reg.avoided())
}

// ensureGroups makes the retry topics on this shard if here is set. Otherwise only those that no shard has are made, on their groups' home shards.
func (reg *Registry) ensureGroups(ctx context.Context, names []string, attributes map[string]string, here bool) error {
	var refused error
	for some := range slices.Chunk(names, groupsAtOnce) {
		complete, provisional := reg.haveGroups(some, attributes, here)
		if provisional {
			if err := reg.establish(ctx, some, attributes); err != nil {
				return err
			}
		}
		if complete { // as a rule
			continue
		}
		why, err := reg.makeGroups(ctx, some, attributes, here)
		if err != nil {
			return err
		}
		refused = moreSevere(refused, why)
	}
	return refused
}

// moreSevere chooses which of two refusals to report to a client. A reached limit takes precedence over a group that is not allowed.
func moreSevere(a, b error) error {
	if a == nil || b != nil && refusal.Of(b).Reason == refusal.Internal && refusal.Of(a).Reason != refusal.Internal {
		return b
	}
	return a
}

// makeGroups is EnsureGroups for as many as fit into one entry.
func (reg *Registry) makeGroups(ctx context.Context, names []string, attributes map[string]string, here bool) (refused, err error) {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	if !reg.allEstablish(attributes) {
		attributes = entry.Established(attributes)
	}
	var commands []entry.Command
	made := 0
	for _, name := range names {
		g, ok := reg.store.Group(name)
		if !ok {
			if why := reg.mayMakeGroup(name, made); why != nil {
				refused = moreSevere(refused, why)
				continue
			}
			made++
			g, commands = reg.usedGroup(commands, name, attributes)
		}
		retry, has := RetryTopic(&g)
		if !here {
			retry, _ = reg.NewRetryTopic(&g)
		}
		if t, ok := reg.store.CatalogTopic(retry.Name); has && (!ok || t.Absent() && here) {
			commands = append(commands, &entry.PutTopic{Topic: retry})
		}
	}
	if len(commands) == 0 {
		return refused, nil
	}
	if !here {
		return refused, reg.store.Do(ctx, commands...)
	}
	return refused, reg.create(ctx, commands...)
}

// haveGroups reports whether groups are there, with their retry topics, and whether the use establishes any of them.
func (reg *Registry) haveGroups(names []string, use map[string]string, here bool) (complete, provisional bool) {
	find := reg.store.TopicOf
	if !here {
		find = reg.store.Topics.Get
	}
	reg.store.Shard.RLock()
	defer reg.store.Shard.RUnlock()
	complete = true
	for _, name := range names {
		g := reg.store.GroupOf([]byte(name))
		complete = complete && g != nil && (message.IsLight(name) || find([]byte(message.RetryTopic(name))) != nil)
		provisional = provisional || g != nil && reg.store.MustEstablish(g, use)
	}
	return complete, provisional
}

// allEstablish reports whether the releases of all nodes know how to establish a group with some attributes.
func (reg *Registry) allEstablish(attributes map[string]string) bool {
	return (attributes[entry.AttributeExpires] == "" || reg.store.CheckFormat(entry.FormatStatedCommits) == nil) &&
		(attributes[entry.AttributeCommandsOnly] == "" || reg.store.CheckFormat(entry.FormatAwaited) == nil)
}

// establish removes the attributes that a use ends from groups.
func (reg *Registry) establish(ctx context.Context, names []string, use map[string]string) error {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	var commands []entry.Command
	missing := Missing{Shard: reg.store.Config().Name}
	for _, name := range names {
		if g, ok := reg.store.Group(name); ok && g.EstablishedBy(use) {
			// During a downgrade, an older leader of the control shard would ignore the request. No group expires beside such a node.
			if reg.Sharing.Request != nil && !reg.allEstablish(g.Attributes) {
				reg.store.PutOffEstablishing(10 * time.Second)
				return nil
			}
			g.Attributes = entry.Established(g.Attributes)
			commands, missing.Groups = append(commands, &entry.PutGroup{Group: g}), append(missing.Groups, name)
		}
	}
	if commands != nil && reg.Sharing.Request != nil {
		return reg.request(ctx, missing)
	}
	return reg.store.Do(ctx, commands...)
}
