package kafkatxn

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Init gives a transactional ID a producer with a new epoch, which fences all earlier ones. An open transaction is aborted first, or is
// completed if it is decided. A request with a producer (whose ID is not negative) raises the epoch only if that producer is the current one.
func (c *Coordinator) Init(ctx context.Context, r Request, timeout time.Duration) (Producer, error) {
	owner, err := c.admit(&r)
	if err != nil {
		return Producer{}, err
	}
	if limit := c.opts.MaxTimeout(); timeout <= 0 || timeout > limit {
		return Producer{}, &refusal.Error{Reason: refusal.InvalidParameter, Setting: TimeoutSetting, Text: "transaction.timeout.ms is " + timeout.String() +
			": it has to be positive, and at most " + limit.String() + " (" + TimeoutSetting + ")"}
	}
	if err := c.control.RequireFormat(c.control.InTerm(ctx, c.term), entry.FormatProducerTransactions); err != nil {
		return Producer{}, err
	}
	if owner != "" && c.control.Permits(r.Caller, admission.Intervene, admission.TransactionalID.Named(r.ID)) {
		owner = ""
	}
	var given Producer
	err = c.update(ctx, r.ID, true, func(t *transaction) (err error) {
		if err = t.checkOwner(owner); err != nil {
			return err
		}
		if t != nil && given == t.Producer { // this request has aborted a transaction, and has waited for its end
			return t.unlessEnding()
		}
		if t, err = c.raise(t, &r, timeout); err != nil {
			return err
		}
		given = t.Producer
		return t.unlessEnding()
	})
	return given, err
}

func (t *transaction) unlessEnding() error {
	if t.State.isEnding() {
		return errEnding
	}
	return nil
}

// raise returns the transaction of an ID, which is nil so far if the ID is new, with the producer for an Init. REQUIRES: mu.
func (c *Coordinator) raise(t *transaction, r *Request, timeout time.Duration) (*transaction, error) {
	resumes := r.Producer.ID >= 0
	switch {
	case t == nil:
		if err := c.makeRoom(r.Caller.User); err != nil {
			return nil, err
		}
		t = &transaction{id: r.ID, Row: Row{User: r.Caller.User, Producer: Producer{ID: broker.NewProducerID()}, State: Empty, Timeout: timeout.Milliseconds()}}
		c.insert(t)
		c.save(t)
		return t, nil
	case resumes && r.Producer.ID > 0 && r.Producer == t.Previous: // it has not learned of its new epoch
		return t, nil
	case resumes && r.Producer != t.Producer:
		return nil, t.fenced(r.Producer)
	case t.State.isEnding():
		return nil, errEnding
	}
	c.remove(t)
	t.User, t.Timeout, t.Previous, t.Producer = r.Caller.User, timeout.Milliseconds(), Producer{}, t.Producer.next()
	if resumes {
		t.Previous = r.Producer
	}
	c.insert(t)
	if t.State == Ongoing {
		c.decide(t, Fenced)
	} else {
		t.State, t.Outcome = Empty, ""
		c.save(t)
	}
	return t, nil
}
