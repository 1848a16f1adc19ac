package popping

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// MaxWorkQueuePop is how many messages a pop with [Request.WorkQueue] may ask for.
const MaxWorkQueuePop = maxReadAhead

// maxDropped is how many waiting messages one command of a purge names.
const maxDropped = 16 << 10

// MaxMessages returns how many messages the request may ask for.
func (r *Request) MaxMessages() int32 {
	if r.WorkQueue {
		return MaxWorkQueuePop
	}
	return MaxPop
}

// workKey is the message group of a message in a work queue.
func workKey(offset message.QueueOffset) uint64 { return uint64(offset) + 1 }

// isFirstWork reports whether a lease was the first of a message in a work queue. That attempt counts also while a breaker holds the group,
// because it tells the next consumer that another one may have seen the message.
func isFirstWork(e *pop.Ended) bool { return e.Queued && e.Attempts == 0 && e.Key == workKey(e.Offset) }

// maxRivals bounds among how many waiting pops the messages are divided, because each share takes an entry of the log in turn.
const maxRivals = 8

// share leaves the waiting pops of other consumers their part of the available messages, and reports whether any are left for this pop.
// The remainder goes to the first pop of the line. REQUIRES: the popper's lock.
func (q *attempt) share(available int) bool {
	rivals, isFirst := q.by.countRivals(q.Request, maxRivals)
	if q.Only != Take || rivals <= 1 {
		return true
	}
	if isFirst {
		available += rivals - 1
	}
	if available < rivals {
		return false
	}
	q.max = min(q.max, q.got.count+available/rivals)
	return true
}

// selectLowest selects the messages with the lowest offsets that have no lease: the waiting ones and then, by c, new ones. It stops at the
// first message that the answer cannot take, so that no later one overtakes it.
func (p *Pass) selectLowest(q *attempt, in *fifoQueue, s *selection, c *entry.PopFIFO) {
	if !q.noRetries {
		for m := range in.lists.ReadyInOrder() {
			if len(s.entries) > 0 && m.Attempts != s.attempts || !p.fits(q, s, m.Place.Size) {
				q.got.More = true
				return
			}
			s.attempts = m.Attempts
			s.add(m.Queued)
		}
	}
	if s.attempts == 0 && p.fits(q, s, 0) {
		p.readAhead(q, in, c, q.max-q.got.count-len(s.entries))
	}
	for _, m := range c.Read {
		if !p.fits(q, s, m.Place.Size) {
			q.got.More = true
			return
		}
		s.add(m)
	}
	q.got.More = q.got.More || len(s.entries) > 0 && c.Next < in.topic.Queues.Queues[in.id].StableEnd()
}

// Requeue makes messages available again at once, and counts an attempt. Each receipt names one message. It skips messages as
// [Service.DeadLetter] does.
func (s *Service) Requeue(ctx context.Context, receipts []Receipt) error {
	return s.giveBack(ctx, receipts, func(*redelivery) {})
}

// Depth counts the messages of a topic that a group has not finished.
type Depth struct {
	Ready  int64 // without a lease
	Leased int64
}

// Depth returns a group's depth in a topic. Its cost does not grow with the number of messages.
func (s *Service) Depth(group, topic string) (Depth, error) {
	tx := s.store.Begin()
	defer tx.Unlock()
	t, err := s.findWorkQueue(tx, group, topic)
	if err != nil {
		return Depth{}, err
	}
	return s.depthOf([]byte(group), t), nil
}

func (s *Service) findWorkQueue(tx *store.Tx, group, topic string) (*store.Topic, error) {
	t := tx.Find([]byte(topic))
	switch {
	case t == nil:
		return nil, refusal.Missing(refusal.TopicNotFound, "topic %s does not exist", topic)
	case s.store.Groups.Get([]byte(group)) == nil:
		return nil, refusal.Missing(refusal.GroupNotFound, "group %s does not exist", group)
	}
	return t, nil
}

// depthOf is Depth under the state lock.
func (s *Service) depthOf(group []byte, t *store.Topic) (d Depth) {
	offsets := s.store.Offsets.Of(group, t.Name)
	for _, q := range t.Queues.Queues {
		unread, _ := s.store.Behind(q, offsets.At(q.ID()))
		uncommitted, _ := s.store.Behind(q, max(q.StableEnd(), offsets.At(q.ID())))
		d.Ready += unread - uncommitted + int64(s.pops.FIFO(group, t.Name, q.ID()).WaitingLen())
		d.Leased += int64(s.pops.Out(group, t.Name, q.ID()))
	}
	return d
}

// Unleased names the messages of a queue that [Depth] counts as ready.
type Unleased struct {
	Waiting   []message.QueueOffset // before Next
	Next, End message.QueueOffset
}

// Unleased returns a group's ready messages in each queue of a topic.
func (s *Service) Unleased(group, topic string) (list []Unleased, _ error) {
	tx := s.store.Begin()
	defer tx.Unlock()
	t, err := s.findWorkQueue(tx, group, topic)
	if err != nil {
		return nil, err
	}
	offsets := s.store.Offsets.Of([]byte(group), t.Name)
	for _, q := range t.Queues.Queues {
		next := max(offsets.At(q.ID()), q.Min())
		list = append(list, Unleased{s.pops.FIFO([]byte(group), t.Name, q.ID()).WaitingOffsets(), next, max(next, q.StableEnd())})
	}
	return list, nil
}

// Purge has a group skip the messages of a topic that have no lease, and counts them. A leased message stays, and can be requeued. A pop
// that runs meanwhile may get some of the counted messages.
func (s *Service) Purge(ctx context.Context, group, topic string) (int64, error) {
	term := s.store.Term() // before the views
	tx := s.store.Begin()
	t, err := s.findWorkQueue(tx, group, topic)
	if err == nil && term == 0 {
		err = refusal.ErrFollower
	}
	if err != nil {
		tx.Unlock()
		return 0, err
	}
	p, purged := s.In(tx, nil), s.depthOf([]byte(group), t).Ready
	for _, q := range t.Queues.Queues {
		for some := range slices.Chunk(s.pops.FIFO([]byte(group), t.Name, q.ID()).WaitingOffsets(), maxDropped) {
			tx.Batch.Command(&entry.FilterQueued{Group: group, Topic: topic, Queue: q.ID(), Offsets: some, Drop: true})
		}
		p.passOver(group, topic, q.ID(), q.StableEnd())
	}
	tx.Batch.Term, tx.Durable = term, true
	return purged, tx.Commit(ctx)
}
