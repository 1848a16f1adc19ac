package pulling

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
	"github.com/metaqio/metaq/internal/filter"
)

// Waiting is a pull that waits for a message.
type Waiting struct {
	longpoll.Poll
	pull pull

	// Where its filter comes from.
	subscribed bool  // from heartbeats, not from the request
	byTag      bool  // what the request said of its type
	version    int64 // and of its version
}

// Park makes the last Pull wait after an idle answer. REQUIRES: w was added to a list.
func (p *Pass) Park(w *Waiting, r *Request) {
	w.pull = p.looked
	w.pull.Offset = p.answer.Next
	w.subscribed, w.byTag, w.version = !r.HasExpression, filter.IsTag(r.ExpressionType), r.SubVersion
	p.park(w)
	if w.pull.LeftToOther { // unlike a new message, the awaited commit may have come before the pull was parked
		w.Notify()
	}
}

// park adds the pull to the waiters that new messages wake, unless a read gate blocks it.
func (p *Pass) park(w *Waiting) {
	w.Leave()
	if q := &w.pull; q.wait > 0 {
		p.store.Gates.AddBlocked(&w.Waiter)
	} else {
		q.Queue.Waiters.Park(&w.Waiter)
	}
}

// RetryDelay returns the time after which a pull that a read gate delays has to be retried, or 0 if it is not delayed.
func (w *Waiting) RetryDelay() time.Duration { return w.pull.wait }

// Names returns the group and the topic of the pull.
func (w *Waiting) Names() (group string, topic []byte) { return w.pull.group.Name, w.pull.dest.Name }

// Heard retries the pull after a heartbeat of its connection, if the pull waits for one or its group is among the changed ones.
func (w *Waiting) Heard(changed []string) {
	if w.pull.stale || w.subscribed && slices.Contains(changed, w.pull.group.Name) {
		w.Notify()
	}
}

// Again retries a waiting pull. A nil result without an error means that the pull continues to wait, which never happens if due is set.
func (p *Pass) Again(admitted admission.AdmittedRead, w *Waiting, due bool) (*Pulled, error) {
	q := &w.pull
	q.admitted = admitted
	if err := p.recheck(q); err != nil {
		return nil, err
	}
	was := q.role.Consumer
	q.role = p.clients.Role(q.client, q.group.Name)
	if q.lostRole() {
		return p.AskAgain(w), nil
	}
	if err := p.admitBroadcast(q, nil); err != nil {
		return nil, err
	}
	if res, moved := p.position(q, nil); moved {
		return p.answerOf(q, res), nil
	}
	if q.stale || w.subscribed && q.role.Consumer != nil && q.role.Consumer != was { // else new messages would be passed over by an old filter
		if err := p.refresh(w); err != nil {
			return nil, err
		}
	}
	blocked := q.wait > 0
	q.wait = 0
	a, err := p.findMessages(q)
	if blocked != (q.wait > 0) {
		p.park(w)
	}
	switch {
	case err != nil, a.Status != OffsetOverflowOne && a.Status != NoMatchedMessage && a.Status != NoMessageInQueue:
	case a.Status == NoMatchedMessage && a.Next < a.Stable: // there is more, and nothing would wake it: the client comes again at once
	case q.skippedConsumed: // the client has to commit behind that message soon, or a new leader would deliver it again
		a.Status = NoMatchedMessage
	case !due: // nothing for it yet; what was looked at need not be looked at again
		q.Offset = a.Next
		return nil, nil
	case a.Next > a.Asked:
		a.Status = NoMatchedMessage
	}
	return a, err
}

// refresh finds out again what a pull filters by.
func (p *Pass) refresh(w *Waiting) (err error) {
	q := &w.pull
	if q.Filter, q.stale, err = p.clients.Subscription(q.client, q.group, q.dest.Name, w.version, w.byTag); err != nil {
		return err
	}
	return p.forMember(q, q.client)
}

// AskAgain returns the answer for a waiting pull that cannot be served from memory or over its connection. It tells the client to pull
// again at once.
func (p *Pass) AskAgain(w *Waiting) *Pulled {
	a := p.answerOf(&w.pull, w.pull.bounds())
	a.Status = NoMatchedMessage
	return a
}
