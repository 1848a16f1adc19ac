package holding

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Topic is a topic and its holders at one moment.
type Topic struct {
	Index *queue.Topic
	Policy
	Queues  []Queue // by ID
	holders []holder
	// anyGroup says that every group holds, even for ever. An unused group must not pin a declared queue, although its topic has Keeps.
	anyGroup bool
}

// Queue has the messages from Low up to End. Those from Awaited on have a holder.
type Queue struct {
	Index             *queue.Queue
	Low, Awaited, End message.QueueOffset
}

// holder is somebody who consumes a topic, with or without messages that wait.
type holder struct {
	kind, name string
	from       []message.QueueOffset // by queue, between Low and End
	waits      bool                  // for some message

	attendance // of a group
}

// AwaitedFrom returns the first awaited offset of a queue; 0 for a queue that is newer than t.
func (t *Topic) AwaitedFrom(id int32) message.QueueOffset {
	if int(id) >= len(t.Queues) {
		return 0
	}
	return t.Queues[id].Awaited
}

// IsAwaited reports whether any message has a holder.
func (t *Topic) IsAwaited() bool {
	return slices.ContainsFunc(t.Queues, func(q Queue) bool { return q.Awaited < q.End })
}

// add records a holder. first gives its offset in a queue.
func (t *Topic) add(h holder, first func(*queue.Queue) message.QueueOffset) {
	h.from = make([]message.QueueOffset, len(t.Queues))
	for i := range t.Queues {
		q := &t.Queues[i]
		h.from[i] = min(max(first(q.Index), q.Low), q.End)
		h.waits = h.waits || h.from[i] < q.End
		if !h.lapsed {
			q.Awaited = min(q.Awaited, h.from[i])
		}
	}
	t.holders = append(t.holders, h)
}

// fromList is the offsets of a holder that has them by queue. It awaits all of a queue that the list lacks.
func fromList(list []message.QueueOffset) func(*queue.Queue) message.QueueOffset {
	return func(q *queue.Queue) message.QueueOffset {
		if int(q.ID()) < len(list) {
			return list[q.ID()]
		}
		return 0
	}
}

// Look finds the holders of a topic or a light queue. One whose policy spares nothing has none. The caller must not hold the state lock.
func (s *Service) Look(index *queue.Topic) *Topic {
	s.store.Shard.RLock()
	policy := s.PolicyOf(index.Name)
	s.store.Shard.RUnlock()
	return s.LookAs(index, policy)
}

// LookAs is Look with another policy than the topic's.
func (s *Service) LookAs(index *queue.Topic, policy Policy) *Topic {
	t := &Topic{Index: index, Policy: policy}
	s.store.Shard.RLock()
	for i := 0; i < len(index.Queues) && !index.Gone(); i++ {
		q := index.Queues[i]
		t.Queues = append(t.Queues, Queue{Index: q, Low: min(q.Indexed(), q.End()), Awaited: q.End(), End: q.End()})
	}
	s.store.Shard.RUnlock()
	if !t.Spares || !slices.ContainsFunc(t.Queues, func(q Queue) bool { return q.End > 0 }) {
		return t
	}
	var routes Routes
	if s.src.Routes != nil && !message.IsLight(index.Name) {
		routes = s.src.Routes(index.Name)
	}
	consumed := s.addGroups(t, routes)
	for _, name := range slices.Sorted(maps.Keys(routes.Bindings)) {
		t.add(holder{kind: sample.HeldByBinding, name: name}, fromList(routes.Bindings[name]))
	}
	switch group, dead := strings.CutPrefix(index.Name, message.DLQPrefix); {
	case dead:
		var first []message.QueueOffset
		if s.src.FirstNewLetters != nil {
			first = s.src.FirstNewLetters(group)
		}
		t.add(holder{kind: sample.HeldAsDeadLetters, name: group}, fromList(first))
	case !consumed && index.Name == message.TopicTransactionStale && s.src.FirstAbandoned != nil:
		t.add(holder{kind: sample.HeldUnclaimed}, fromList(s.src.FirstAbandoned()))
	case !consumed && (t.Keeps || index.Name == message.TopicTransactionStale || index.Name == message.TopicUndelivered):
		t.add(holder{kind: sample.HeldUnclaimed}, fromList(nil))
	}
	return t
}

// Unclaimed counts the messages of a system topic that no group consumes, whatever the server's retention.
func (s *Service) Unclaimed(topic string) (messages int64) {
	s.store.Shard.RLock()
	index := s.store.Queues.Topic([]byte(topic))
	s.store.Shard.RUnlock()
	if index == nil {
		return 0
	}
	t := s.LookAs(index, Policy{Spares: true})
	for i := range t.holders {
		for id, q := range t.Queues {
			if h := &t.holders[i]; h.kind == sample.HeldUnclaimed {
				messages += int64(q.End - h.from[id])
			}
		}
	}
	return messages
}

