package export

import (
	"context"

	"github.com/metaqio/metaq/client/admin"
)

// A topic that gets fewer read queues keeps the others with their messages, but no broker serves a pull of them.

const causeUnread = "the queue is not among the topic's read queues, so these messages are left out until it is again"

// unreadQueues lists the queues behind the readable ones. Of a broker that does not count them, it knows those that are written or were exported.
func (s *shard) unreadQueues(config admin.TopicConfig) (queues []admin.Queue) {
	q := s.queues[0]
	// The route may be older than the configuration.
	for q.ID = max(int32(len(s.queues)), config.ReadQueues); q.ID < max(config.StoredQueues, config.WriteQueues, int32(len(s.plan.Queues))); q.ID++ {
		queues = append(queues, q)
	}
	return queues
}

// reportUnread reports, once, the messages of queues that cannot be read. The plans stay before them, so a later run can still export them.
func (s *shard) reportUnread(ctx context.Context, queues []admin.Queue) error {
	if len(queues) == 0 {
		return nil
	}
	p := s.nextPlan(s.plan.Hour, nil)
	p.Queues = append(p.Queues, make([]span, int(queues[len(queues)-1].ID)+1-len(p.Queues))...)
	var earlier int64 // reported, and still there
	for _, q := range queues {
		first, end, err := s.client.Bounds(ctx, q)
		if err == nil && !s.Until.IsZero() && end > 0 {
			end, err = s.client.OffsetAt(ctx, q, s.Until.UnixMilli())
		}
		if err != nil {
			return err
		}
		at := &p.Queues[q.ID]
		earlier += max(min(at.Unread, end)-max(at.To, first), 0)
		if from := max(at.To, at.Unread); from < end {
			p.Lost, at.Unread = append(p.Lost, loss{q.ID, from, end, hourOf(s.Now()), causeUnread}), end
		}
	}
	if earlier > 0 && !s.resumed {
		s.warn("shard %s still has %d messages that are left out, because the topic has only %d read queues there", s.name, earlier, len(s.queues))
	}
	if p.Lost == nil {
		return nil
	}
	return s.save(ctx, p, nil)
}
