package alarm

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

const (
	maxWaiting = 50_000 // notices for one receiver
	maxGrouped = 100    // notices in one message
	firstPause = time.Second
	lastPause  = time.Minute
)

// notice is a pending notification of one receiver about one alarm. Only retryOrder, most and alone change, under watch.mu.
type notice struct {
	Revision uint64         `json:"revision"` // gives the order
	Receiver string         `json:"receiver"`
	Kind     Kind           `json:"kind"`
	State    State          `json:"state"`
	Alarm    notify.Alarm   `json:"alarm"`
	Labels   *notify.Labels `json:"labels,omitempty"` // stores Alarm.Labels, which webhooks leave out
	Finding  Text           `json:"finding,omitzero"` // the summary, for its translation

	refresh    bool // the notice only repeats a known alarm, and is not stored
	retryOrder int  // the queue's rejection count when this notice was last rejected; lower values are sent first
	most       int  // after a rejection, the most notices that the next message with this notice may have
	alone      bool // it was the only notice of a rejected message
}

func (n *notice) key(state State) string { return n.Receiver + "/" + n.Alarm.ID + "/" + string(state) }

// queue has the pending notices of one receiver: at most two for each alarm, however long the receiver is down.
type queue struct {
	notices  map[string]*notice
	running  bool // the queue's goroutine is running
	failures int  // consecutive failed attempts
	err      string

	rejections int  // the total number of rejected messages
	regrouped  bool // the halves of rejected messages that wait now have been joined once

	pause *pause // while the goroutine waits after a failure
}

// due reports whether a notice may be sent. The notice that an alarm is resolved waits until the notice that it fired has been sent.
func (q *queue) due(n *notice) bool { return n.State == Firing || q.notices[n.key(Firing)] == nil }

// queue returns the queue of a receiver, and creates it if needed. REQUIRES: w.mu.
func (w *watch) queue(receiver string) *queue {
	if w.queues[receiver] == nil {
		w.queues[receiver] = &queue{notices: map[string]*notice{}}
	}
	return w.queues[receiver]
}

// enqueue adds a notice with the alarm's state to the outbox. The notice of a firing alarm is dropped if the outbox is full. REQUIRES:
// w.mu.
func (w *watch) enqueue(receiver string, a *tracked, link string, refresh bool) bool {
	q, n := w.queue(receiver), &notice{Receiver: receiver, Kind: a.Kind, State: a.State, Alarm: a.notice(link), Labels: a.Labels[receiver], Finding: a.Text, refresh: refresh}
	switch waits := q.notices[n.key(a.State)] != nil; {
	case waits && refresh:
		return true
	case !waits && a.State == Firing && len(q.notices) >= maxWaiting:
		w.log().Error("the outbox of a receiver is full: the alarm waits for room", "receiver", receiver, "alarm", a.ID, "limit", maxWaiting)
		return false
	}
	n.Revision, w.stored = w.change(), !w.alone
	delete(q.notices, n.key(Resolved))
	q.notices[n.key(a.State)] = n
	return true
}

// dispatch starts a goroutine for each queue, so that an unreachable receiver does not delay the others.
func (w *watch) dispatch(ctx context.Context) {
	w.resumeChanged()
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, q := range w.queues {
		if !q.running {
			q.running = true
			w.workers.Go(func() { w.deliver(ctx, name, q) })
		}
	}
}

// deliver empties a queue, unless ctx ends first.
func (w *watch) deliver(ctx context.Context, name string, q *queue) {
	for backoff := firstPause; ; {
		group := w.next(name, q)
		if group == nil {
			return
		}
		w.awaitSave(ctx) // also of the last delivery: a crash repeats at most one message
		r, _ := w.receiver(name)
		err := w.send(ctx, r, group)
		if ctx.Err() != nil {
			return
		}
		w.recordAttempt(name, q, group, err)
		if err == nil {
			backoff = firstPause
			continue
		}
		w.wait(ctx, q, r.target(), max(backoff, notify.RetryAfter(err)))
		if ctx.Err() != nil {
			return
		}
		backoff = min(2*backoff, lastPause)
	}
}

