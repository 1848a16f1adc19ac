package popping

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A receiver can end a lease before its time. One entry ends the lease and stores the message's copy, as Tend does in two. The log stores a copy
// unconditionally, so the lock Service.returning covers everything from reading a lease to applying that entry.

// commitTime limits the wait for an entry that ends a lease. A cancelled caller must not cut that wait short.
const commitTime = 30 * time.Second

var errOrdered = refusal.New(refusal.Unsupported, "a message of an ordered pop can only be acknowledged, or get another invisible time")

// DeadLetter moves a message to its group's dead letters. It does nothing if the message has been acknowledged or has come again.
func (s *Service) DeadLetter(ctx context.Context, r Receipt) error {
	return s.giveBack(ctx, []Receipt{r}, func(m *redelivery) { m.givenUp = true })
}

// Release makes messages available again at once, without counting an attempt. Each receipt names one message. It skips messages as
// DeadLetter does.
func (s *Service) Release(ctx context.Context, receipts []Receipt) error {
	return s.giveBack(ctx, receipts, func(m *redelivery) { m.Uncounted = true })
}

// Failed remembers why the attempt at a leased message has failed, and reports whether it was the last one.
func (s *Service) Failed(ctx context.Context, r Receipt, report failure.Report) (last bool, err error) {
	list := s.leased([]Receipt{r})
	if len(list) == 0 { // it is of an ordered pop, or the receipt is over
		return false, nil
	}
	rec, err := s.store.VerifiedRecord(queue.Entry{Position: list[0].Place.Position, Size: list[0].Place.Size})
	if err != nil {
		return false, nil //nolint:nilerr // the end of the lease deals with a message that cannot be read
	}
	s.retries.Remember(string(r.Group), &rec, report)
	next, err := s.planRedelivery(ctx, list[0])
	return next.dead, err
}

func (s *Service) giveBack(ctx context.Context, receipts []Receipt, configure func(*redelivery)) error {
	if slices.ContainsFunc(receipts, func(r Receipt) bool { return r.Order }) {
		return errOrdered
	}
	// The time of its pop identifies a lease. If the message came again in the same millisecond, the old receipt would end the new lease too.
	now := s.store.Now()
	if slices.ContainsFunc(receipts, func(r Receipt) bool { return r.Time == now }) {
		period.Sleep(ctx, time.Millisecond)
	}
	if err := s.returning.Acquire(ctx, exclusiveWeight); err != nil {
		return context.Cause(ctx)
	}
	defer s.endReturning()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTime)
	defer cancel()
	returned := map[groupMessage]bool{} // another pop may lease these messages between two entries
	for ctx.Err() == nil {
		term := s.store.Term() // before the views
		if term == 0 {
			return refusal.ErrFollower
		}
		list := slices.DeleteFunc(s.leased(receipts), func(r redelivery) bool { return returned[messageOf(r.Ended)] })
		for i := range list {
			configure(&list[i])
		}
		stored, err := s.returnAll(ctx, term, list, func(_ *pop.Ended, err error) error { return err })
		if err != nil || len(stored) == len(list) {
			return err
		}
		for _, r := range stored {
			returned[messageOf(r.Ended)] = true
		}
	}
	return context.Cause(ctx)
}

// groupMessage identifies a message of a group, whichever lease it has.
type groupMessage struct {
	group, topic string
	queue        int32
	offset       message.QueueOffset
}

func messageOf(e *pop.Ended) groupMessage { return groupMessage{e.Group, e.Topic, e.Queue, e.Offset} }

// endReturning releases the lock Service.returning once the outcome of the last entry written under the lock is known.
func (s *Service) endReturning() {
	inFlight := s.inFlight
	s.inFlight = nil
	if inFlight == nil {
		s.returning.Release(exclusiveWeight)
		return
	}
	go func() {
		<-inFlight
		s.returning.Release(exclusiveWeight)
	}()
}

// leased lists the messages of receipts that their groups still have, each once.
func (s *Service) leased(receipts []Receipt) (list []redelivery) {
	seen := map[pop.Ended]bool{}
	s.eachLease(receipts, func(i int, _, topic string) {
		r := &receipts[i]
		if e, ok := s.pops.Leased(r.Group, []byte(topic), r.Queue, r.offset(), r.Time); ok && !seen[e] {
			seen[e] = true
			list = append(list, redelivery{Ended: &e, early: true})
		}
	})
	return list
}

// endLease returns the commands that end the lease of exactly one message, by making it due at time 0.
func endLease(e *pop.Ended) []entry.Command {
	return []entry.Command{
		&entry.HidePop{Group: e.Group, Topic: e.Topic, Queue: e.Queue, Offset: e.Offset, Was: e.Popped, Time: e.Popped, Invisible: -e.Popped},
		&entry.EndPops{Before: 1},
	}
}