// addGroups adds the groups that consume a topic, and reports whether any of them holds.
func (s *Service) addGroups(t *Topic, routes Routes) (consumed bool) {
	st, topic := s.store, t.Index.Name
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	names := slices.Concat(st.Offsets.GroupsOf(topic), (*s.readers.Load())[topic], s.ownerOfRetries(topic))
	if routes.Queue || st.AwaitsOwnGroup(topic) {
		names = append(names, topic)
	}
	t.anyGroup = t.Keeps && (!routes.Queue || routes.Adopted)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		h := holder{kind: sample.HeldByGroup, name: name}
		switch {
		case routes.Queue && name == topic:
			h.kind = sample.HeldByQueue
		case !t.anyGroup && !s.mayHold(name):
			continue
		default:
			h.attendance = s.attendanceOf(name, t)
		}
		t.add(h, s.progressOf(name, t))
		consumed = consumed || !h.lapsed
	}
	return consumed
}

// mayHold reports whether a name with offsets is that of a program's group, or of one of its members. REQUIRES: the state lock, shared.
func (s *Service) mayHold(name string) bool {
	group, _, _ := store.SplitMember(name)
	g := s.store.GroupOf([]byte(group))
	return g != nil && !g.CommandsOnly() && !message.IsSystemGroup(group) && !message.IsPredefinedGroup(group)
}

// ownerOfRetries returns the group of a retry topic, which waits there even before it has offsets. The name of a topic for pops goes on
// with "+TOPIC" or "_TOPIC". REQUIRES: the state lock, shared.
func (s *Service) ownerOfRetries(topic string) []string {
	name, ok := message.GroupOfRetryTopic(topic)
	name, _, _ = strings.Cut(name, "+")
	for end := len(name); ok && end > 0; end = strings.LastIndexByte(name[:end], '_') {
		if s.store.Groups.Get([]byte(name[:end])) != nil {
			return []string{name[:end]}
		}
	}
	return nil
}

// progressOf returns the function that finds a group's first unfinished message. REQUIRES: the state lock, shared, for both.
func (s *Service) progressOf(name string, t *Topic) func(*queue.Queue) message.QueueOffset {
	topic := t.Index.Name
	if slowest := s.broadcast(name, topic); slowest != nil && !t.anyGroup && !store.IsMember(name) && !message.IsRetryTopic(topic) {
		return func(q *queue.Queue) message.QueueOffset {
			if at := slowest(q); at >= 0 {
				return at
			}
			return q.End()
		}
	}
	offsets := s.store.Offsets.Named(name, topic)
	return func(q *queue.Queue) message.QueueOffset {
		first := q.Isolation().SkipAborted(max(offsets.At(q.ID()), q.Indexed()))
		if s.src.FirstPopped != nil {
			first = min(first, s.src.FirstPopped(name, topic, q.ID()))
		}
		return first
	}
}

func (s *Service) broadcast(name, topic string) func(*queue.Queue) message.QueueOffset {
	if s.src.Broadcast == nil {
		return nil
	}
	return s.src.Broadcast(name, topic)
}

// FindReaders looks for the groups that consume a topic without having offsets in this shard: those that have some in another shard, and
// connected broadcast members. [Service.Look] uses the latest result. The caller must not hold the state lock.
func (s *Service) FindReaders() {
	readers := map[string][]string{}
	if c := s.store.Config(); c.Others != nil {
		s.store.Shard.RLock()
		groups := slices.Collect(s.store.Groups.Names())
		s.store.Shard.RUnlock()
		for _, group := range groups {
			for _, topic := range c.Others.TopicsOf(c.Name, group) {
				readers[topic] = append(readers[topic], group)
			}
		}
	}
	for _, group := range s.src.Clients.ConsumerGroups() {
		for _, m := range s.src.Clients.Members(group) {
			if m.Consumer.Model != clients.Broadcasting {
				continue
			}
			for _, topic := range m.BroadcastTopics() {
				readers[topic] = append(readers[topic], group)
			}
		}
	}
	s.readers.Store(&readers)
}

// Topics lists the topics and light queues that have ever had a message, by name.
func (s *Service) Topics() (list []*queue.Topic) {
	s.store.Shard.RLock()
	s.store.Queues.Each(func(_ string, q *queue.Queue) {
		if n := len(list); q.End() > 0 && (n == 0 || list[n-1] != q.Topic()) {
			list = append(list, q.Topic())
		}
	})
	s.store.Shard.RUnlock()
	slices.SortFunc(list, func(a, b *queue.Topic) int { return strings.Compare(a.Name, b.Name) })
	return list
}
