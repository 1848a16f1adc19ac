package popping

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A group may pop a topic and later be switched to pulling it (SetPopMode). Pulling members read only %RETRY%group, so nobody reads the pop
// retry topic any more. The leader therefore moves that topic's unread messages, and the unacknowledged popped ones, to %RETRY%group.

// pulls reports whether a group was told to pull a topic, and gRPC members have not taken over since.
func (s *Service) pulls(group, topic string) bool {
	return s.toldToPull(group, topic) && !s.popsRetries(group, topic)
}

func (s *Service) toldToPull(group, topic string) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	mode, ok := s.pops.Mode(group, topic)
	return ok && !mode.Pop
}

// leftOver is the unread part of a queue in a group's pop retry topic.
type leftOver struct {
	group, topic, retry string
	queue               *queue.Queue
	at                  message.QueueOffset
}

// leftOvers finds the unread pop retries of the groups that now pull.
func (s *Service) leftOvers() (list []leftOver) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	s.pops.Modes(func(group, topic string, m pop.Mode) {
		if m.Pop {
			return
		}
		l := leftOver{group: group, topic: topic, retry: message.PopRetryTopicV2(group, topic)}
		t := s.store.Queues.Topic([]byte(l.retry))
		if t == nil {
			return
		}
		offsets := s.store.Offsets.Of([]byte(group), []byte(l.retry))
		for _, l.queue = range t.Queues {
			if l.at = max(offsets.At(l.queue.ID()), l.queue.Min()); l.at < l.queue.End() {
				list = append(list, l)
			}
		}
	})
	return list
}

// moveLeftOvers moves some unread pop retries of groups that now pull to %RETRY%group, and reports whether there were any. A member that
// pops at the same time may get a message as well.
func (s *Service) moveLeftOvers(ctx context.Context, term uint64) (moved bool, problems error) {
	for _, l := range s.leftOvers() {
		if !s.pulls(l.group, l.topic) {
			continue
		}
		list, err := s.readLeftOver(ctx, &l, returnBatch, func(rec *message.Record) (*sending.Request, error) {
			rec.ReconsumeTimes-- // it was counted when it came here
			return s.retries.ForPullers(ctx, l.group, l.topic, rec)
		})
		if err != nil {
			problems = errors.Join(problems, err)
			continue
		}
		if len(list) == 0 {
			continue
		}
		list, err = s.storeReturned(ctx, term, list, s.postponeFailed(ctx), commitPast)
		if err != nil {
			return moved, err
		}
		moved = moved || len(list) > 0
	}
	return moved, problems
}

// readLeftOver reads up to n messages of l, and prepares their copies. The messages move in order, so an unreadable one delays the
// following ones.
func (s *Service) readLeftOver(ctx context.Context, l *leftOver, n int, copyOf func(*message.Record) (*sending.Request, error)) (list []redelivery, err error) {
	entries, err := s.store.RawEntries(l.queue, l.at, make([]queue.Entry, min(n, returnBatch)))
	if err != nil {
		return nil, fmt.Errorf("read what group %s has left in topic %s, queue %d: %w", l.group, l.retry, l.queue.ID(), err)
	}
	limit := min(returnBytes, s.store.Shard.MaxBatch()/2)
	for i, e := range entries {
		if limit -= int(e.Size) + sending.CopyOverhead; limit < 0 && i > 0 || s.returns.Waits(e.Position, s.store.Now()) {
			break
		}
		r := redelivery{Ended: l.asEnded(e)}
		rec, err := s.store.VerifiedRecord(e)
		if store.IsGone(err) {
			s.logDamaged(r.Ended, err)
			list = append(list, r)
			continue
		}
		if err == nil {
			r.send, err = copyOf(&rec)
		}
		if err != nil {
			return list, s.backOff(ctx, r.Ended, err)
		}
		list = append(list, r)
	}
	return list, nil
}

// asEnded describes a message of the queue as an ended lease, so that it can be redelivered.
func (l *leftOver) asEnded(e queue.Entry) *pop.Ended {
	return &pop.Ended{Group: l.group, Topic: l.retry, Queue: l.queue.ID(), Offset: e.Offset, Place: entry.Location{Position: e.Position, Size: e.Size}}
}