// next returns the notices for the next message: the oldest notice, with rejected ones last, and others of the same kind, state and
// retryOrder. If the queue is empty, next removes it and returns nil.
func (w *watch) next(name string, q *queue) (group []*notice) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(q.notices) == 0 {
		delete(w.queues, name)
		return nil
	}
	due := slices.DeleteFunc(slices.Collect(maps.Values(q.notices)), func(n *notice) bool { return !q.due(n) })
	first := slices.MinFunc(due, func(a, b *notice) int {
		return cmp.Or(cmp.Compare(a.retryOrder, b.retryOrder), cmp.Compare(a.Revision, b.Revision))
	})
	group = append(group, first)
	for _, n := range due {
		if len(group) == cmp.Or(first.most, maxGrouped) {
			break
		}
		if n != first && n.Kind == first.Kind && n.State == first.State && n.retryOrder == first.retryOrder {
			group = append(group, n)
		}
	}
	slices.SortFunc(group, func(a, b *notice) int { return cmp.Compare(a.Alarm.Subject, b.Alarm.Subject) })
	return group
}

func (w *watch) send(ctx context.Context, r Receiver, group []*notice) error {
	if r.Address == "" {
		return nil // it was deleted
	}
	m := w.message(group[0].Kind, group[0].State)
	translate := w.translate(r, m)
	for _, n := range group {
		a := n.Alarm
		a.Labels = n.Labels
		if translate != nil && n.Finding.Format != "" {
			a.Summary = notify.Line(n.Finding.In(translate), maxSummary)
		}
		m.Alarms = append(m.Alarms, a)
	}
	if len(group) == 1 {
		m.Next = NextStep(m.Next, m.Alarms[0].SubjectKind, m.Alarms[0].Subject)
	}
	return w.opts.Sender.Send(ctx, r.target(), m)
}

// recordAttempt records the outcome of a delivery attempt.
func (w *watch) recordAttempt(name string, q *queue, group []*notice, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if errors.Is(err, notify.ErrRejected) { // halving finds the notice that is to blame, or a size that fits
		q.rejections++
		for _, n := range group {
			n.retryOrder, n.most, n.alone = q.rejections, (len(group)+1)/2, len(group) == 1
		}
	}
	if err != nil {
		if q.failures, q.err = q.failures+1, notify.Line(err.Error(), maxSummary); q.failures == 1 {
			w.opts.Log.Warn("a receiver did not accept an alarm: it is tried until it does", "receiver", name, "error", q.err)
		}
		return
	}
	for _, n := range group {
		if k := n.key(n.State); q.notices[k] == n { // else there is news meanwhile
			delete(q.notices, k)
		}
	}
	q.regroup(group)
	q.failures = 0
	if !q.hasRejected() { // else receiver-failing has to tell of it
		q.err = ""
	}
	if slices.ContainsFunc(group, func(n *notice) bool { return !n.refresh }) {
		w.change()
	}
}

// regroup joins the halves of rejected messages after a success, because the cause may have been the receiver. It does so only once, so that
// halving still arrives at a size that fits. Notices that were rejected alone stay apart until one of them is accepted.
func (q *queue) regroup(accepted []*notice) {
	recovered := slices.ContainsFunc(accepted, func(n *notice) bool { return n.alone })
	var split []*notice
	for _, n := range q.notices {
		if n.retryOrder > 0 && (recovered || !n.alone) {
			split = append(split, n)
		}
	}
	if len(split) > 0 && (recovered || !q.regrouped) {
		q.rejections++
		for _, n := range split {
			n.retryOrder, n.most, n.alone = q.rejections, 0, false
		}
	}
	q.regrouped = len(split) > 0
}

func (q *queue) hasRejected() bool {
	for _, n := range q.notices {
		if n.retryOrder > 0 {
			return true
		}
	}
	return false
}

// Backlog describes the pending notifications of a receiver.
type Backlog struct {
	Receiver string `json:"receiver"`
	Waiting  int    `json:"waiting"`
	Failures int    `json:"failures" doc:"Failed attempts in a row"`
	Error    string `json:"error,omitempty" doc:"Of the last failed attempt, while what it carried waits"`

	NextAttempt time.Time `json:"next_attempt,omitzero" doc:"After a failure; a change of the receiver or a successful test brings it forward"`
}

// Outbox lists the receivers for which notifications wait, by name.
func (s *Service) Outbox(c *broker.Caller) ([]Backlog, error) {
	if err := s.admit(c, admission.View, admission.Alarm.Any()); err != nil {
		return nil, err
	}
	return s.current().backlogs(), nil
}

func (w *watch) backlogs() (list []Backlog) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(w.queues)) {
		q := w.queues[name]
		b := Backlog{Receiver: name, Waiting: len(q.notices), Failures: q.failures, Error: q.err}
		if q.pause != nil {
			b.NextAttempt = q.pause.until.UTC()
		}
		list = append(list, b)
	}
	return list
}
