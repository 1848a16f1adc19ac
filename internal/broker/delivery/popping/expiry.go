package popping

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A message whose lease expires is copied to the group's retry topic for its topic, or to the dead letters after the last attempt. The
// leader first writes the expiry to the log, after which no acknowledgement counts. It then stores the copies, in one entry with the
// commands that end their leases. A message that cannot be read or stored now is retried later, and delays no other.

// Limits of the entry that redelivers messages: their number, and their approximate bytes.
const (
	returnBatch = 1024
	returnBytes = 1 << 20
)

// Run redelivers messages whose leases have expired, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	wait := time.NewTimer(0)
	defer wait.Stop()
	watch := s.store.Clock.Watch()
	for following := (<-chan struct{})(nil); ; {
		var done clock.Round
		select {
		case <-ctx.Done():
			return nil
		case done = <-s.Due:
		case <-s.wake:
		case <-wait.C:
		case <-following:
		}
		if following = s.store.Following(); following != nil {
			watch = s.store.Clock.Watch() // a clock that is set back meanwhile concerns the leader
			done.Done()
			continue
		}
		err := s.hastenPops(ctx, watch)
		if err == nil {
			err = s.Tend(ctx)
		}
		done.Done()
		switch {
		case err == nil:
			wait.Reset(s.untilNextExpiry())
		case ctx.Err() != nil || s.store.Shard.Failure() != nil:
			return nil
		default:
			s.store.Log.Warn("popped messages whose time is over wait", "error", err)
			wait.Reset(time.Second)
		}
	}
}

// untilNextExpiry returns the time until the next lease expires, but at most a second, because the clock may be set meanwhile. A new lease
// that expires sooner wakes Run.
func (s *Service) untilNextExpiry() time.Duration {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	now := s.store.Now()
	until := now + period.Until(time.Second).Milliseconds() + 1 // idle shards wake together
	if next, ok := s.pops.Next(); ok {
		until = min(until, max(next, now+10))
	}
	s.until.Store(until)
	return time.Duration(until-now) * time.Millisecond
}

