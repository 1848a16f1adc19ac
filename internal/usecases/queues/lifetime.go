package queues

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
)

const (
	reviewPause      = 20 * time.Millisecond // at least, between two rounds of reviews
	reviewRetryPause = time.Second
)

// runLifetimes reviews queues when they are due, while this node leads the control shard.
func (s *Service) runLifetimes(ctx context.Context) {
	for period.Sleep(ctx, reviewPause) {
		l := s.control.Leader()
		var due <-chan time.Time
		if !l.Here {
			s.usage.clear()
		} else if next, ok := s.reviewDue(ctx, l.Term); ok {
			due = time.After(time.Until(next))
		}
		select {
		case <-due:
		case <-s.usage.wake:
		case <-l.Changed:
		case <-ctx.Done():
		}
	}
}

// reviewDue returns when it has to run again, unless ok is false.
func (s *Service) reviewDue(ctx context.Context, term uint64) (next time.Time, ok bool) {
	topics, all := s.usage.takeDue(term)
	if all {
		topics = table.Keys(s.control.Records)
	}
	for _, topic := range topics {
		if !s.needsReview(topic) {
			continue
		}
		err := s.exclusively(ctx, func(ctx context.Context) (bool, error) { return s.review(ctx, topic) })
		if err != nil && ctx.Err() == nil {
			s.opts.Log.Warn("a queue is not created or deleted yet; that is tried again", "topic", topic, "error", err)
			s.usage.scheduleAt(topic, time.Now().Add(reviewRetryPause))
		}
	}
	return s.usage.nextDue()
}

func (s *Service) needsReview(topic string) bool {
	q := s.queue(topic)
	return q == nil || q.temporary() || q.lacksGrant()
}

// review finishes the creation or deletion of a queue, deletes a queue whose time has come, and completes an older row.
// REQUIRES: changing.
func (s *Service) review(ctx context.Context, topic string) (stored bool, _ error) {
	row, ok := table.Get(s.control.Records, topic)
	switch q := row.Value; {
	case !ok:
		s.usage.forget(topic)
	case q.State == creating:
		return true, s.finishCreation(ctx, broker.ServerCaller(), q)
	case q.State == deleting || !s.hasTopic(&q) || s.usage.isOver(s.control.Leader().Term, &q, s.opts.Router.Clustered()):
		return true, s.remove(ctx, broker.ServerCaller(), q)
	case q.lacksGrant():
		return s.storeGrant(ctx, q, &grant{s.deadLetterSender(&q)})
	}
	return false, nil
}
