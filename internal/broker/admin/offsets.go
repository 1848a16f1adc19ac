package admin

import (
	"context"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// resetByClients tells the members of a group to set their own offsets, as RocketMQ did before it had server-side resets. Offsets only move
// back unless the reset is forced. The offsets are also stored on the server, so that the log shows who asked for the reset.
func (a *Admin) resetByClients(ctx context.Context, r *ResetRequest, items []entry.QueueAt) ([]entry.QueueAt, error) {
	members := a.f.Clients.Members(r.Group)
	if len(members) == 0 {
		return nil, refusal.New(refusal.NotOnline, "Consumer not online, so can not reset offset, Group: %s Topic: %s Timestamp: %d", r.Group, r.Topic, r.Timestamp)
	}
	a.f.Store.Shard.RLock()
	t := a.f.Store.Offsets.Of([]byte(r.Group), []byte(r.Topic))
	for i := range items {
		at := t.At(items[i].Queue)
		if at == offset.None && r.Offsets == nil {
			a.f.Store.Shard.RUnlock()
			return nil, refusal.New(refusal.Internal, "THe consumer group <%s> not exist: it has no offset in queue %d of %s", r.Group, items[i].Queue, r.Topic)
		}
		if !r.Force {
			items[i].Offset = min(items[i].Offset, a.resumeAt(r.Group, r.Topic, items[i].Queue, at))
		}
	}
	a.f.Store.Shard.RUnlock()
	if err := a.notifyReset(members, r, items); err != nil {
		return nil, err
	}
	keep := func(ctx context.Context, _ ...*entry.ResetOffsets) error {
		return a.f.Pulling.ResetOffset(ctx, r.Group, r.Topic, items, false, a.caller.Actor())
	}
	if err := a.reset(ctx, keep, &entry.ResetOffsets{Group: r.Group, Topic: r.Topic, Items: items}); err != nil {
		return nil, err
	}
	a.f.Pulling.Forget(r.Group, r.Topic)
	return items, nil
}

// CloneRequest asks to copy the offsets of one group to another group.
type CloneRequest struct {
	From, To string
	Topic    string // "": all in which From has offsets
	// Offline also copies the offsets of topics that the connected members of To do not subscribe to.
	Offline bool
}

// CloneOffsets atomically copies the offsets of one group to another, and returns the number of queues. Connected members switch to the new
// offsets with their next pulls.
func (a *Admin) CloneOffsets(ctx context.Context, r *CloneRequest) (queues int, err error) {
	if r.From == r.To {
		return 0, refusal.New(refusal.InvalidParameter, "group %s cannot be cloned to itself", r.From)
	}
	if _, ok := a.f.Store.Group(r.From); !ok {
		return 0, refusal.Missing(refusal.GroupNotFound, "subscription group [%s] not exist", r.From)
	}
	topics := []string{r.Topic}
	if r.Topic == "" {
		topics = a.f.Store.TopicsOf(r.From)
	} else if _, ok := a.f.Store.Topic(r.Topic); !ok {
		return 0, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", r.Topic)
	}
	if err := a.f.Registry.EnsureGroups(ctx, []string{r.To}); err != nil {
		return 0, err
	}
	online := len(a.f.Clients.Members(r.To)) > 0
	var resets []*entry.ResetOffsets
	for _, topic := range topics {
		if online && !r.Offline && a.f.Clients.SubscriptionOf(r.To, topic) == nil {
			continue
		}
		if items := a.resumeOffsets(r.From, topic); len(items) > 0 {
			some, err := a.resetsOf(a.f.Pulling.ResetTargets(r.To, topic, nil), topic, items, online || a.f.Clients.Returning(r.To))
			if err != nil {
				return 0, err
			}
			resets, queues = append(resets, some...), queues+len(items)
		}
	}
	if err := a.reset(ctx, a.f.Pulling.Reset, resets...); err != nil {
		return 0, err
	}
	return queues, nil
}

// NoCorrection is the result of [Admin.Corrections] for a queue in which the compared group is behind all other groups.
const NoCorrection message.QueueOffset = math.MaxInt64

// Corrections returns, for each queue of a topic, the smallest offset of all groups except those in without, limited to messages that still
// exist. The value is NoCorrection where group is behind that offset. It implements RocketMQ's queryCorrectionOffset, but unlike RocketMQ
// keeps the offsets of the excluded groups.
func (a *Admin) Corrections(topic, group string, without []string) (map[int32]message.QueueOffset, error) {
	if _, ok := a.f.Store.Topic(topic); !ok {
		return nil, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", topic)
	}
	skip := map[string]bool{}
	for _, g := range without {
		skip[g] = true
	}
	out := map[int32]message.QueueOffset{}
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	queues := a.f.Store.Queues.Topic([]byte(topic))
	if queues == nil {
		return out, nil
	}
	for _, g := range a.f.Store.Offsets.GroupsOf(topic) {
		if skip[g] {
			continue
		}
		t := a.f.Store.Offsets.Of([]byte(g), []byte(topic))
		for _, q := range queues.Queues {
			if at := t.At(q.ID()); at != offset.None && at >= q.Min() {
				if least, ok := out[q.ID()]; !ok || at < least {
					out[q.ID()] = at
				}
			}
		}
	}
	t := a.f.Store.Offsets.Of([]byte(group), []byte(topic))
	for id, least := range out {
		if at := t.At(id); at != offset.None && least > at {
			out[id] = NoCorrection
		}
	}
	return out, nil
}

// CheckReset validates the name of the group or member whose offsets are to be reset.
func (a *Admin) CheckReset(name string) error {
	group, id, member := store.SplitMember(name)
	if !member {
		group = name
	}
	g, ok := a.f.Store.Group(group)
	if !ok {
		return refusal.Missing(refusal.GroupNotFound, "subscription group [%s] not exist", name)
	}
	if !member || clients.KeepsProgress(&g) {
		return nil
	}
	c := a.f.Clients.Newest(group, id)
	if n := a.f.Clients.Role(c, group).Consumer; n == nil || n.Model != clients.Broadcasting || !clients.CanHaveOffsets(id) {
		return refusal.New(refusal.InvalidParameter, "group %s has no connected broadcast member %.255q, and the server stores the progress of absent members "+
			"only with the group's attribute %s=server", group, id, clients.AttributeProgress)
	}
	return nil
}

// resetsOf makes the commands that set the same offsets under several names. A broadcast member's reset always binds its next pulls.
func (a *Admin) resetsOf(names []string, topic string, items []entry.QueueAt, pending bool) (resets []*entry.ResetOffsets, _ error) {
	for _, name := range names {
		if err := a.f.Store.MaySubscribe(name, topic); err != nil {
			return nil, err
		}
		resets = append(resets, &entry.ResetOffsets{Group: name, Topic: topic, Items: items, Pending: pending || store.IsMember(name), Actor: a.caller.Actor()})
	}
	return resets, nil
}

// GroupOffset is an offset that a group has committed.
type GroupOffset struct {
	Group, Topic string
	Queue        int32
	Offset       message.QueueOffset
}

// Offsets lists all committed offsets.
func (a *Admin) Offsets() (out []GroupOffset) {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	for _, group := range a.f.Store.Offsets.Groups() {
		for _, topic := range a.f.Store.Offsets.TopicsOf(group) {
			t := a.f.Store.Offsets.Of([]byte(group), []byte(topic))
			for q := range t.Queues() {
				if at := t.At(q); at != offset.None {
					out = append(out, GroupOffset{group, topic, q, at})
				}
			}
		}
	}
	return out
}

// ResetRequest asks to move a group's offsets in a topic, to a given offset or time.
type ResetRequest struct {
	Group, Topic string
	QueueID      int32 // negative: all
	Offset       int64 // -1: by the time
	Timestamp    int64 // ms; negative: the end
	Force        bool  // also move offsets forward in a client-side reset (Config.ServerReset)
	// Offsets replace QueueID, Offset and Timestamp. They are also set for a group that has no members or no offsets yet.
	Offsets []entry.QueueAt
	Members []string // broadcast members to reset besides those that this shard knows
}

// ResetGroup sets a group's offsets, and makes its members follow with their next pulls.
func (a *Admin) ResetGroup(ctx context.Context, r *ResetRequest) ([]entry.QueueAt, error) {
	t, ok := a.f.Store.Topic(r.Topic)
	if !ok {
		return nil, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", r.Topic)
	}
	if err := a.CheckReset(r.Group); err != nil {
		return nil, err
	}
	items, err := a.resetTargets(ctx, r, &t)
	if err != nil {
		return nil, err
	}
	names := a.f.Pulling.ResetTargets(r.Group, r.Topic, r.Members)
	byServer := a.f.Store.Config().ServerReset || slices.ContainsFunc(names, store.IsMember)
	resets, err := a.resetsOf(names, r.Topic, items, byServer)
	if err != nil {
		return nil, err
	}
	if !byServer && (r.Offsets == nil || a.f.Clients.Size(r.Group) > 0) {
		return a.resetByClients(ctx, r, items)
	}
	if err := a.reset(ctx, a.f.Pulling.Reset, resets...); err != nil {
		return nil, err
	}
	return items, nil
}

// resetTargets returns the offsets that a reset is to set.
func (a *Admin) resetTargets(ctx context.Context, r *ResetRequest, t *entry.Topic) ([]entry.QueueAt, error) {
	if r.Offsets != nil {
		return r.Offsets, nil
	}
	first, last := int32(0), t.ReadQueues-1
	if r.QueueID >= 0 {
		first, last = r.QueueID, r.QueueID
	}
	var items []entry.QueueAt
	for id := first; id <= last; id++ {
		w, ok := a.f.Store.Window(r.Topic, id)
		if !ok {
			return nil, refusal.New(refusal.Internal, "topic %s has no queue %d", r.Topic, id)
		}
		at := message.QueueOffset(r.Offset)
		switch {
		case r.QueueID >= 0 && r.Offset != -1:
			if at < w.Low || at > w.High+1 {
				return nil, refusal.New(refusal.Internal, "Target offset %d not in consume queue range [%d-%d]", at, w.Low, w.High)
			}
		case r.Timestamp < 0:
			at = w.High
		default:
			var err error
			if at, err = a.f.Store.SearchOffset(ctx, r.Topic, id, r.Timestamp, false); err != nil {
				return nil, err
			}
			at = min(max(at, w.Low), w.High)
		}
		items = append(items, entry.QueueAt{Queue: id, Offset: at})
	}
	return items, nil
}

// DeleteOffsets forgets how far a group, or one of its broadcast members, has consumed a topic. It is refused while members subscribe the topic.
func (a *Admin) DeleteOffsets(ctx context.Context, group, topic string) error {
	change := audit.Change{Action: "delete offsets", Kind: "group", Name: group, Before: offsetState{topic: byQueue(a.f.Store.Committed(group, topic))}}
	return a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error {
		return a.f.Pulling.DeleteOffsets(ctx, group, topic, a.caller.Actor())
	})
}

// DeleteQueueOffsets is DeleteOffsets for some queues; see [pulling.Service.DeleteQueueOffsets].
func (a *Admin) DeleteQueueOffsets(ctx context.Context, group, topic string, queues []int32) error {
	all, before := byQueue(a.f.Store.Committed(group, topic)), map[int32]message.QueueOffset{}
	for _, id := range queues {
		if at, ok := all[id]; ok {
			before[id] = at
		}
	}
	change := audit.Change{Action: "delete offsets", Kind: "group", Name: group, Before: offsetState{topic: before}}
	return a.f.Audit.Do(ctx, a.caller, &change, func(ctx context.Context) error {
		return a.f.Pulling.DeleteQueueOffsets(ctx, group, topic, queues, a.caller.Actor())
	})
}
