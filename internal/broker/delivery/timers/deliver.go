package timers

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/message"
)

// One entry delivers up to deliverBatch delayed messages, of about deliverBytes. The state lock is released after every deliverFew
// messages, so that log entries can be applied and other sends do not wait.
const (
	deliverBatch = 1024
	deliverBytes = 1 << 20
	deliverFew   = 64
)

// Pauses of the delivering goroutine. They are short, because the clock may be set meanwhile.
const (
	timerSleep      = time.Second
	timerErrorPause = time.Second // after an entry that failed
)

// deliverer is the leader's duty for delayed messages: each has one outcome, because one goroutine decides all of them, within
// one term.
type deliverer struct {
	s          *Service
	agenda     *timer.Agenda
	term       uint64          // in which the agenda is true; 0: it is empty
	deliveries [2]delivery     // one is prepared while the other one is stored
	request    sending.Request // of the copy that is being made
	done       entry.TimerDone
	unread     store.Backoff
	limit      int // of messages in an entry; few after one that failed, so that one bad message does not stop others
}

// delivery is an entry that delivers messages.
type delivery struct {
	due     []timer.Parked
	records []byte
	parsed  []message.Record // of due; those without a topic could not be read
	props   []byte
	failed  []failedTimer
	batch   *shard.Batch // nil: there is none that can be used again
	stored  chan error   // has the outcome
}

// Run delivers delayed messages when they are due, and recalls them when that is asked for, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	t := s.deliverer
	wait := time.NewTimer(0)
	defer wait.Stop()
	var elected <-chan struct{} // nil while this node leads
	for {
		var asked []*recall
		var done clock.Round
		select {
		case <-ctx.Done():
			return nil
		case done = <-s.Due:
		case <-s.wake:
		case r := <-s.recalls:
			asked = append(asked, r)
		case <-wait.C:
		case <-elected:
		}
		elected = s.store.Shard.StatusChanged()
		pause, err := t.tend(ctx, asked)
		done.Done()
		if t.term != 0 {
			elected = nil
		}
		switch {
		case t.term == 0 && s.store.Replicated():
			continue // until it is elected
		case err == nil:
			pause = period.Align(pause, timerSleep)
		case ctx.Err() != nil || s.store.Shard.Failure() != nil:
			return nil
		default:
			s.store.Log.Warn("delayed messages wait", "error", err)
			pause = timerErrorPause
		}
		wait.Reset(pause)
	}
}

// tend delivers and recalls what is due, and returns the time until there is more to do.
func (t *deliverer) tend(ctx context.Context, asked []*recall) (time.Duration, error) {
	s := t.s
	if term := s.store.Shard.LeadingTerm(); term != t.term { // read before the views
		t.agenda.Clear()
		t.term = term
	}
	for {
		if t.term == 0 {
			answer(s.moreRecalls(asked), errNoRecalls)
			s.next.Store(0)
			return timerSleep, nil
		}
		if err := t.agenda.At(s.store.Now); err != nil {
			answer(asked, err)
			return 0, err
		}
		if asked = s.moreRecalls(asked); len(asked) > 0 {
			t.recall(ctx, asked)
			asked = nil
		}
		if ctx.Err() != nil { // the entry of a recall may still be in flight, and its message is on the agenda
			return 0, context.Cause(ctx)
		}
		if any, err := t.deliver(ctx); err != nil {
			t.limit = 1
			return 0, err
		} else if !any {
			break
		}
	}
	at, _ := t.agenda.Next()
	s.next.Store(at)
	now := s.store.Now()
	return time.Duration(t.agenda.Sleep(now+timerSleep.Milliseconds())-now) * time.Millisecond, nil
}

// deliver delivers the due messages, and reports whether there were any. It stops when a recall arrives. The next entry is prepared while
// one is stored, and is discarded if that one fails. Undelivered messages return to the agenda.
func (t *deliverer) deliver(ctx context.Context) (any bool, err error) {
	var before *delivery
	i := 0
	for ; len(t.s.recalls) == 0 || !any; i++ {
		d := &t.deliveries[i%len(t.deliveries)]
		if d.due = t.agenda.Take(d.due[:0], min(t.limit, t.s.store.Shard.MaxBatch()/2/sending.CopyOverhead), min(deliverBytes, t.s.store.Shard.MaxBatch()/2)); len(d.due) == 0 {
			break
		}
		any = true
		t.prepare(d)
		if err = t.settle(ctx, before); err != nil {
			t.putBack(d)
			return any, err
		}
		t.store(ctx, d)
		before = d
	}
	err = t.settle(ctx, before)
	if i > len(t.deliveries) { // that was a rush, and the memory for it is not kept
		t.deliveries = [2]delivery{}
	}
	return any, err
}

