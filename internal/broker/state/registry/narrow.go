package registry

import (
	"context"
	"hash/crc32"
	"slices"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// In a large cluster a new topic lies on a few shards. A retry or dead-letter topic comes to a shard when that needs it.

// Placer knows the shards of a cluster and their load.
type Placer interface {
	// Narrow reports whether new topics lie on some shards only.
	Narrow() bool
	// Open lists the shards that accept new topics, and returns the number of shards that a new topic gets. The list must not be changed.
	Open() (shards []string, width int)
	// Choose picks the count shards of a list that have the least load.
	Choose(among []string, count int) []string
	// Expect records that a topic is about to be placed on the shards.
	Expect(shards []string)
}

// topicsPerStripe is how many topics are added to the catalog before the template's route names other shards.
const topicsPerStripe = 16

// Narrow reports whether this is the control shard of a cluster in which new topics lie on some shards only. REQUIRES: the state lock is not held.
func (reg *Registry) Narrow() bool { return reg.Sharing.Placer != nil && reg.Sharing.Placer.Narrow() }

// avoided reports whether this is a control shard that takes no new topics.
func (reg *Registry) avoided() bool {
	if !reg.Narrow() {
		return false
	}
	open, _ := reg.Sharing.Placer.Open()
	return !slices.Contains(open, reg.store.Config().Name)
}

// ChooseShards picks at most limit shards for a new topic. It returns nil if the topic belongs on all shards.
func (reg *Registry) ChooseShards(limit int) []string {
	if !reg.Narrow() {
		return nil
	}
	open, width := reg.Sharing.Placer.Open()
	chosen := reg.Sharing.Placer.Choose(open, min(width, limit))
	reg.Sharing.Placer.Expect(chosen)
	return chosen
}

// On returns the row of a topic that has one configuration on some shards.
func (reg *Registry) On(t entry.Topic, shards ...string) entry.Topic {
	configs := map[string]entry.Topic{}
	for _, shard := range shards {
		configs[shard] = t
	}
	return entry.Combine(configs, reg.Shards())
}

// HomeOfGroup names the shard on which the retry topic of a new group begins; "" if it lies on all.
func (reg *Registry) HomeOfGroup(group string) string {
	if !reg.Narrow() {
		return ""
	}
	open, _ := reg.Sharing.Placer.Open()
	return open[crc32.ChecksumIEEE([]byte(group))%uint32(len(open))]
}

// NewRetryTopic is [RetryTopic] with the shards on which it begins.
func (reg *Registry) NewRetryTopic(g *entry.Group) (t entry.Topic, has bool) {
	t, has = RetryTopic(g)
	if home := reg.HomeOfGroup(g.Name); home != "" {
		t = reg.On(t, home)
	}
	return t, has
}

// A producer sends to all shards of the template's route until it learns the route of the topic that it has created. So the shards are divided into
// stripes, that route names one stripe, and the topic is made on the stripe of the shard that gets the first send.

// TemplateShards are those on which a send would create a topic now; nil if it would lie on all.
func (reg *Registry) TemplateShards() []string { return reg.stripeOf("") }

// stripeOf returns the stripe of a shard or, if the shard accepts no new topics, the current stripe in round-robin order.
func (reg *Registry) stripeOf(shard string) []string {
	if !reg.Narrow() {
		return nil
	}
	open, width := reg.Sharing.Placer.Open()
	stripes, i := len(open)/width, slices.Index(open, shard)
	stripe := min(i/width, stripes-1)
	if i < 0 {
		reg.store.Shard.RLock()
		stripe = reg.store.Topics.Len() / topicsPerStripe % stripes
		reg.store.Shard.RUnlock()
	}
	return open[stripe*width : stripe*width+width+(stripe+1)/stripes*(len(open)%width)] // the last stripe has the rest
}

// IsTemplate reports whether clients ask for the route of a name in order to create a topic.
func IsTemplate(name string) bool { return name == message.TopicAutoCreate || name == oldTemplate }

// createNarrow makes a topic for a send to a shard. An old route must not spread a topic that exists. REQUIRES: Changing.
func (reg *Registry) createNarrow(ctx context.Context, t entry.Topic, shard string) error {
	old, exists := reg.store.CatalogTopic(t.Name)
	if !exists {
		return reg.store.Do(ctx, &entry.PutTopic{Topic: reg.On(t, reg.stripeOf(shard)...)})
	}
	if _, there := old.On(shard); !there {
		return refusal.New(refusal.TopicNotFound, "topic[%s] not exist on %s: get its route again", t.Name, shard)
	}
	return nil
}
