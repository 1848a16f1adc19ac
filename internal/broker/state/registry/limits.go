package registry

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Clients create topics and groups just by using a name, so max-topics and max-groups limit their numbers. The limits apply only to new
// names. Existing topics and groups keep working above a lowered limit, and their retry and dead-letter topics are counted but never
// refused.

// CheckTopics refuses a new topic that would exceed max-topics. more is the number of other topics that are about to be created.
// REQUIRES: Changing is held, and this shard lacks the topic.
func (reg *Registry) CheckTopics(name string, more int) error {
	if err := reg.checkGone(name); err != nil {
		return err
	}
	if _, elsewhere := reg.store.CatalogTopic(name); elsewhere {
		return nil
	}
	reg.store.Shard.RLock()
	n := reg.store.Topics.Len()
	reg.store.Shard.RUnlock()
	c := reg.store.Config()
	if n += more - len(systemTopics(c)); n < c.MaxTopics {
		return nil
	}
	return refusal.AtLimit("max-topics", "topic %s cannot be made: there are %d topics, with those for retries and dead letters, and the limit is %d (max-topics). "+
		"Those that are there go on; deleteTopic removes one, and the setting may be changed while the broker runs", name, n, c.MaxTopics)
}

// CheckGroups is CheckTopics for a consumer group.
func (reg *Registry) CheckGroups(name string, more int) error {
	reg.store.Shard.RLock()
	n := reg.store.Groups.Len()
	reg.store.Shard.RUnlock()
	c := reg.store.Config()
	if n += more - len(systemGroups); n < c.MaxGroups {
		return nil
	}
	return refusal.AtLimit("max-groups", "consumer group %s cannot be made: there are %d groups, and the limit is %d (max-groups). "+
		"Those that are there go on; deleteSubGroup removes one, and the setting may be changed while the broker runs", name, n, c.MaxGroups)
}

// Capacities returns this shard's counts of names, as their limits see them.
func (reg *Registry) Capacities() []sample.Capacity {
	c := reg.store.Config()
	reg.store.Shard.RLock()
	defer reg.store.Shard.RUnlock()
	return []sample.Capacity{
		{Name: "max-topics", Used: int64(max(reg.store.Topics.Len()-len(systemTopics(c)), 0)), Limit: int64(c.MaxTopics)},
		{Name: "max-groups", Used: int64(max(reg.store.Groups.Len()-len(systemGroups), 0)), Limit: int64(c.MaxGroups)},
		{Name: "max-light-queues", Of: "shard " + c.Name, Used: int64(reg.store.Queues.Lights()), Limit: int64(c.MaxLights)},
		{Name: "max-subscriptions", Of: "shard " + c.Name, Used: int64(reg.store.Offsets.Len()), Limit: int64(c.MaxSubscriptions)},
	}
}

// mayMakeGroup returns an error if a group may not be created by first use. more is the number of other groups that are about to be
// created. REQUIRES: as CheckTopics.
func (reg *Registry) mayMakeGroup(name string, more int) error {
	if err := message.ValidGroup(name); err != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if err := reg.store.Admit(nil, admission.Use, admission.Group.Named(name)); err != nil {
		return err
	}
	if !reg.store.Config().MayCreateGroup(name) {
		return refusal.Missing(refusal.GroupNotFound, "subscription group [%s] does not exist, apply first please!", name)
	}
	if message.IsSystemGroup(name) {
		return nil
	}
	if err := reg.CheckGroups(name, more); err != nil {
		return err
	}
	return reg.CheckTopics(message.RetryTopic(name), more)
}
