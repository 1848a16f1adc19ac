package collector

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// topicsPerLock is the number of topics that are read before the state lock is released, so that log entries can be folded.
const topicsPerLock = 256

// census reads all topics and groups. It remembers what it has sorted, and what it has read from the disk.
type census struct {
	Sources
	base  *cachedReading // the last periodic reading
	sizes *sizes

	tables [2]int64 // their changes, when the names were sorted
	topics []topic
	groups []string
	ages   ages
	stalls *stalls
	dead   map[string]cachedDeadLetter // by topic
}

// topic is the cached data of a topic, valid until the table of topics changes.
type topic struct {
	sample.Topic
	queues *queue.Topic
}

// list looks topics and groups up, unless their tables are as they were.
func (c *census) list() {
	tables := [...]int64{c.Store.Topics.Changes(), c.Store.Groups.Changes()}
	if c.topics != nil && tables == c.tables {
		return
	}
	c.Store.Shard.RLock()
	all, groups := slices.Collect(c.Store.Topics.Names()), slices.Collect(c.Store.Groups.Names())
	c.Store.Shard.RUnlock()
	slices.Sort(all)
	slices.Sort(groups)
	c.tables, c.topics, c.groups = tables, make([]topic, 0, len(all)), groups
	for names := range slices.Chunk(all, topicsPerLock) {
		c.Store.Shard.RLock()
		for _, name := range names {
			if config, queues := c.Store.Topics.Get([]byte(name)), c.Store.Queues.Topic([]byte(name)); config != nil && !config.Absent() && queues != nil {
				t := sample.Topic{Name: name, Type: config.Attributes[sending.AttributeMessageType], Queues: int(max(config.ReadQueues, config.WriteQueues))}
				c.topics = append(c.topics, topic{t, queues})
			}
		}
		c.Store.Shard.RUnlock()
	}
}

// take fills in a reading, and says how many topics, groups and subscriptions it has.
func (c *census) take(r *sample.Reading) int {
	c.list()
	c.ages.begin(c.Store)
	defer c.stalls.publish()
	c.readTopics(r)
	c.readUsage(r)
	subscriptions := c.listGroups(r)
	jumps := c.Meters.Jumps()
	for i := range r.Groups {
		c.readGroup(&r.Groups[i])
		r.MemberLags = c.appendMemberLags(r.MemberLags, &r.Groups[i])
		r.Groups[i].Jump = jumps[r.Groups[i].Name]
	}
	for _, conflict := range c.Clients.AllConflicts() {
		if g := r.Group(conflict.Group); g != nil {
			g.Conflicts = append(g.Conflicts, conflict.Text)
		}
	}
	c.readFailures(r)
	return len(r.Topics) + len(r.Groups) + subscriptions
}

func (c *census) readTopics(r *sample.Reading) {
	r.Topics = make([]sample.Topic, 0, len(c.topics))
	for some := range slices.Chunk(c.topics, topicsPerLock) {
		c.Store.Shard.RLock()
		for _, t := range some {
			for _, q := range t.queues.Queues {
				t.In += int64(q.End())
				t.Stored += q.Count(q.Min())
				t.InBytes += q.Bytes()
			}
			r.Topics = append(r.Topics, t.Topic)
		}
		c.Store.Shard.RUnlock()
	}
}

// listGroups lists the groups with the topics in which they have offsets or have got messages, and says how many such pairs there are.
func (c *census) listGroups(r *sample.Reading) int {
	order := func(a, b store.Pair) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Topic, b.Topic))
	}
	pairs, delivered := c.Store.Pairs(""), c.Meters.Delivered()
	committed := pairs
	for p, got := range delivered {
		if t := r.Topic(p.Topic); t != nil && p.Group == metrics.NoGroup {
			t.Fetched = got.Count
		}
		if _, ok := slices.BinarySearchFunc(committed, p, order); !ok {
			if _, exists := slices.BinarySearch(c.groups, p.Group); exists {
				pairs = append(pairs, p)
			}
		}
	}
	if len(pairs) > len(committed) {
		slices.SortFunc(pairs, order)
	}
	all := make([]sample.Subscription, 0, len(pairs))
	r.Groups = make([]sample.Group, 0, len(c.groups))
	for names := c.groups; len(names) > 0 || len(pairs) > 0; {
		var g sample.Group
		if g.Deleted = len(names) == 0 || len(pairs) > 0 && pairs[0].Group < names[0]; g.Deleted {
			g.Name = pairs[0].Group
		} else {
			g.Name, names = names[0], names[1:]
		}
		first := len(all)
		for ; len(pairs) > 0 && pairs[0].Group == g.Name; pairs = pairs[1:] {
			got := delivered[pairs[0]]
			all = append(all, sample.Subscription{Topic: pairs[0].Topic, Out: got.Count, OutBytes: got.Bytes, OutByCommits: got.ByCommits})
		}
		g.Topics = slices.Clip(all[first:])
		r.Groups = append(r.Groups, g)
	}
	return len(all)
}

