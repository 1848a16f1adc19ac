package retention

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// The log is deleted in whole segments, and a quiet shard may take months to fill one. So the leader also trims the queues by age.

// expiry is the state of the leader's task that trims queues by age.
type expiry struct {
	s    *Service
	last int64 // ms, of the last round
}

// runOnce trims the queues at most once per retention-time / retentionSlackDivisor, if the log has a message that is overdue by that much.
func (e *expiry) runOnce(ctx context.Context) error {
	st := e.s.store
	keep, now := st.Config().RetentionTime, st.Now()
	step := keep.Milliseconds() / retentionSlackDivisor
	if e.last = min(e.last, now); !st.Config().ExpireOnTime || keep <= 0 || now-e.last < step { // the clock may be set back
		return nil
	}
	ages, segments := st.Ages.Look(), st.Shard.Log().Segments()
	if len(segments) == 0 || ages.Of(segments[0].Start, segments[0].FirstTime) <= keep.Milliseconds()+step {
		return nil
	}
	e.last = now
	e.s.holding.FindReaders()
	for some := range slices.Chunk(e.s.topicsOfTheLog(), commandsPerEntry) {
		var trims []trim
		for _, t := range some {
			one, err := e.s.expiredOf(ctx, t, &ages, keep)
			if err != nil {
				return err
			}
			if len(one.items) > 0 {
				trims = append(trims, one)
			}
		}
		if err := e.s.storeTrims(ctx, "older than retention-time", trims...); err != nil {
			return err
		}
	}
	return nil
}

// topicsOfTheLog lists the topics and light queues that have messages, and keep them, unless they are awaited, no longer than the log does.
func (s *Service) topicsOfTheLog() (list []*queue.Topic) {
	st := s.store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	limits, listed := s.limitsOfTopics(), map[*queue.Topic]bool{}
	st.Queues.Each(func(name string, q *queue.Queue) {
		t := q.Topic()
		if q.Indexed() >= q.End() || listed[t] || t.Retained() && !s.holding.PolicyOf(name).Protects() || limits[name].time > 0 || message.IsSystemTopic(name) || s.hasObjects(name) {
			return
		}
		if config := st.Topics.Get([]byte(name)); config == nil || !config.Compacted() {
			list, listed[t] = append(list, t), true
		}
	})
	return list
}

func (s *Service) expiredOf(ctx context.Context, t *queue.Topic, ages *clock.Moment, keep time.Duration) (trim, error) {
	found := trim{topic: t}
	for id := int32(0); ; id++ {
		w, ok := s.store.Window(t.Name, id)
		if !ok {
			return found, nil
		}
		if w.Low >= w.High {
			continue
		}
		if err := s.store.AwaitServerPermit(ctx); err != nil {
			return found, err
		}
		young, err := w.Young(ages, keep)
		if err != nil {
			return found, err
		}
		if young > w.Logged() {
			found.items = append(found.items, entry.QueueAt{Queue: id, Offset: young})
		}
	}
}
