package clients

import (
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/message"
)

// Heartbeat is the registration that a client sends every 30 seconds: its identity, groups and subscriptions.
type Heartbeat struct {
	ClientID, Language string
	Version            int32  // the ordinal of the RocketMQ release that the client behaves like
	Release            string `json:",omitempty"` // the client's own version, if that is no ordinal: a gRPC client's
	Producers          []string
	Consumers          []*Consumer
	// KeepSubscriptions says that the subscriptions are left out because they are the same as before (heartbeat v2).
	KeepSubscriptions bool
	// Replayed is set if a node repeats the heartbeat to a new leader: it is when the client sent it.
	Replayed time.Time
	// IfAbsent registers the client only if no other connection, to any node, has its ID; otherwise it keeps that registration alive. Behind a load
	// balancer a gRPC client's heartbeat may reach a node that does not have its telemetry stream.
	IfAbsent bool
}

// beat takes a heartbeat in and returns the groups whose members or subscriptions changed.
func (t *Table) beat(c *Client, h *Heartbeat) (changed []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.seen = h.Replayed; c.seen.IsZero() {
		c.seen = time.Now()
	}
	if c.joined.IsZero() {
		c.joined = c.seen
	}
	t.recordHeartbeat(c, h)
	changed, accepted := t.arbitrate(c, h)
	if accepted && c.relay != nil {
		var replaced []string
		if replaced, accepted = t.replaceConnections(c, h); accepted {
			changed = append(changed, replaced...)
		}
	}
	if !accepted {
		return changed
	}
	c.Gone.Store(false)
	t.all[c] = struct{}{}
	for _, p := range h.Producers {
		if _, ok := c.producers[p]; !ok {
			put(&c.producers, p)
			link(t.producers, p, c)
			link(t.producersByID, c.ID, c)
		}
	}
	for _, n := range h.Consumers {
		old := c.consumers[n.Group]
		if old != nil && h.KeepSubscriptions {
			continue
		}
		if old != nil {
			n = old.newer(n)
		}
		if old == nil || old.Model != n.Model || !old.sameTopics(n) {
			changed, n.subgroup = append(changed, n.Group), n.subgroupName()
		} else {
			n.subgroup = old.subgroup
		}
		t.addMember(c, n)
	}
	slices.Sort(changed)
	changed = slices.Compact(changed)
	for _, g := range changed {
		t.regroup(g)
	}
	return changed
}

// Beat processes a heartbeat. changed lists the groups whose members or subscriptions have changed. needs lists the groups that must be
// created, or whose retry topic must be created. An error means that some groups were ignored because there are too many.
// REQUIRES: the state lock.
func (t *Table) Beat(c *Client, h *Heartbeat) (changed, needs []string, err error) {
	err = t.admit(h)
	for _, n := range h.Consumers {
		n.index()
		old := t.Consumer(c, n.Group)
		t.parseFilters(n, old)
		if n.unordered = t.unorderedTopics(c, n); old != nil && len(old.unordered) != len(n.unordered) {
			defer t.report(n.Group) // the group or a topic has changed
		}
	}
	changed = t.beat(c, h)
	for _, name := range changed {
		t.report(name)
		t.wakeSubgroups(name)
		if g := t.store.Groups.Get([]byte(name)); g == nil || g.NotifyIDsChanged {
			t.notify(name)
		}
	}
	if t.store.Shard.ReadOnly() { // a later heartbeat makes them
		return changed, nil, err
	}
	if c.Traits().Memberless { // a late heartbeat must not make the group of a deleted queue again
		return changed, nil, err
	}
	for _, n := range h.Consumers {
		if g := t.store.GroupOf([]byte(n.Group)); g == nil || g.Expires() && !c.Traits().Coordinated || g.CommandsOnly() || t.needsRetryTopic(n) {
			needs = append(needs, n.Group)
		}
	}
	return changed, needs, err
}

// needsRetryTopic reports whether a consumer's retry topic is to be made on this shard. A client also sends heartbeats to the shards of its producers,
// and the retry topic does not follow it there. Only the first shard knows which topics the others have.
func (t *Table) needsRetryTopic(n *Consumer) bool {
	retry := t.store.Topics.Get([]byte(message.RetryTopic(n.Group)))
	if message.IsLight(n.Group) || retry != nil && !retry.Absent() {
		return false
	}
	if c := t.store.Config(); retry == nil && (c.Shards == nil || c.Shards()[0] == c.Name) {
		return true
	}
	return slices.ContainsFunc(n.Subscriptions, func(s Subscription) bool { return t.store.TopicOf([]byte(s.Topic)) != nil })
}

// parseFilters parses the filter expressions of a heartbeat. It reuses the parsed filters of the previous heartbeat.
func (t *Table) parseFilters(n, old *Consumer) {
	for i := range n.Subscriptions {
		s := &n.Subscriptions[i]
		if s.ByClass {
			continue
		}
		if old != nil && !filter.IsTag(s.Type) {
			if o := old.Of([]byte(s.Topic)); o != nil && o.Same(s) {
				s.Filter, s.refused = o.Filter, o.refused
				continue
			}
		}
		s.Filter, s.refused = t.ParseFilter([]byte(s.Type), []byte(s.Expression))
		if e, ok := errors.AsType[*refusal.Error](s.refused); ok && e.Reason == refusal.BadExpression && !filter.IsTag(s.Type) {
			s.refused = refusal.New(refusal.NoFilter, "The broker's consumer filter data is not exist! %s", e.Text)
		}
	}
}

// ParseFilter reads an expression; an error is a refusal.
func (t *Table) ParseFilter(typ, expression []byte) (filter.Filter, error) {
	f, err := t.filters.Parse(typ, expression)
	switch {
	case errors.Is(err, filter.ErrUnsupported):
		return f, refusal.New(refusal.Internal, "The broker does not support consumer to filter message by %s", typ)
	case err != nil:
		return f, refusal.New(refusal.BadExpression, "parse the consumer's subscription failed: %v", err)
	}
	return f, nil
}

// CheckExpression reports whether an expression can be evaluated.
func (t *Table) CheckExpression(typ, expression string) error {
	_, err := t.ParseFilter([]byte(typ), []byte(expression))
	return err
}

// admit removes from a heartbeat the groups that would exceed the limit on the group names of connected clients, and returns an error if it
// removes any. Producer groups, and groups for light queues, are not counted anywhere else.
func (t *Table) admit(h *Heartbeat) (err error) {
	limit := t.store.Config().MaxGroups + t.store.Config().MaxLights
	t.mu.RLock()
	defer t.mu.RUnlock()
	consumers, producers := len(t.groups), len(t.producers)
	if consumers+len(h.Consumers) <= limit && producers+len(h.Producers) <= limit { // as a rule
		return nil
	}
	tooMany := func(there bool, n *int, name string) bool {
		if there {
			return false
		}
		if *n++; *n <= limit {
			return false
		}
		err = refusal.New(refusal.Internal, "group %s is not taken in: connected clients name %d groups, and the limit is %d (max-groups and max-light-queues together)", name, limit, limit)
		return true
	}
	h.Consumers = slices.DeleteFunc(h.Consumers, func(c *Consumer) bool {
		return tooMany(t.groups[c.Group] != nil || t.store.Groups.Get([]byte(c.Group)) != nil, &consumers, c.Group)
	})
	h.Producers = slices.DeleteFunc(h.Producers, func(name string) bool { return tooMany(t.producers[name] != nil, &producers, name) })
	return err
}
