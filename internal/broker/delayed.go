package broker

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// delayedQueue contains, in order, one connection's sends to one topic that wait for a rate limit or a new data format. The connection's
// other requests do not wait.
type delayedQueue struct {
	conn  Conn
	topic string // or refusals
	sends []delayedSend
	timer *time.Timer // for the first
}

// refusalQueue names the queue of a connection's delayed refusals. No topic has this name.
const refusalQueue = " "

// delayedSend is a delayed send, or the delayed refusal of a send.
type delayedSend struct {
	due      time.Time
	to       Reply
	size     int // bytes reserved
	caller   *Caller
	admitted admission.AdmittedSend
	request  *sending.Request
	refusal  *refusal.Error
	raised   chan error // gets the result of raising the data format; nil: the send does not wait for that
}

// delayedOverhead is the approximate size of a delayedSend with its request, without the bytes that the request refers to.
const delayedOverhead = 512

var errTooManyDelayed = &refusal.Error{
	Reason: refusal.Busy, Setting: "max-held-bytes", RetryAfter: ratelimiter.MaxWait,
	Text: "[OVERLOAD]too many sends wait for rate limits (max-held-bytes): nothing was stored, try again in 1s",
}

// delayedSize returns the memory that a send takes while it is delayed.
func delayedSize(r *sending.Request) int {
	return len(r.Body) + len(r.Properties) + len(r.Topic) + len(r.Producer) + len(r.DefaultTopic) + delayedOverhead
}

// overLimit reports whether admission has refused a send for a rate limit.
func overLimit(err error) bool { return err != nil && refusal.Of(err).Reason == refusal.Busy }

// refuseSend refuses a send: after a delay if a rate limit is the cause, because official clients retry at once.
func (l *Loop) refuseSend(to Reply, err error) {
	if overLimit(err) && !to.OneWay && l.b.node.Reserve(delayedOverhead) {
		l.enqueueDelayed(refusalQueue, ratelimiter.RefusalDelay, delayedSend{to: to, size: delayedOverhead, refusal: refusal.Of(err)})
		return
	}
	l.b.answerSend(to, nil, err)
}

// delaySend keeps a send until its delay is over and the delayed sends before it are stored.
func (l *Loop) delaySend(admitted admission.AdmittedSend, c *Caller, r *sending.Request, to Reply) (accepted bool) {
	if admitted.Delay == 0 && !l.b.node.Reserve(delayedSize(r)) {
		l.refund(admitted, r)
		l.refuseSend(to, errTooManyDelayed)
		return false
	}
	l.enqueueDelayed(string(r.Topic), admitted.Delay, delayedSend{to: to, size: delayedSize(r), caller: c, admitted: admitted, request: r.Clone()})
	return true
}

// formatPoll is the pause between two checks whether the data format is raised.
const formatPoll = 2 * time.Millisecond

// delayForFormat delays a send with large properties until the data format is raised. If the send waited on the pool, the connection's next
// sends would overtake it.
func (l *Loop) delayForFormat(admitted admission.AdmittedSend, r *sending.Request, to Reply) {
	b, raised := l.b, make(chan error, 1)
	raise := func(ctx context.Context, _ Reply) error {
		raised <- b.store.RequireFormat(ctx, sending.OverflowFormat)
		return nil
	}
	if !b.pool.Go(l.detach(to, raise), true) {
		raised <- errPoolFull
	}
	l.enqueueDelayed(string(r.Topic), formatPoll, delayedSend{to: to, caller: r.Caller, admitted: admitted, request: r.Clone(), raised: raised})
	q := l.delayed[to.Conn][string(r.Topic)]
	last := len(q.sends) - 1
	q.sends = append(q.sends[last:], q.sends[:last]...) // any others in the queue were sent later
}

// release stores a delayed send, unless its sender has lost the right meanwhile.
func (l *Loop) release(s *delayedSend) {
	err := admission.CheckSender(l.Admission(), &s.caller.Identity, new(s.request.Load()))
	if err == nil && s.raised != nil {
		err = <-s.raised
	}
	if err != nil {
		l.refund(s.admitted, s.request)
		l.b.answerSend(s.to, nil, err)
		return
	}
	l.store(s.admitted, s.caller, s.request, s.to)
}

func (l *Loop) enqueueDelayed(topic string, wait time.Duration, s delayedSend) {
	conn := s.to.Conn
	q := l.delayed[conn][topic]
	if q == nil {
		q = &delayedQueue{conn: conn, topic: topic}
		q.timer = time.AfterFunc(wait, func() {
			l.mu.Lock()
			l.due = append(l.due, q)
			l.mu.Unlock()
			l.wake()
		})
		if l.delayed[conn] == nil {
			l.delayed[conn] = map[string]*delayedQueue{}
		}
		l.delayed[conn][topic] = q
	}
	s.due = time.Now().Add(wait)
	q.sends = append(q.sends, s)
}

// releaseDue continues the delayed sends that are due. REQUIRES: a pass has begun.
func (l *Loop) releaseDue() {
	l.mu.Lock()
	due := l.due
	l.due = nil
	l.mu.Unlock()
	for _, q := range due {
		for now := time.Now(); len(q.sends) > 0 && !q.sends[0].due.After(now); {
			if first := &q.sends[0]; first.raised != nil && len(first.raised) == 0 {
				first.due = now.Add(formatPoll)
				break
			}
			s := l.takeDelayed(q)
			if s.refusal != nil {
				l.b.answerSend(s.to, nil, s.refusal)
			} else {
				l.release(&s)
			}
		}
		if len(q.sends) > 0 {
			q.timer.Reset(time.Until(q.sends[0].due))
		}
	}
}

// takeDelayed removes the first send of a queue, and removes the queue if it is then empty.
func (l *Loop) takeDelayed(q *delayedQueue) delayedSend {
	s := q.sends[0]
	q.sends[0], q.sends = delayedSend{}, q.sends[1:]
	l.b.node.Release(s.size)
	if len(q.sends) == 0 {
		l.removeDelayedQueue(q)
	}
	return s
}

func (l *Loop) removeDelayedQueue(q *delayedQueue) {
	q.timer.Stop()
	delete(l.delayed[q.conn], q.topic)
	if len(l.delayed[q.conn]) == 0 {
		delete(l.delayed, q.conn)
	}
}

// dropDelayed drops the delayed sends of a closed connection, because their sender will repeat them. One-way sends stay, because their
// sender counts them as sent.
func (l *Loop) dropDelayed(conn Conn) {
	for _, q := range l.delayed[conn] {
		var kept []delayedSend
		for _, s := range q.sends {
			if s.to.OneWay {
				kept = append(kept, s)
			} else {
				l.b.node.Release(s.size)
			}
		}
		q.sends = kept
		if len(kept) == 0 {
			l.removeDelayedQueue(q)
		}
	}
}

// refuseDelayed refuses all delayed sends, in order, after a change of leader.
func (l *Loop) refuseDelayed() {
	for _, queues := range l.delayed {
		for _, q := range queues {
			for len(q.sends) > 0 {
				if s := l.takeDelayed(q); s.refusal != nil {
					l.b.answerSend(s.to, nil, s.refusal)
				} else {
					s.to.refuse(refusal.ErrFollower)
				}
			}
		}
	}
}
