package forwarder

import (
	"maps"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// Unforwarded returns, by binding and then by queue, the offset at which a new leader of a shard would go on with a topic. Retention deletes
// nothing from there on. The stored cursors also count if this node does not know their binding yet.
func (s *Service) Unforwarded(b *broker.Broker, name string) map[string][]message.QueueOffset {
	t, _ := b.Topic(name)
	topic := routed.Topic{Name: name, ID: t.ID}
	known := map[int64]*graph.Binding{}
	for _, binding := range s.bindingsOf(topic) {
		known[binding.ID] = binding
	}
	if len(known) == 0 && len(progressTable.WithPrefix(b.Records, topic.Key())) == 0 {
		return nil
	}
	indexes, created := b.Routed.Queues(topic)
	stored := make([]*status, len(indexes))
	for id := range stored {
		stored[id] = storedStatus(b, &routed.Source{Topic: topic, Queue: int32(id)}, created)
		for binding := range stored[id].starts {
			if _, ok := known[binding]; !ok {
				known[binding] = nil
			}
		}
	}
	found := map[string][]message.QueueOffset{}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		label, serves := strconv.FormatInt(id, 10), func(string) bool { return true }
		if binding := known[id]; binding != nil {
			destinations := s.destinationsOf(binding)
			label, serves = binding.Name, func(topic string) bool { _, ok := destinations()[topic]; return ok }
		}
		for _, q := range stored {
			found[label] = append(found[label], q.firstFor(id, serves))
		}
	}
	return found
}

// storedStatus reads the cursors of a queue. The main one comes first, because it is stored last.
func storedStatus(b *broker.Broker, from *routed.Source, created message.Position) *status {
	key := queueKey(from)
	row, _ := progressTable.Get(b.Records, key)
	if row.Value.Created != 0 && row.Value.Created < created {
		return new(status)
	}
	stored := &status{starts: row.Value.Starts, main: position{next: row.Value.Next}}
	for _, row := range behindTable.WithPrefix(b.Records, key) {
		topic, _ := routed.CutTopic(row.Key[len(key):])
		for _, next := range row.Value {
			stored.behind = append(stored.behind, position{topic: topic, next: next})
		}
	}
	return stored
}

// firstFor returns the first offset that a binding has not forwarded to all of its destinations; 0 until the binding has started.
func (s *status) firstFor(binding int64, serves func(topic string) bool) offset {
	start, started := s.starts[binding]
	if !started {
		return 0
	}
	first := s.main.next
	for _, p := range s.behind {
		if serves(p.topic.Name) {
			first = min(first, p.next)
		}
	}
	return max(first, start.Offset)
}
