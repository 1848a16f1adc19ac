package broker

import (
	"context"
	"math"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/message"
)

// resetByClients has the members of a group set their offsets themselves, as RocketMQ did before its brokers could. Unless
// it is forced, it only goes back. The offsets are stored here too, so that the log says who wanted it.
func (b *Broker) resetByClients(ctx context.Context, r *ResetRequest, items []entry.QueueAt) ([]entry.QueueAt, error) {
	members := b.Members(r.Group)
	if len(members) == 0 {
		return nil, refuse(NotOnline, "Consumer not online, so can not reset offset, Group: %s Topic: %s Timestamp: %d", r.Group, r.Topic, r.Timestamp)
	}
	b.shard.RLock()
	t := b.offsets.Of([]byte(r.Group), []byte(r.Topic))
	for i := range items {
		at := t.At(items[i].Queue)
		if at == offset.None {
			b.shard.RUnlock()
			return nil, refuse(Internal, "THe consumer group <%s> not exist: it has no offset in queue %d of %s", r.Group, items[i].Queue, r.Topic)
		}
		if !r.Force {
			items[i].Offset = min(items[i].Offset, at)
		}
	}
	b.shard.RUnlock()
	if err := b.tellReset(members, r, items); err != nil {
		return nil, err
	}
	if err := b.ResetOffset(ctx, r.Group, r.Topic, items, false, r.Actor); err != nil {
		return nil, err
	}
	b.readings.forget(r.Group, r.Topic)
	return items, nil
}

// CloneRequest is an administrator's order to give one group the offsets of another.
type CloneRequest struct {
	From, To string
	Topic    string // "": all in which From has offsets
	// Offline: also topics that the connected members of To do not subscribe.
	Offline bool
	Actor   string
}

// CloneOffsets gives a group the offsets of another, in one step. Connected members follow with their next pulls. It says
// in how many queues.
func (b *Broker) CloneOffsets(ctx context.Context, r *CloneRequest) (queues int, err error) {
	if r.From == r.To {
		return 0, refuse(InvalidParameter, "group %s cannot be cloned to itself", r.From)
	}
	if _, ok := b.Group(r.From); !ok {
		return 0, refuse(GroupNotFound, "subscription group [%s] not exist", r.From)
	}
	topics := []string{r.Topic}
	if r.Topic == "" {
		topics = b.TopicsOf(r.From)
	} else if _, ok := b.Topic(r.Topic); !ok {
		return 0, refuse(TopicNotFound, "topic[%s] not exist", r.Topic)
	}
	if err := b.EnsureGroups(ctx, []string{r.To}); err != nil {
		return 0, err
	}
	online := len(b.Members(r.To)) > 0
	var commands []entry.Command
	for _, topic := range topics {
		if online && !r.Offline && b.SubscriptionOf(r.To, topic) == nil {
			continue
		}
		if items := b.committed(r.From, topic); len(items) > 0 {
			if err := b.maySubscribe(r.To, topic); err != nil {
				return 0, err
			}
			b.notes.drop(r.To, topic)
			commands = append(commands, b.resetMembers(r.To, topic, items, r.Actor)...)
			commands = append(commands, &entry.ResetOffsets{Group: r.To, Topic: topic, Items: items, Pending: online, Actor: r.Actor})
			queues += len(items)
		}
	}
	if len(commands) == 0 {
		return 0, nil
	}
	if err := b.do(ctx, commands...); err != nil {
		return 0, err
	}
	for _, c := range commands {
		if c := c.(*entry.ResetOffsets); c.Group == r.To {
			b.readings.reset(r.To, c.Topic, c.Items)
			b.wakeWaiting(c.Topic, c.Items)
		}
	}
	return queues, nil
}

// committed lists the offsets of a group in a topic.
func (b *Broker) committed(group, topic string) (items []entry.QueueAt) {
	b.shard.RLock()
	defer b.shard.RUnlock()
	t := b.offsets.Of([]byte(group), []byte(topic))
	if t == nil {
		return nil
	}
	for q := range t.Queues() {
		if at := t.At(q); at != offset.None {
			items = append(items, entry.QueueAt{Queue: q, Offset: at})
		}
	}
	return items
}

// NoCorrection is what a queue's correction is when the group that is compared is behind all others.
const NoCorrection message.QueueOffset = math.MaxInt64

// Corrections tells for each queue of a topic the smallest offset of all groups but those left out, as far as its message
// is still there; NoCorrection where group itself is not as far. (RocketMQ: queryCorrectionOffset; there, groups that are
// left out lose their offsets.)
func (b *Broker) Corrections(topic, group string, without []string) (map[int32]message.QueueOffset, error) {
	if _, ok := b.Topic(topic); !ok {
		return nil, refuse(TopicNotFound, "topic[%s] not exist", topic)
	}
	skip := map[string]bool{}
	for _, g := range without {
		skip[g] = true
	}
	out := map[int32]message.QueueOffset{}
	b.shard.RLock()
	defer b.shard.RUnlock()
	queues := b.queues.Topic([]byte(topic))
	if queues == nil {
		return out, nil
	}
	for _, g := range b.offsets.GroupsOf(topic) {
		if skip[g] {
			continue
		}
		t := b.offsets.Of([]byte(g), []byte(topic))
		for _, q := range queues.Queues {
			if at := t.At(q.ID()); at != offset.None && at >= q.Min() {
				if least, ok := out[q.ID()]; !ok || at < least {
					out[q.ID()] = at
				}
			}
		}
	}
	t := b.offsets.Of([]byte(group), []byte(topic))
	for id, least := range out {
		if at := t.At(id); at != offset.None && least > at {
			out[id] = NoCorrection
		}
	}
	return out, nil
}
