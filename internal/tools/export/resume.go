package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/client/admin"
)

// resume finds the last plan, fulfils it, and returns cursors from there to the queues' ends.
func (s *shard) resume(ctx context.Context) ([]*cursor, error) {
	for {
		cursors, err := s.tryResume(ctx)
		if !errors.Is(err, errOvertaken) {
			s.resumed = s.resumed || err == nil
			return cursors, err
		}
	}
}

// tryResume is resume. Errors: errOvertaken.
func (s *shard) tryResume(ctx context.Context) ([]*cursor, error) {
	topic, err := s.describe(ctx)
	if err == nil {
		err = s.loadPlan(ctx)
	}
	if err == nil && s.sequence < 0 {
		err = s.begin(ctx, s.unreadQueues(topic.Brokers[0]))
	}
	if err != nil {
		return nil, err
	}
	if err := s.restartRecreatedQueues(ctx, topic); err != nil {
		return nil, err
	}
	cursors := make([]*cursor, len(s.queues))
	for i, q := range s.queues {
		cursors[i] = (&cursor{queue: q})
		if i < len(s.plan.Queues) {
			at := s.plan.Queues[i]
			cursors[i].next, cursors[i].ask, cursors[i].last = at.To, at.To, at.Last
		}
	}
	if err = s.findEnds(ctx, cursors); err == nil {
		err = s.verify(ctx, cursors)
	}
	s.mismatch = err != nil
	if err == nil || s.identity.Load() != nil { // an export without an identity must not get that of another topic
		err = cmp.Or(s.checkIdentity(ctx, topic), err)
	}
	if err != nil {
		return nil, err
	}
	if err := s.fulfil(ctx); err != nil {
		return nil, err
	}
	if err := s.reportUnread(ctx, s.unreadQueues(topic.Brokers[0])); err != nil {
		return nil, err
	}
	return cursors, s.commit(ctx)
}

// loadPlan finds the last plan by doubling and halving a step, because a list would grow with the age of the export.
func (s *shard) loadPlan(ctx context.Context) error {
	last := s.sequence
	for step, growing := int64(1), true; step > 0; {
		has, err := s.location.Has(ctx, planName(s.name, last+step))
		if err != nil {
			return err
		}
		if has {
			last += step
		}
		if growing = growing && has; growing {
			step *= 2
		} else {
			step /= 2
		}
	}
	if last == s.sequence {
		return nil
	}
	var p plan
	if err := getJSON(ctx, s.location, planName(s.name, last), &p); err != nil {
		return err
	}
	s.sequence, s.plan, s.fulfilled = last, p, false
	return nil
}

// begin creates the first plan, which only says where the queues begin.
func (s *shard) begin(ctx context.Context, unread []admin.Queue) (err error) {
	queues := slices.Concat(s.queues, unread)
	p := plan{Queues: make([]span, queues[len(queues)-1].ID+1)}
	if p.Hour, err = s.firstOpenHour(ctx); err != nil {
		return err
	}
	var removed int64
	for _, q := range queues {
		first, end, err := s.client.Bounds(ctx, q)
		at := first
		if from := s.manifest.From; err == nil && !from.IsZero() {
			at, err = s.offsetAt(ctx, q, from, end)
		}
		if err != nil {
			return err
		}
		if at = max(at, first); at == first {
			removed += first
		}
		p.Queues[q.ID] = span{From: at, To: at}
	}
	if removed > 0 && !s.sparse {
		s.warn("shard %s begins with the oldest messages that it still has: retention has removed %d earlier ones, so the first hours may lack some", s.name, removed)
	}
	return s.save(ctx, p, nil)
}

// offsetAt finds the first message at or after a time. If all are older, Apache RocketMQ 4 answers with the last message, and not with the end.
func (s *shard) offsetAt(ctx context.Context, q admin.Queue, t time.Time, end int64) (int64, error) {
	at, err := s.client.OffsetAt(ctx, q, t.UnixMilli())
	if err != nil || int(q.ID) >= len(s.queues) { // only a readable queue can be checked
		return at, err
	}
	stored, offset, err := s.storeTime(ctx, q, at, end)
	if stored != 0 && stored < t.UnixMilli() {
		return offset + 1, err
	}
	return at, err
}

// findEnds has the cursors read up to what their queues have now.
func (s *shard) findEnds(ctx context.Context, cursors []*cursor) error {
	asking, ctx := errgroup.WithContext(ctx)
	asking.SetLimit(pullsAtOnce)
	for _, c := range cursors {
		asking.Go(func() (err error) {
			c.newest = 0
			switch _, c.end, err = s.client.Bounds(ctx, c.queue); {
			case err != nil || c.end >= c.next:
			case c.end == 0 && s.identified: // only the first message shows a recreated queue, see restartRecreatedQueues
				c.end = c.next
			default:
				err = replaced(c, fmt.Sprintf("ends at offset %d", c.end))
			}
			return err
		})
	}
	return asking.Wait()
}

func replaced(c *cursor, finding string) error {
	return fmt.Errorf("queue %d was exported up to offset %d, but now %s. The topic was made anew, has lost messages, or is that of another cluster: "+
		"export to a new place", c.queue.ID, c.next, finding)
}

// verify checks that the last exported message of each queue is still the same, as far as the queue has it. A cursor at its end is checked
// once in a run.
func (s *shard) verify(ctx context.Context, cursors []*cursor) error {
	for _, c := range cursors {
		if c.last == 0 || c.next == c.end && s.resumed {
			continue
		}
		stored, offset, err := s.storeTime(ctx, c.queue, c.next-1, c.next)
		if err != nil {
			return err
		}
		if stored != 0 && offset == c.next-1 && stored != c.last {
			return replaced(c, "has another message before that offset")
		}
	}
	return nil
}

// fulfil publishes what the last plan promises, if its exporter has not.
func (s *shard) fulfil(ctx context.Context) error {
	if s.fulfilled {
		return nil
	}
	f := s.newFile(s.sequence, s.plan.Hour)
	defer f.discard()
	if has, err := s.location.Has(ctx, f.name); err != nil {
		return err
	} else if has || s.plan.Rows == 0 {
		return s.publish(ctx, s.plan.Lost, nil)
	}
	var cursors []*cursor
	for i, at := range s.plan.Queues {
		if at.From == at.To {
			continue
		}
		if i >= len(s.queues) {
			return fmt.Errorf("%s needs queue %d, which cannot be read now: give the topic its read queues back", f.name, i)
		}
		cursors = append(cursors, &cursor{queue: s.queues[i], next: at.From, ask: at.From, end: at.To})
	}
	f.planned = true
	err := s.read(ctx, cursors, f)
	if err == nil && f.rows > 0 {
		err = f.table.Close()
	}
	if err != nil {
		return err
	}
	return s.publish(ctx, f.lost, f)
}