// prepare builds the entry with the copies of the messages in d and the commands that end their timers.
func (t *deliverer) prepare(d *delivery) {
	d.failed = nil
	t.read(d)
	if d.batch == nil {
		d.batch = &shard.Batch{}
	}
	d.batch.Reset()
	d.batch.Term, d.batch.Done = t.term, nil
	d.batch.Exclusive = true // a salvage skips these copies, and a forwarded message has the same properties
	d.props = d.props[:0]
	tx := t.s.store.NewTx()
	p := t.s.sending.In(tx)
	for i := 0; i < len(d.due); {
		tx.Begin(d.batch)
		for end := min(i+deliverFew, len(d.due)); i < end; i++ {
			one, rec := &d.due[i], &d.parsed[i]
			if len(rec.Topic) == 0 {
				continue
			}
			r := t.delivered(d, rec)
			r.Parked = one.Position
			if _, err := p.Send(admission.Copied(), r); err != nil {
				if errors.Is(err, store.ErrCold) { // a client's send would create the topic
					err = errTopicGone
				}
				d.failed = append(d.failed, failedTimer{*one, rec, err})
				continue
			}
			t.done = entry.TimerDone{Parked: one.Position, Due: one.Due}
			d.batch.Command(&t.done)
		}
		tx.Unlock()
	}
}

// store has a delivery stored, in the background.
func (t *deliverer) store(ctx context.Context, d *delivery) {
	d.stored = make(chan error, 1)
	go func() { d.stored <- t.s.store.Submit(ctx, d.batch) }() // whoever submits may have to write and to fold
}

// settle waits for a delivery, if there is one. An error means that nothing of it is stored, as far as is known.
func (t *deliverer) settle(ctx context.Context, d *delivery) error {
	if d == nil {
		return nil
	}
	if err := <-d.stored; err != nil {
		d.batch = nil // it may still be on its way
		t.putBack(d)
		return err
	}
	t.limit = min(2*t.limit, deliverBatch)
	t.s.meters.Stats.Delivered.Add(int64(len(d.batch.Msgs)))
	for i := range d.due {
		if len(d.parsed[i].Topic) != 0 && !d.batch.Empty() {
			t.s.meters.Stats.Late.Observe(time.Duration(max(d.batch.Time-d.due[i].Due, 0)) * time.Millisecond)
		}
	}
	return t.giveUp(ctx, d.failed)
}

func (t *deliverer) putBack(d *delivery) {
	for i := range d.due {
		if len(d.parsed[i].Topic) != 0 { // else it is there already
			t.agenda.Put(d.due[i:i+1], t.s.store.Now()+timerErrorPause.Milliseconds())
		}
	}
	for _, f := range d.failed {
		if f.rec == nil {
			t.agenda.Put([]timer.Parked{f.Parked}, t.s.store.Now()+timerErrorPause.Milliseconds())
		}
	}
}

// read reads the records in d. What cannot be read waits for a while, alone; what is damaged is given up.
func (t *deliverer) read(d *delivery) {
	d.parsed = append(d.parsed[:0], make([]message.Record, len(d.due))...)
	d.records = d.records[:0]
	entries := make([]queue.Entry, len(d.due))
	for i, one := range d.due {
		entries[i] = queue.Entry{Position: one.Position, Size: one.Size}
	}
	all, err := t.s.store.AppendRecords(d.records, entries, false)
	if err == nil {
		d.records = all
	}
	for i, at := 0, 0; i < len(d.due); i++ {
		rec, size := &d.parsed[i], int(d.due[i].Size)
		if err == nil {
			if _, bad := rec.Parse(all[at : at+size]); bad == nil && rec.CheckBody() == nil {
				at += size
				continue
			}
			at += size
		}
		whole, bad := t.s.store.VerifiedRecord(entries[i])
		if bad == nil {
			*rec = whole
			continue
		}
		*rec = message.Record{}
		t.s.meters.Stats.TimersUnread.Add(1)
		if store.IsGone(bad) {
			d.failed = append(d.failed, failedTimer{d.due[i], nil, bad})
			continue
		}
		now := t.s.store.Now()
		pause := t.unread.Failed(d.due[i].Position, now)
		t.s.store.Log.Error("a delayed message cannot be read; it stays pending and is tried again", "position", int64(d.due[i].Position), "again_in", pause, "error", bad)
		t.agenda.Put(d.due[i:i+1], now+pause.Milliseconds())
	}
}

