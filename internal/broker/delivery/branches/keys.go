package branches

import (
	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Keys says where the keys of a topic belong, in all shards together.
type Keys struct {
	Layout   orderkey.Layout
	Writable orderkey.Queues // none if the topic does not exist yet
	Ordered  bool
}

// place gives each message with a key the queue of that key, if this shard has it. If another shard has it, and the topic depends on one
// queue for each key, the work is refused: a branch stores all its messages in one shard.
func (s *Service) place(w *Work) error {
	own, byTopic := s.src.Store.Config().Name, map[string]Keys{}
	for _, m := range w.Messages {
		if m.QueueID >= 0 {
			continue
		}
		k, known := byTopic[string(m.Topic)]
		if !known {
			k = s.src.Keys(string(m.Topic))
			byTopic[string(m.Topic)] = k
		}
		key := k.Layout.KeyOf(m.Properties)
		if len(key) == 0 || len(k.Writable) == 0 {
			continue
		}
		switch shard, id := k.Writable.At(k.Layout.Index(key, k.Writable)); {
		case shard == own:
			m.QueueID = id
		case k.Ordered || k.Layout.ByKeys:
			const text = "the key %.100q of topic %.255s belongs to shard %s, and this transaction is of shard %s: send to a topic that has no order " +
				"and no partitioner, and bind that to this one with `metaq route bind`"
			return refusal.New(refusal.InvalidParameter, text, key, m.Topic, shard, own)
		}
	}
	return nil
}
