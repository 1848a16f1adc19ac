package broker

import "github.com/metaqio/metaq/message"

// Each group may read each topic, so their limits do not bound what is kept for a pair of them: offsets, meters, popped messages and
// their retry topic. max-subscriptions does. Like those limits it concerns what is new, and retry topics are counted but not
// refused. Requests that are on their way when it is reached may pass it.

// checkSubscription refuses a group, or a member that broadcasts, its first offset in a topic when there are too many such
// pairs. REQUIRES: the state lock, shared.
func (b *Broker) checkSubscription(group, topic string) error {
	n, limit := b.offsets.Len(), b.conf.Load().MaxSubscriptions
	if n < limit || b.offsets.Named(group, topic) != nil || topic == message.RetryTopic(group) {
		return nil
	}
	return tooManySubscriptions(group, topic, limit)
}

// maySubscribe is checkSubscription for who does not hold the lock.
func (b *Broker) maySubscribe(group, topic string) error {
	b.shard.RLock()
	defer b.shard.RUnlock()
	return b.checkSubscription(group, topic)
}

// checkPopper is checkSubscription for a pop, which takes memory for a while also when it finds nothing.
func (p *Pass) checkPopper(group, topic string) error {
	b, limit := p.b, p.conf.MaxSubscriptions
	if b.poppers.count.Load() >= int64(limit) && b.poppers.look(group, topic) == nil && b.offsets.Named(group, topic) == nil {
		return tooManySubscriptions(group, topic, limit)
	}
	return b.checkSubscription(group, topic)
}

// maySetMode is maySubscribe for the word that a group is to pop or to pull a topic.
func (b *Broker) maySetMode(group, topic string) error {
	b.shard.RLock()
	defer b.shard.RUnlock()
	limit := b.conf.Load().MaxSubscriptions
	if _, set := b.pops.Mode(group, topic); set || b.pops.ModeCount() < limit {
		return nil
	}
	return tooManySubscriptions(group, topic, limit)
}

func tooManySubscriptions(group, topic string, limit int) error {
	return refuse(Internal, "group %s cannot begin to consume topic %s: the limit of %d pairs of group and topic is reached (max-subscriptions). "+
		"Those that are there go on; deleting a topic, or a group with its offsets, makes room, and the setting may be changed while the broker runs", group, topic, limit)
}
