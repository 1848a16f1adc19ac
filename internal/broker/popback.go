package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/pop"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// Popped messages whose time is over come again from the group's retry topic of their topic, or go to its dead letters when they were tried
// as often as the group tries. Whoever leads does that: first it says in the log that their time is over, which nothing can acknowledge any
// more, then it stores the copies, in one entry with the word that they have left the pop. What cannot be read or stored now waits, alone.

// runPops returns popped messages whose time is over, until ctx ends.
func (b *Broker) runPops(ctx context.Context) error {
	wait := time.NewTimer(0)
	defer wait.Stop()
	clock := clockWatch{clock: b.steady}
	for {
		var done chan struct{}
		select {
		case <-ctx.Done():
			return nil
		case done = <-b.popsDue:
		case <-b.popWake:
		case <-wait.C:
		}
		err := b.hastenPops(ctx, &clock)
		if err == nil {
			err = b.returnPops(ctx)
		}
		tell(done)
		switch {
		case err == nil:
			wait.Reset(b.untilPop())
		case ctx.Err() != nil || b.shard.Failure() != nil:
			return nil
		default:
			b.log.Warn("popped messages whose time is over wait", "error", err)
			wait.Reset(time.Second)
		}
	}
}

// untilPop is how long no pop ends, a second at the most: the clock may be set meanwhile. A pop that ends sooner wakes runPops.
func (b *Broker) untilPop() time.Duration {
	b.shard.RLock()
	defer b.shard.RUnlock()
	now := b.now()
	until := now + time.Second.Milliseconds()
	if next, ok := b.pops.Next(); ok {
		until = min(until, max(next, now+10))
	}
	b.popUntil.Store(until)
	return time.Duration(until-now) * time.Millisecond
}

// popsFolded wakes runPops when a pop ends before it looks again. It is for the tail's holder.
func (b *Broker) popsFolded() {
	if next, ok := b.pops.Next(); ok && next < b.popUntil.Load() {
		b.popUntil.Store(0)
		select {
		case b.popWake <- struct{}{}:
		default:
		}
	}
}

// returnPops returns everything whose time is over.
func (b *Broker) returnPops(ctx context.Context) error {
	for {
		term := b.shard.LeadingTerm() // before the views
		if term == 0 {
			return nil
		}
		now := b.now()
		b.shard.RLock()
		next, ok := b.pops.Next()
		ended := b.pops.Ended(nil, deliverBatch+len(b.returns))
		b.shard.RUnlock()
		ended = b.thatWait(ended, now)
		switch {
		case len(ended) > 0:
			if err := b.returnBatch(ctx, term, ended); err != nil {
				return err
			}
		case ok && next <= now:
			if err := b.do(ctx, &entry.EndPops{Before: now + 1}); err != nil {
				return err
			}
		default:
			if moved, err := b.moveLeftOvers(ctx, term); err != nil || !moved {
				return err
			}
		}
	}
}

// thatWait leaves out of some messages those that have just failed to be returned.
func (b *Broker) thatWait(ended []pop.Ended, now int64) []pop.Ended {
	if len(b.returns) == 0 {
		return ended
	}
	b.returns.tidy()
	return slices.DeleteFunc(ended, func(e pop.Ended) bool { return b.returns.waits(e.Place.Position, now) })
}

// returned is a message on its way back.
type returned struct {
	*pop.Ended
	send *SendRequest // nil: it comes to nothing
	dead bool
}

// notYet has a message wait that cannot be returned to its group now. An error that is not the message's is returned.
func (b *Broker) notYet(ctx context.Context, e *pop.Ended, err error) error {
	if ctx.Err() != nil || concernsAll(err) {
		return err
	}
	pause := b.returns.failed(e.Place.Position, b.now())
	b.log.Error("a message cannot be returned to its group now; it is kept, and tried again", "group", e.Group, "topic", e.Topic, "queue", e.Queue,
		"offset", int64(e.Offset), "position", int64(e.Place.Position), "again_in", pause, "error", err)
	return nil
}

// tellDamaged tells the operator of a message that its group does not get, because nobody can read it any more.
func (b *Broker) tellDamaged(e *pop.Ended, err error) {
	b.log.Error("a message that a group had not consumed is damaged, and given up", "group", e.Group, "topic", e.Topic, "queue", e.Queue,
		"offset", int64(e.Offset), "position", int64(e.Place.Position), "error", err, "see", whereToLook)
}

