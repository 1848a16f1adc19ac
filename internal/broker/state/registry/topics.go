package registry

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// EnsureLights creates the missing light queues among names, and ignores all other names.
func (reg *Registry) EnsureLights(ctx context.Context, names ...[]byte) error {
	missing, n, expiring := reg.missingLights(names)
	if expiring { // the expiry holds the lock until the queue is deleted
		reg.Changing.Lock()
		defer reg.Changing.Unlock()
		missing, n, _ = reg.missingLights(names)
	}
	if len(missing) == 0 {
		return nil
	}
	for _, name := range missing {
		if err := message.ValidLight(name); err != nil {
			return &refusal.Error{Reason: refusal.MessageIllegal, Text: err.Error()}
		}
	}
	if limit := reg.store.Config().MaxLights; n+len(missing) > limit {
		return refusal.AtLimit("max-light-queues", "light queue %s cannot be made: there are %d, the limit is %d (max-light-queues, maxLmqConsumeQueueNum); deleteTopic removes one", missing[0], n, limit)
	}
	return reg.store.Do(ctx, &entry.PutLights{Names: missing})
}

// missingLights returns those of some names that are light queues and do not exist, the number that do, and whether a named one is expiring.
func (reg *Registry) missingLights(names [][]byte) (missing []string, existing int, expiring bool) {
	reg.store.Shard.RLock()
	defer reg.store.Shard.RUnlock()
	for _, name := range names {
		if t := reg.store.Queues.Topic(name); t != nil {
			expiring = expiring || t.Expiring()
		} else if message.IsLight(name) && !slices.Contains(missing, string(name)) {
			missing = append(missing, string(name))
		}
	}
	return missing, reg.store.Queues.Lights(), expiring
}

// Topics lists all topics by name, with the table's version (changes, ms of the last one).
func (reg *Registry) Topics() (list []entry.Topic, counter, changed int64) {
	rows, v := rowsOf(reg, reg.store.Topics.Table)
	slices.SortFunc(rows, func(x, y *topic.Topic) int { return strings.Compare(x.Name, y.Name) })
	list = make([]entry.Topic, len(rows))
	for i, t := range rows {
		list[i] = t.Topic
	}
	return list, v.Counter, v.Time
}

// EnsureRetry makes a group, if it may be made, and its retry topic.
func (reg *Registry) EnsureRetry(ctx context.Context, group, name string) (entry.Group, error) {
	if err := reg.EnsureGroups(ctx, []string{group}); err != nil {
		return entry.Group{}, err
	}
	g, ok := reg.store.Group(group)
	if !ok {
		return g, refusal.Missing(refusal.GroupNotFound, "subscription group not exist, %s: it was deleted meanwhile", group)
	}
	queues := max(g.RetryQueues, 1)
	return g, reg.ensureTopic(ctx, entry.Topic{Name: name, ReadQueues: queues, WriteQueues: queues, Perm: config.PermReadWrite})
}

// ensureTopic creates a missing topic that the broker needs for an existing topic or group. It may exceed max-topics.
func (reg *Registry) ensureTopic(ctx context.Context, t entry.Topic) error {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	if _, ok := reg.store.Topic(t.Name); ok {
		return nil
	}
	return reg.create(ctx, &entry.PutTopic{Topic: t})
}

// FromTemplate creates a missing topic for a client from the template topic like, if that is allowed. The topic gets at most wanted queues,
// or the template's number if wanted is not positive.
func (reg *Registry) FromTemplate(ctx context.Context, name, like string, wanted int32, client netip.AddrPort) error {
	if _, ok := reg.store.Topic(name); ok {
		return nil
	}
	template, ok := reg.store.Topic(like)
	if like == oldTemplate && template.Perm&1 == 0 {
		template, ok = reg.store.Topic(message.TopicAutoCreate)
	}
	inherits := template.Perm&1 != 0 || template.Name == message.TopicAutoCreate
	if !ok || !inherits || !reg.store.Config().AutoCreateTopics {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, apply first please!", name)
	}
	queues := max(template.WriteQueues, 1)
	if wanted > 0 {
		queues = min(queues, wanted)
	}
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	if _, ok := reg.store.Topic(name); ok {
		return nil
	}
	if err := cmp.Or(reg.CheckRefused(name), reg.CheckTopics(name, 0)); err != nil {
		return err
	}
	reg.store.Log.Info("topic created by a send", "topic", name, "queues", queues, "client", client.String())
	t, own := entry.Topic{Name: name, ReadQueues: queues, WriteQueues: queues, Perm: template.Perm &^ 1, MultiTag: template.MultiTag}, reg.store.Config().Name
	switch {
	case reg.Sharing.Request != nil:
		return reg.request(ctx, Missing{Shard: own, Topics: []entry.Topic{t}, FromTemplate: true})
	case reg.Narrow():
		return reg.createNarrow(ctx, t, own)
	}
	return reg.create(ctx, &entry.PutTopic{Topic: t})
}

// EnsureQueue creates a topic with one queue, unless the topic exists.
func (reg *Registry) EnsureQueue(ctx context.Context, name string) error {
	return reg.ensureTopic(ctx, entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Perm: config.PermReadWrite})
}

// EnsureQueueEverywhere is EnsureQueue for all shards, also where new topics lie on some only. REQUIRES: this is the control shard.
func (reg *Registry) EnsureQueueEverywhere(ctx context.Context, name string) error {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	if _, ok := reg.store.CatalogTopic(name); ok {
		return nil
	}
	return reg.store.Do(ctx, &entry.PutTopic{Topic: entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Perm: config.PermReadWrite}})
}

// EnsureQueues is EnsureQueue for a topic that needs n queues at least; one that has fewer grows.
func (reg *Registry) EnsureQueues(ctx context.Context, name string, n int32) error {
	reg.Changing.Lock()
	defer reg.Changing.Unlock()
	t, ok := reg.store.Topic(name)
	if !ok {
		t = entry.Topic{Name: name, Perm: config.PermReadWrite}
	}
	if min(t.ReadQueues, t.WriteQueues) >= n {
		return nil
	}
	t.ReadQueues, t.WriteQueues = max(t.ReadQueues, n), max(t.WriteQueues, n)
	return reg.create(ctx, &entry.PutTopic{Topic: t})
}

// addMissingQueues is the commands that give queues to the topics that earlier versions made without any. REQUIRES: the state lock, shared.
func (reg *Registry) addMissingQueues() (commands []entry.Command) {
	n := reg.store.Config().DefaultQueues
	for name := range reg.store.Topics.Names() {
		if t := reg.store.Topics.Get([]byte(name)).Topic; t.ReadQueues == 0 && t.WriteQueues == 0 && !t.Absent() {
			t.ReadQueues, t.WriteQueues = n, n
			commands = append(commands, &entry.PutTopic{Topic: t, Actor: entry.ActorStart})
		}
	}
	return commands
}