// Folded wakes Run if a lease expires before Run's next check. The goroutine that applies log entries calls it.
func (s *Service) Folded() {
	s.pops.Unblocked(s.wakeUnblocked)
	if next, ok := s.pops.Next(); ok && next < s.until.Load() {
		s.until.Store(0)
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// Tend redelivers all messages whose leases have expired.
func (s *Service) Tend(ctx context.Context) error {
	for {
		if more, err := s.tendOnce(ctx); err != nil || !more {
			return err
		}
	}
}

// tendOnce takes one step of Tend, and reports whether there may be more to do.
func (s *Service) tendOnce(ctx context.Context) (more bool, err error) {
	if err := s.returning.Acquire(ctx, exclusiveWeight); err != nil {
		return false, err
	}
	defer s.endReturning()
	term := s.store.Term() // before the views
	if term == 0 {
		return false, nil
	}
	now := s.store.Now()
	s.store.Shard.RLock()
	next, ok := s.pops.Next()
	ended := s.pops.Ended(nil, returnBatch+len(s.returns))
	s.store.Shard.RUnlock()
	switch ended = s.withoutBackedOff(s.abandoned(ended), now); {
	case len(ended) > 0:
		list := make([]redelivery, len(ended))
		for i := range ended {
			list[i].Ended = &ended[i]
		}
		_, err := s.returnAll(ctx, term, list, s.postponeFailed(ctx))
		return true, err
	case ok && next <= now:
		return true, s.store.Do(ctx, &entry.EndPops{Before: now + 1})
	}
	more, err = s.moveLeftOvers(ctx, term)
	moved, problem := s.movePullRetries(ctx, term)
	return more || moved, errors.Join(err, problem)
}

// withoutBackedOff removes the messages whose redelivery has failed recently.
func (s *Service) withoutBackedOff(ended []pop.Ended, now int64) []pop.Ended {
	if len(s.returns) == 0 {
		return ended
	}
	s.returns.Tidy()
	return slices.DeleteFunc(ended, func(e pop.Ended) bool { return s.returns.Waits(e.Place.Position, now) })
}

// redelivery is a message whose lease has ended, and that is being given back to its group.
type redelivery struct {
	*pop.Ended
	send  *sending.Request // nil: no copy is stored
	dead  bool
	stays bool // the message keeps its position in its message group, and is not copied

	early   bool // its lease may still run, and ends in the same entry
	givenUp bool // its receiver has asked for a dead letter
	failed  bool // its lease has ended without an acknowledgement, or a release
}

// A failureHandler is called when one message cannot be redelivered. If it returns nil, the other messages continue.
type failureHandler func(*pop.Ended, error) error

// postponeFailed returns a failureHandler that calls backOff.
func (s *Service) postponeFailed(ctx context.Context) failureHandler {
	return func(e *pop.Ended, err error) error { return s.backOff(ctx, e, err) }
}

// backOff postpones the redelivery of a message that has failed. It returns err if the error is not specific to that message.
func (s *Service) backOff(ctx context.Context, e *pop.Ended, err error) error {
	if ctx.Err() != nil || store.AffectsShard(err) {
		return err
	}
	pause := s.returns.Failed(e.Place.Position, s.store.Now())
	s.store.Log.Error("a message cannot be returned to its group now; it is kept, and tried again", "group", e.Group, "topic", e.Topic, "queue", e.Queue,
		"offset", int64(e.Offset), "position", int64(e.Place.Position), "again_in", pause, "error", err)
	return nil
}

// logDamaged logs and counts that a group loses a message because its record is damaged.
func (s *Service) logDamaged(e *pop.Ended, err error) {
	if w, ok := s.store.Window(e.Topic, e.Queue); ok {
		s.store.Skips.GivenUp(store.Reader{Group: e.Group, Topic: w.Queue.Topic(), Queue: e.Queue})
	}
	s.store.Log.Error("a message that a group had not consumed is damaged, and given up", "group", e.Group, "topic", e.Topic, "queue", e.Queue,
		"offset", int64(e.Offset), "position", int64(e.Place.Position), "error", err, "see", store.DoctorCommand)
}

// returnAll stores the outcome of as many redeliveries, found in the given term, as fit into an entry. It returns the stored ones.
func (s *Service) returnAll(ctx context.Context, term uint64, found []redelivery, failed failureHandler) ([]redelivery, error) {
	var list []redelivery
	limit := min(returnBytes, s.store.Shard.MaxBatch()/2)
	for _, r := range found {
		r, err := s.planRedelivery(ctx, r)
		if err != nil {
			if err = failed(r.Ended, err); err != nil {
				return nil, err
			}
			continue
		}
		if limit -= int(r.Place.Size) + sending.CopyOverhead; limit < 0 && len(list) > 0 {
			break
		}
		list = append(list, r)
	}
	if len(list) == 0 {
		return nil, nil
	}
	list, err := s.storeReturned(ctx, term, list, failed, func(r *redelivery) entry.Command {
		if r.stays {
			return &entry.RequeuePop{Group: r.Group, Topic: r.Topic, Queue: r.Queue, Offset: r.Offset, Uncounted: r.Uncounted}
		}
		return &entry.ReturnPops{Group: r.Group, Topic: r.Topic, Items: []entry.Acked{{Queue: r.Queue, Base: r.Offset, Bits: 1}}}
	})
	if err != nil {
		return nil, err
	}
	for i := range list {
		r := &list[i]
		if r.failed {
			s.breakers.Failed(r.Group, breaker.Failure{First: r.Attempts == 0 && !message.IsRetryTopic(r.Topic), Delivered: r.Popped})
		}
		switch {
		case r.stays:
			s.meters.Stats.PopRetries.Add(1)
		case r.send == nil:
		case r.dead:
			s.meters.Stats.PopDead.Add(1)
			s.meters.Stats.DeadLetters.Add(1)
		default:
			if !r.failed {
				s.meters.Stats.PopReleased.Add(1)
			} else {
				s.meters.Stats.PopRetries.Add(1)
			}
			if w := s.poppers.look(r.Group, popOrigin(r.Group, r.Topic)); w != nil {
				w.waiters.NotifyAll()
			}
		}
	}
	return list, nil
}

// storeReturned stores redeliveries in one entry, each with the command from left that removes the message from its source. It returns the
// stored ones. If a topic was just deleted or refuses a message, that message and the following ones have to be stored again.
func (s *Service) storeReturned(ctx context.Context, term uint64, list []redelivery, failed failureHandler, left func(*redelivery) entry.Command) ([]redelivery, error) {
	tx := s.store.Begin()
	p, batch := s.sending.In(tx), tx.Batch
	batch.Term, tx.Durable = term, true
	var problem error
	for i := range list {
		r := &list[i]
		if r.send != nil {
			_, err := p.Send(admission.Copied(), r.send)
			if errors.Is(err, store.ErrCold) {
				list = list[:i]
				break
			}
			if err != nil { // those behind it come next
				if err = failed(r.Ended, err); err != nil {
					problem = err
				}
				list = list[:i]
				break
			}
		}
		if r.early {
			for _, c := range endLease(r.Ended) {
				batch.Command(c)
			}
		}
		batch.Command(left(r))
	}
	done, previousDone := make(chan struct{}), batch.Done
	batch.Done = func(b *shard.Batch) { previousDone(b); close(done) }
	err := tx.Commit(ctx)
	if err != nil {
		s.inFlight = done
	}
	if err != nil || len(list) > 0 {
		return list, err
	}
	return nil, problem
}

// popOrigin returns the topic that a group has popped, given that topic or the group's retry topic for it.
func popOrigin(group, topic string) string {
	if rest, ok := strings.CutPrefix(topic, message.RetryPrefix+group); ok && len(rest) > 1 && (rest[0] == '+' || rest[0] == '_') {
		return rest[1:]
	}
	return topic
}

// planRedelivery decides whether a message is retried, becomes a dead letter or is dropped, and creates the topic for its copy.
func (s *Service) planRedelivery(ctx context.Context, r redelivery) (redelivery, error) {
	e := r.Ended
	g, ok := s.store.Group(e.Group)
	if !ok {
		r.stays = e.Queued && !s.abandons(e.Group, e.Topic) // it is kept with the offsets and the messages behind it
		return r, nil                                       // nobody is left who wants it
	}
	rec, err := s.store.VerifiedRecord(queue.Entry{Position: e.Place.Position, Size: e.Place.Size})
	if err == nil && (string(rec.Topic) != e.Topic || rec.QueueID != e.Queue || rec.QueueOffset != e.Offset) {
		err = fmt.Errorf("%w: there is message %d of queue %d of %s", commitlog.ErrDamaged, rec.QueueOffset, rec.QueueID, rec.Topic)
	}
	if store.IsGone(err) {
		s.logDamaged(e, err)
		return r, nil
	}
	if err != nil {
		return r, err
	}
	s.retries.Annotate(e.Group, &rec)
	origin := popOrigin(e.Group, e.Topic)
	to, reason := e.Topic, sending.MaxAttempts
	if to == origin {
		to = message.PopRetryTopicV2(e.Group, origin)
	}
	if len(to) > message.MaxLongTopic {
		reason = sending.TooLargeForRetry
	}
	if r.givenUp {
		reason = sending.GivenUp
	}
	if message.IsDLQTopic(e.Topic) {
		rec.ReconsumeTimes = 0 // those were the attempts of the group that gave it up
	}
	if r.failed = !e.Uncounted && !r.givenUp; r.failed && s.breakers.Blocks(&g) && !isFirstWork(e) {
		spared := *e
		spared.Uncounted = true
		e, r.Ended = &spared, &spared
	}
	rec.ReconsumeTimes += e.Attempts
	spent := rec.ReconsumeTimes >= g.RetryMaxTimes && !e.Uncounted
	if r.stays = e.Queued && !spent && !r.givenUp && !s.abandons(e.Group, e.Topic); r.stays {
		return r, nil
	}
	if spent || reason != sending.MaxAttempts {
		r.dead = true
		rec.Topic = []byte(origin)
		r.send = s.retries.DeadCopy(e.Group, &rec, reason, "")
		return r, s.registry.EnsureQueue(ctx, string(r.send.Topic))
	}
	if e.Uncounted {
		rec.ReconsumeTimes-- // the copy has one more
	}
	if e.Queued || s.pulls(e.Group, origin) {
		r.send, err = s.retries.ForPullers(ctx, e.Group, origin, &rec)
		return r, err
	}
	r.send = sending.NextAttempt(&rec, to)
	r.send.Arrived = true // whatever delay the message had once
	r.send.Properties = append([]byte(nil), rec.Properties...)
	for _, p := range [...]struct{ name, value string }{
		{message.PropertyFirstPopTime, strconv.FormatInt(e.Popped, 10)}, {message.PropertyOriginGroup, e.Group},
	} {
		if _, ok := message.Property(rec.Properties, p.name); !ok {
			r.send.Properties = message.AppendProperty(r.send.Properties, p.name, p.value)
		}
	}
	if s.store.Config().SeparateRetryQueues {
		r.send.QueueID = e.Queue
		return r, s.registry.EnsureQueues(ctx, to, e.Queue+1)
	}
	return r, s.registry.EnsureQueue(ctx, to)
}

// hastenPops makes leases expire earlier after the clock was set back.
func (s *Service) hastenPops(ctx context.Context, w *clock.Watch) error {
	return w.StoreStep(s.store.Now(), s.store.Shard.Leads, func(by int64) error {
		s.store.Log.Warn("the clock was set back; popped messages are due that much earlier", "ms", by)
		return s.store.Do(ctx, &entry.EndPops{Back: by})
	})
}
