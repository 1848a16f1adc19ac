package pulling

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A replicated shard checks consumers' offsets only while its log has the record of a loss. The record is the first entry of the leader that found
// the loss, so every later leader has it. Leaders count its minutes down: time without a leader does not count, as no consumer can return then.

// uncleanStop is what the folder of a single server says about lost messages when the server first starts as a replica.
type uncleanStop struct {
	tail message.Position // of the log at this start
	ends shard.Ends       // of the queues after an earlier stop; may be nil
}

// TakeOver discards the in-memory read state when this replica becomes the leader.
func (s *Service) TakeOver(ctx context.Context) {
	s.readings.forget("", "")
	s.progress.take()
	var k *lossGuard
	if losses := s.store.Losses(); len(losses) > 0 {
		k = s.guardFrom(losses[0].Position)
	}
	if s.unclean != nil {
		k = s.guardFrom(s.recordUncleanStop(ctx))
	}
	s.guard.Store(k)
	s.clampOffsetsToEnds(ctx)
}

// windows lists the queues that have had messages, by topic.
func (s *Service) windows(yield func(topic string, w *store.Window) bool) {
	type id struct {
		topic string
		queue int32
	}
	var ids []id
	s.store.Shard.RLock()
	s.store.Queues.Each(func(topic string, q *queue.Queue) {
		if q.End() != 0 {
			ids = append(ids, id{topic, q.ID()})
		}
	})
	s.store.Shard.RUnlock()
	for _, q := range ids {
		if w, ok := s.store.Window(q.topic, q.queue); ok && !yield(q.topic, &w) {
			return
		}
	}
}

// guardFrom returns the loss guard for a loss at a log position.
func (s *Service) guardFrom(lost message.Position) *lossGuard {
	k := newLossGuard()
	k.ends, k.earlier = nil, map[*queue.Queue]message.QueueOffset{}
	for _, w := range s.windows {
		k.earlier[w.Queue] = w.EndAt(lost)
	}
	return k
}

// recordUncleanStop moves the record of a single server's unclean stop into the log, and returns the position of the loss.
func (s *Service) recordUncleanStop(ctx context.Context) message.Position {
	lost := s.unclean.tail
	if ends := s.unclean.ends; ends != nil {
		for topic, w := range s.windows {
			var first [1]queue.Entry
			if found, err := s.store.RawEntries(w.Queue, max(ends[topic][w.Queue.ID()], w.Low), first[:]); err == nil && len(found) > 0 {
				lost = min(lost, found[0].Position)
			}
		}
	}
	if err := s.store.Do(ctx, entry.PutLoss(lost, entry.LossMinutes)); err != nil {
		s.store.Log.Warn("the unclean stop of the single server is not recorded in the log: under another leader, consumers may pass over new messages", "error", err)
		return lost
	}
	s.unclean = nil
	_ = shard.RemoveEnds(s.folder) // later starts as a replica ignore the file
	return lost
}

// RenewGuard records a loss again, with all its minutes. It is for consumers that come late, from a former cluster that has gone on serving.
func (s *Service) RenewGuard(ctx context.Context, lost message.Position) error {
	s.counting.Lock()
	defer s.counting.Unlock()
	if err := s.store.Do(ctx, entry.PutLoss(lost, entry.LossMinutes)); err != nil {
		return err
	}
	if s.guard.Load() == nil {
		s.guard.Store(s.guardFrom(lost))
	}
	return nil
}

// expireLosses counts down the minutes of the recorded losses, and ends the guard with the last of them.
func (s *Service) expireLosses(ctx context.Context) {
	for period.Sleep(ctx, time.Minute) {
		if s.guard.Load() != nil {
			s.countMinute(ctx)
		}
	}
}

func (s *Service) countMinute(ctx context.Context) {
	s.counting.Lock()
	defer s.counting.Unlock()
	var commands []entry.Command
	for _, l := range s.store.Losses() {
		commands = append(commands, entry.PutLoss(l.Position, l.Minutes-1))
	}
	if s.store.Do(ctx, commands...) == nil && len(s.store.Losses()) == 0 { // after an error, the guard lasts a minute longer
		s.guard.Store(nil)
	}
}