func (c *census) readGroup(g *sample.Group) {
	members := c.Clients.Members(g.Name)
	counted := LagTopics{c.Store, c.Pulling, c.Pops, c.Lite}.InShard(g.Name, members)
	listed := withTopics(g.Topics, counted)
	g.Members, g.Kafka, g.Topics = len(members), c.Clients.UsesKafka(g.Name), listed[:0]
	for _, s := range listed {
		_, counts := slices.BinarySearch(counted, s.Topic)
		if !c.readLag(g.Name, &s, counts, counts && len(members) > 0) {
			continue
		}
		s.Dropped = !counts
		if counts {
			s.LagAge, s.ReadyAge = c.ages.found()
			g.Lag, g.InFlight, g.LagAge = g.Lag+s.Lag, g.InFlight+s.InFlight, max(g.LagAge, s.LagAge)
		}
		if g.Kafka { // commits can be further apart than readings
			s.OutRate = c.Meters.GetRate(g.Name, []string{s.Topic})
		}
		g.Topics = append(g.Topics, s)
	}
	g.Topics = byParent(g.Topics)
}

// byParent merges the lite topics in a sorted list of subscriptions into their parents: there may be too many for figures of their own.
// Those that the group has dropped are left out.
func byParent(list []sample.Subscription) []sample.Subscription {
	if !slices.ContainsFunc(list, func(s sample.Subscription) bool { _, _, lite := queue.SplitLite(s.Topic); return lite }) {
		return list
	}
	var merged []sample.Subscription
	for _, s := range list {
		if parent, _, lite := queue.SplitLite(s.Topic); lite {
			s.Topic = parent
			if s.Dropped {
				continue
			}
		}
		i, found := slices.BinarySearchFunc(merged, s.Topic, func(s sample.Subscription, topic string) int { return strings.Compare(s.Topic, topic) })
		if found {
			merged[i].Add(&s)
		} else {
			merged = slices.Insert(merged, i, s)
		}
	}
	return merged
}

// withTopics adds the topics that a sorted list of subscriptions lacks.
func withTopics(list []sample.Subscription, topics []string) []sample.Subscription {
	known := list
	for _, topic := range topics {
		if _, ok := slices.BinarySearchFunc(known, topic, func(s sample.Subscription, topic string) int { return strings.Compare(s.Topic, topic) }); !ok {
			list = append(list, sample.Subscription{Topic: topic})
		}
	}
	if len(list) > len(known) {
		slices.SortFunc(list, func(a, b sample.Subscription) int { return strings.Compare(a.Topic, b.Topic) })
	}
	return list
}

// readLag counts the messages that a group has not acknowledged, and passes the oldest to c.ages. It returns false for a deleted topic.
func (c *census) readLag(group string, s *sample.Subscription, counts, wanted bool) bool {
	c.Store.Shard.RLock()
	defer c.Store.Shard.RUnlock()
	t, offsets := c.Store.Queues.Topic([]byte(s.Topic)), c.Store.Offsets.Named(group, s.Topic)
	if s.Committed = offsets != nil; t == nil || !s.Committed && !counts {
		return t != nil
	}
	leased, inOrder, oldest := c.Pops.Unacknowledged(group, s.Topic)
	s.Popped, s.Lag, s.InFlight = int64(leased), int64(leased), int64(leased+inOrder)
	c.ages.lag.reset()
	c.ages.ready.reset()
	if leased > 0 {
		c.ages.lag.position = oldest
		c.stalls.record(stallKey{group, s.Topic, PoppedMessages}, int64(oldest))
	}
	if waiting := c.Pops.Waiting(group, s.Topic, -1); waiting.Count > 0 {
		s.Lag += int64(waiting.Count)
		c.ages.ready.position = waiting.Position
	}
	s.Done = -s.Lag // the offsets have passed these
	used := len(t.Queues)
	if config := c.Store.TopicOf([]byte(s.Topic)); config != nil {
		used = min(used, int(max(config.ReadQueues, config.WriteQueues)))
	}
	members, broadcast := c.Pulling.LagMembers(group, s.Topic)
	for _, q := range t.Queues[:used] {
		at, delivered := offsets.At(q.ID()), offset.None
		if broadcast {
			slowest := pulling.Slowest(members, q)
			if at, delivered = slowest.Consumed, slowest.Delivered; at == offset.None {
				continue
			}
		}
		stored, _ := c.Store.Behind(q, at)
		s.Lost, s.Done = s.Lost+c.Missed.Of(group, q, at), s.Done+int64(max(at, 0))
		at = q.Isolation().SkipAborted(max(at, q.Min()))
		if stored == 0 {
			continue
		}
		pulled := max(at, delivered)
		if !broadcast && (s.Out > 0 || wanted) {
			pulled = min(max(at, c.Pulling.Pulled(group, s.Topic, q.ID())), q.End())
		}
		s.Lag += stored
		s.InFlight += int64(pulled-at) - q.Isolation().CountAborted(at, pulled)
		if pulled > at {
			c.ages.lag.consider(q, at)
			c.stalls.record(stallKey{group, s.Topic, q.ID()}, int64(at))
		}
		if inOrder > 0 { // an ordered pop does not move the offset
			if first, out := c.Pops.Oldest(group, s.Topic, q.ID()); out > 0 && first >= at {
				c.stalls.record(stallKey{group, s.Topic, q.ID()}, int64(first))
			}
		}
		if pulled = q.Isolation().SkipAborted(pulled); pulled < q.End() {
			c.ages.ready.consider(q, pulled)
		}
	}
	s.InFlight = min(s.InFlight, s.Lag)
	return true
}