// delivered returns the send that stores a due message for its consumers. As in RocketMQ, the copy keeps the technical properties of its
// delay: those of a delay level omit the due time, and those of a timer say when it was set and when it fired.
func (t *deliverer) delivered(d *delivery, rec *message.Record) *sending.Request {
	start := len(d.props)
	if string(rec.Topic) == message.TopicSchedule {
		d.props = message.AppendWithout(d.props, rec.Properties, message.PropertyTimerOutMs)
	} else {
		d.props = append(d.props, rec.Properties...)
		d.props = sending.AppendNumber(d.props, start, message.PropertyTimerEnqueueMs, rec.StoreTime)
		d.props = sending.AppendNumber(d.props, start, message.PropertyTimerDequeueMs, t.s.store.Now())
	}
	props := d.props[start:len(d.props):len(d.props)]
	topic, _ := message.Property(rec.Properties, message.PropertyRealTopic)
	id, _ := message.Property(rec.Properties, message.PropertyRealQueueID)
	queueID, _ := strconv.ParseInt(string(id), 10, 32)
	r := &t.request
	*r = *sending.Copy(rec, nil, int32(queueID))
	r.Topic, r.Properties, r.Arrived, r.Prepared = topic, props, true, message.Position(rec.PreparedOffset)
	return r
}

var errTopicGone = errors.New("the shard no longer has its topic")

// failedTimer is a message that cannot be delivered, and why.
type failedTimer struct {
	timer.Parked
	rec *message.Record // nil: it is damaged
	err error
}

// giveUp moves undeliverable messages, usually those whose topics were deleted, to where an operator finds them. A message that cannot be
// moved now stays pending, and does not delay the others.
func (t *deliverer) giveUp(ctx context.Context, list []failedTimer) error {
	t.unread.Tidy()
	for i := range list {
		f := &list[i]
		err := t.giveUpOne(ctx, f)
		if err != nil && (ctx.Err() != nil || store.AffectsShard(err)) {
			for _, rest := range list[i:] {
				t.agenda.Put([]timer.Parked{rest.Parked}, t.s.store.Now()+timerErrorPause.Milliseconds())
			}
			return err
		}
		if err != nil {
			now := t.s.store.Now()
			pause := t.unread.Failed(f.Position, now)
			t.agenda.Put([]timer.Parked{f.Parked}, now+pause.Milliseconds())
			t.s.store.Log.Error("a delayed message can neither be delivered nor set aside; it stays pending and is tried again", "position", int64(f.Position),
				"again_in", pause, "error", errors.Join(f.err, err))
			continue
		}
		t.s.meters.Stats.Undelivered.Add(1)
		if f.rec == nil {
			t.s.store.Log.Error("a delayed message is damaged, and given up", "position", int64(f.Position), "due", time.UnixMilli(f.Due), "error", f.err, "see", store.DoctorCommand)
			continue
		}
		topic, _ := message.Property(f.rec.Properties, message.PropertyRealTopic)
		t.s.store.Log.Warn("a delayed message cannot be delivered", "topic", string(topic), "position", int64(f.Position), "error", f.err, "see_topic", message.TopicUndelivered)
	}
	return nil
}

func (t *deliverer) giveUpOne(ctx context.Context, f *failedTimer) error {
	batch := &shard.Batch{Term: t.term}
	if f.rec != nil {
		err := t.s.registry.EnsureQueue(ctx, message.TopicUndelivered)
		if err != nil {
			return err
		}
		r := sending.Copy(f.rec, []byte(message.TopicUndelivered), 0)
		r.Properties, r.Arrived = f.rec.Properties, true
		tx := t.s.store.NewTx()
		tx.Begin(batch)
		_, err = t.s.sending.In(tx).Send(admission.Copied(), r)
		tx.Unlock()
		if err != nil {
			return err
		}
	}
	batch.Command(&entry.TimerDone{Parked: f.Position, Due: f.Due, Outcome: entry.Undelivered, Actor: f.err.Error()})
	return t.s.store.Submit(ctx, batch)
}
