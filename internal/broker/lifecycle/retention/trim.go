package retention

import (
	"context"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// DeleteBefore deletes the messages of a queue before an offset, or all for -1, and returns the queue's first offset.
func (s *Service) DeleteBefore(ctx context.Context, topic string, queue int32, before message.QueueOffset, actor string) (message.QueueOffset, error) {
	s.registry.Changing.Lock() // a new topic of the name has other messages at these offsets
	defer s.registry.Changing.Unlock()
	t, _ := s.store.Topic(topic)
	w, ok := s.store.Window(topic, queue)
	if before == -1 {
		before = w.High
	}
	switch {
	case !ok:
		return 0, refusal.New(refusal.TopicNotFound, "shard %s has no queue %d of topic %s", s.store.Config().Name, queue, topic)
	case t.Compacted() && t.Attributes[AttributeRetentionTime] == "" && !entry.LimitsSize(t.Attributes):
		return 0, refusal.New(refusal.IllegalOperation, "topic %s keeps the newest message of each key: a message without a body deletes a key", topic)
	case before < 0 || before > w.High:
		return 0, refusal.New(refusal.NoMessage, "queue %d of topic %s ends at offset %d, so it has no offset %d", queue, topic, w.High, before)
	case before <= w.Low:
		return w.Low, nil
	}
	return before, s.TrimTo(ctx, &entry.TrimQueues{Topic: topic, Items: []entry.QueueAt{{Queue: queue, Offset: before}}, Reason: "deleted by " + actor})
}

// Purge deletes all messages of some topics in one entry, and counts them.
func (s *Service) Purge(ctx context.Context, topics []string, actor string) (messages int64, _ error) {
	s.registry.Changing.Lock()
	defer s.registry.Changing.Unlock()
	var trims []*entry.TrimQueues
	for _, topic := range topics {
		t, _ := s.store.Topic(topic)
		trim := &entry.TrimQueues{Topic: topic, Reason: "purged by " + actor}
		for queue := int32(0); ; queue++ {
			w, ok := s.store.Window(topic, queue)
			if !ok {
				break
			}
			if w.High > w.Low {
				trim.Items, messages = append(trim.Items, entry.QueueAt{Queue: queue, Offset: w.High}), messages+int64(w.High-w.Low)
			}
		}
		if len(trim.Items) == 0 {
			continue
		}
		if err := s.CheckPurge(topic); err != nil { // after the ends were read, so no transaction has records on both sides of them
			return 0, err
		}
		trims = append(trims, trim)
		if t.Compacted() { // older releases do not trim such a topic
			if err := s.store.RequireFormat(ctx, entry.FormatRetention); err != nil {
				return 0, err
			}
		}
	}
	if len(trims) == 0 {
		return 0, nil
	}
	return messages, s.TrimTo(ctx, trims...)
}

// CheckPurge refuses to purge a topic in which an open Kafka transaction has records. Its commit would deliver only the others.
func (s *Service) CheckPurge(topic string) error {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	for t := range s.store.Transactions.All() {
		for q := range t.Queues() {
			if q.Topic == topic {
				return &refusal.Error{
					Reason: refusal.Conflict, Text: "topic " + names.ShownTopic(topic) + " has records of the open Kafka transaction of " + t.ID + ", which a purge would split",
					Next: "stop its producer or wait for the transaction, or end it with `metaq txn kafka abort`",
				}
			}
		}
	}
	return nil
}

// TrimTo stores commands in one entry, and warns of the groups that lose messages by them.
func (s *Service) TrimTo(ctx context.Context, trims ...*entry.TrimQueues) error {
	var topic string // all
	if len(trims) == 1 {
		topic = trims[0].Topic
	}
	s.trimming.Lock()
	defer s.trimming.Unlock()
	lost := s.lost(topic)
	if err := s.store.Do(ctx, appendCommands(nil, trims)...); err != nil {
		return err
	}
	s.warnLost(lost, topic)
	s.countLost(ctx, topic)
	return nil
}
