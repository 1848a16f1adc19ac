package broker

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// heldQueue is the sends of one connection to one topic that wait for a limit or a data format, in their order. The connection's other requests do not wait.
type heldQueue struct {
	conn  Conn
	topic string // or refusals
	sends []heldSend
	timer *time.Timer // for the first
}

// refusals names the queue of a connection's delayed refusals. No topic has this name.
const refusals = " "

// heldSend is a send that waits, or its refusal.
type heldSend struct {
	due      time.Time
	to       Reply
	size     int // that is reserved
	caller   *Caller
	admitted admission.AdmittedSend
	request  *sending.Request
	refusal  *refusal.Error
	raised   chan error // gets the result of raising the data format; nil: the send does not wait for that
}

// heldOverhead is about the memory of a heldSend with its request, without the bytes that the request refers to.
const heldOverhead = 512

var errTooManyHeld = &refusal.Error{
	Reason: refusal.Busy, Setting: "max-held-bytes", RetryAfter: ratelimiter.MaxWait,
	Text: "[OVERLOAD]too many sends wait for rate limits (max-held-bytes): nothing was stored, try again in 1s",
}

// heldSize is the memory that a send takes while it is held.
func heldSize(r *sending.Request) int {
	return len(r.Body) + len(r.Properties) + len(r.Topic) + len(r.Producer) + len(r.DefaultTopic) + heldOverhead
}

// overLimit reports whether admission has refused a send for a rate limit.
func overLimit(err error) bool { return err != nil && refusal.Of(err).Reason == refusal.Busy }

// refuseSend refuses a send: after a delay if a rate limit is the cause, because official clients retry at once.
func (l *Loop) refuseSend(to Reply, err error) {
	if overLimit(err) && !to.OneWay && l.b.node.Reserve(heldOverhead) {
		l.hold(refusals, ratelimiter.RefusalDelay, heldSend{to: to, size: heldOverhead, refusal: refusal.Of(err)})
		return
	}
	l.b.answerSend(to, nil, err)
}

// holdSend keeps a send until its delay is over, and until the held sends before it are stored.
func (l *Loop) holdSend(admitted admission.AdmittedSend, c *Caller, r *sending.Request, to Reply) {
	if admitted.Delay == 0 && !l.b.node.Reserve(heldSize(r)) {
		l.refund(admitted, r)
		l.refuseSend(to, errTooManyHeld)
		return
	}
	l.hold(string(r.Topic), admitted.Delay, heldSend{to: to, size: heldSize(r), caller: c, admitted: admitted, request: r.Clone()})
}

// formatPoll is the pause between two checks whether the data format is raised.
const formatPoll = 2 * time.Millisecond

// holdForFormat keeps a send with large properties while the data format is raised. On the pool, the connection's next sends would overtake it.
func (l *Loop) holdForFormat(admitted admission.AdmittedSend, r *sending.Request, to Reply) {
	b, raised := l.b, make(chan error, 1)
	raise := func(ctx context.Context, _ Reply) error {
		raised <- b.store.RequireFormat(ctx, sending.OverflowFormat)
		return nil
	}
	if !b.pool.Go(l.detach(to, raise), true) {
		raised <- errPoolFull
	}
	l.hold(string(r.Topic), formatPoll, heldSend{to: to, caller: r.Caller, admitted: admitted, request: r.Clone(), raised: raised})
	q := l.held[to.Conn][string(r.Topic)]
	last := len(q.sends) - 1
	q.sends = append(q.sends[last:], q.sends[:last]...) // any others in the queue were sent later
}

// release stores a held send, unless its sender has lost the right meanwhile.
func (l *Loop) release(s *heldSend) {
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

func (l *Loop) hold(topic string, wait time.Duration, s heldSend) {
	conn := s.to.Conn
	q := l.held[conn][topic]
	if q == nil {
		q = &heldQueue{conn: conn, topic: topic}
		q.timer = time.AfterFunc(wait, func() {
			l.mu.Lock()
			l.due = append(l.due, q)
			l.mu.Unlock()
			l.wake()
		})
		if l.held[conn] == nil {
			l.held[conn] = map[string]*heldQueue{}
		}
		l.held[conn][topic] = q
	}
	s.due = time.Now().Add(wait)
	q.sends = append(q.sends, s)
}

// releaseDue goes on with the held sends whose time has come. REQUIRES: a pass.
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
			s := l.takeHeld(q)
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

// takeHeld removes the first send of a queue, and with the last one the queue.
func (l *Loop) takeHeld(q *heldQueue) heldSend {
	s := q.sends[0]
	q.sends[0], q.sends = heldSend{}, q.sends[1:]
	l.b.node.Release(s.size)
	if len(q.sends) == 0 {
		l.removeHeld(q)
	}
	return s
}

func (l *Loop) removeHeld(q *heldQueue) {
	q.timer.Stop()
	delete(l.held[q.conn], q.topic)
	if len(l.held[q.conn]) == 0 {
		delete(l.held, q.conn)
	}
}

// forgetHeld drops the held sends of a connection that has ended, because their sender will repeat them. One-way sends stay: those count as sent.
func (l *Loop) forgetHeld(conn Conn) {
	for _, q := range l.held[conn] {
		var kept []heldSend
		for _, s := range q.sends {
			if s.to.OneWay {
				kept = append(kept, s)
			} else {
				l.b.node.Release(s.size)
			}
		}
		q.sends = kept
		if len(kept) == 0 {
			l.removeHeld(q)
		}
	}
}

// bounceHeld sends all held sends away, in their order, when the lead has moved.
func (l *Loop) bounceHeld() {
	for _, queues := range l.held {
		for _, q := range queues {
			for len(q.sends) > 0 {
				if s := l.takeHeld(q); s.refusal != nil {
					l.b.answerSend(s.to, nil, s.refusal)
				} else {
					s.to.refuse(refusal.ErrFollower)
				}
			}
		}
	}
}