// returnBatch stores what becomes of some messages, which were found in a term.
func (b *Broker) returnBatch(ctx context.Context, term uint64, ended []pop.Ended) error {
	var list []returned
	limit := min(deliverBytes, b.shard.MaxBatch()/2)
	for i := range ended {
		r, err := b.comeBack(ctx, &ended[i])
		if err != nil {
			if err = b.notYet(ctx, &ended[i], err); err != nil {
				return err
			}
			continue
		}
		if limit -= int(r.Place.Size) + copyRoom; limit < 0 && len(list) > 0 {
			break
		}
		list = append(list, r)
	}
	if len(list) == 0 {
		return nil
	}
	list, err := b.storeReturned(ctx, term, list, func(r *returned) entry.Command {
		return &entry.ReturnPops{Group: r.Group, Topic: r.Topic, Items: []entry.Acked{{Queue: r.Queue, Base: r.Offset, Bits: 1}}}
	})
	if err != nil {
		return err
	}
	for i := range list {
		switch r := &list[i]; {
		case r.send == nil:
		case r.dead:
			b.Stats.PopDead.Add(1)
			b.Stats.DeadLetters.Add(1)
		default:
			b.Stats.PopRetries.Add(1)
			if w := b.poppers.look(r.Group, popOrigin(r.Group, r.Topic)); w != nil {
				w.waiters.NotifyAll()
			}
		}
	}
	return nil
}

// storeReturned stores messages on their way back, each with a command that says that it has left where it was, all in one entry. It gives those that
// are stored: if a topic was deleted just now, or cannot take a message, that one and what comes behind have to be stored again.
func (b *Broker) storeReturned(ctx context.Context, term uint64, list []returned, left func(*returned) entry.Command) ([]returned, error) {
	p, batch, done := b.coldPass(), &shard.Batch{}, make(chan struct{})
	batch.Done = func(*shard.Batch) { close(done) }
	p.Begin(batch)
	batch.Term, p.durable = term, true
	var problem error
	for i := range list {
		r := &list[i]
		if r.send != nil {
			_, err := p.Send(r.send)
			if errors.Is(err, ErrCold) {
				list = list[:i]
				break
			}
			if err != nil { // those behind it come next
				if err = b.notYet(ctx, r.Ended, err); err != nil {
					problem = err
				}
				list = list[:i]
				break
			}
		}
		batch.Command(left(r))
	}
	if !p.End() {
		return nil, problem
	}
	select {
	case <-done:
		return list, batch.Err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// popOrigin is the topic that a group popped, when the messages may be from its retry topic of that.
func popOrigin(group, topic string) string {
	if rest, ok := strings.CutPrefix(topic, message.RetryPrefix+group); ok && len(rest) > 1 && (rest[0] == '+' || rest[0] == '_') {
		return rest[1:]
	}
	return topic
}

// comeBack finds what becomes of a message, and makes the topic that it goes to.
func (b *Broker) comeBack(ctx context.Context, e *pop.Ended) (r returned, err error) {
	r.Ended = e
	g, ok := b.Group(e.Group)
	if !ok {
		return r, nil // nobody is left who wants it
	}
	rec, err := b.whole(queue.Entry{Position: e.Place.Position, Size: e.Place.Size})
	if err == nil && (string(rec.Topic) != e.Topic || rec.QueueID != e.Queue || rec.QueueOffset != e.Offset) {
		err = fmt.Errorf("%w: there is message %d of queue %d of %s", commitlog.ErrDamaged, rec.QueueOffset, rec.QueueID, rec.Topic)
	}
	if isGone(err) {
		b.tellDamaged(e, err)
		return r, nil
	}
	if err != nil {
		return r, err
	}
	origin := popOrigin(e.Group, e.Topic)
	to, reason := e.Topic, maxAttempts
	if to == origin {
		to = message.PopRetryTopicV2(e.Group, origin)
	}
	if len(to) > message.MaxLongTopic {
		reason = noRoom
	}
	if message.IsDLQTopic(e.Topic) {
		rec.ReconsumeTimes = 0 // those were the attempts of the group that gave it up
	}
	if rec.ReconsumeTimes >= g.RetryMaxTimes || reason == noRoom {
		r.dead = true
		rec.Topic = []byte(origin)
		r.send = b.deadCopy(e.Group, &rec, reason, "")
		return r, b.ensureTopic(ctx, entry.Topic{Name: string(r.send.Topic), ReadQueues: 1, WriteQueues: 1, Perm: permReadWrite})
	}
	if b.pulls(e.Group, origin) {
		r.send, err = b.forPullers(ctx, e.Group, origin, &rec)
		return r, err
	}
	r.send = b.copyOf(&rec, to)
	r.send.arrived = true // whatever delay the message had once
	r.send.Properties = append([]byte(nil), rec.Properties...)
	for _, p := range [...]struct{ name, value string }{
		{message.PropertyFirstPopTime, strconv.FormatInt(e.Popped, 10)}, {message.PropertyOriginGroup, e.Group},
	} {
		if _, ok := message.Property(rec.Properties, p.name); !ok {
			r.send.Properties = message.AppendProperty(r.send.Properties, p.name, p.value)
		}
	}
	return r, b.ensureTopic(ctx, entry.Topic{Name: to, ReadQueues: 1, WriteQueues: 1, Perm: permReadWrite})
}
