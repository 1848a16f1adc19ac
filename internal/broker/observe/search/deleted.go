package search

import (
	"errors"
	"math"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// RecordAt reads the message at a position for a lookup. The reason is NoMessage if it was deleted.
func (s *Service) RecordAt(pos message.Position) ([]byte, message.Record, error) {
	raw, r, err := s.store.HeldRecordAt(pos)
	if err != nil {
		return nil, r, err
	}
	switch deleted, err := s.OutlivesItsMessage(&r); {
	case err != nil:
		return nil, r, err
	case deleted:
		return nil, message.Record{}, refusal.New(refusal.NoMessage, "can not find message by the offset, %d", pos)
	}
	return raw, r, nil
}

// OutlivesItsMessage reports whether a record is a delayed or half message that no longer waits, and whose topic has deleted it since.
func (s *Service) OutlivesItsMessage(r *message.Record) (bool, error) {
	if !store.KeepsWaitingMessages(string(r.Topic)) {
		return false, nil
	}
	if waits, err := s.Waits(r); waits || err != nil {
		return false, err
	}
	topic, _ := message.Property(r.Properties, message.PropertyRealTopic)
	if s.predates(r, topic) {
		return true, nil
	}
	if deletes, err := s.mayHaveDeletedSince(string(topic), r.Position); !deletes || err != nil {
		return false, err
	}
	delivered, err := s.hasCopy(topic, r)
	return !delivered, err
}

// predates reports whether a topic was made after a record, or does not exist.
func (s *Service) predates(r *message.Record, topic []byte) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	t := s.store.Queues.Topic(topic)
	return t == nil || r.Position < t.Created()
}

// mayHaveDeletedSince reports whether a topic may have deleted a message that was stored after a position.
func (s *Service) mayHaveDeletedSince(topic string, at message.Position) (bool, error) {
	for id := int32(0); ; id++ {
		w, ok := s.store.Window(topic, id)
		switch {
		case !ok:
			return false, nil
		case w.Queue.Topic().Compactable():
			return true, nil
		case w.Low == 0:
			continue
		}
		first, err := s.store.RawEntries(w.Queue, w.Low, make([]queue.Entry, 1))
		if err != nil || len(first) == 0 || first[0].Position > at {
			return true, err
		}
	}
}

// hasCopy reports whether a topic has the message that was delivered for a record.
func (s *Service) hasCopy(topic []byte, r *message.Record) (found bool, err error) {
	id, _ := message.Property(r.Properties, message.PropertyUniqueKey)
	s.store.Shard.RLock()
	index := s.keys.Search()
	s.store.Shard.RUnlock()
	var failed error
	err = index.Each(key.Topic(topic).Of(id), 0, math.MaxInt64, func(pos message.Position) bool {
		_, delivered, err := s.store.HeldRecordAt(pos)
		if err != nil && !refusal.Is(err, refusal.NoMessage) {
			failed = err
		}
		found = err == nil && delivered.BornTime == r.BornTime && pos > r.Position
		return !found && failed == nil
	})
	return found, errors.Join(err, failed, index.Close())
}
