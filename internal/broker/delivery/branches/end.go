package branches

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/branch"
	"github.com/metaqio/metaq/message"
)

// End commits a prepared branch or rolls it back, for its transaction manager. The rollback of an unknown XID is remembered, since it may have
// overtaken its prepare.
func (s *Service) End(ctx context.Context, c *clients.Caller, xid string, d entry.Decision) error {
	return s.run(ctx, c, xid, false, func(st *step) error {
		b, err := st.ownBranch()
		switch {
		case err != nil:
			return err
		case b == nil:
			return st.endAbsent(d)
		case b.Heuristic == entry.Commit:
			return Refuse(HeuristicCommit, refusal.Conflict, "an operator has committed branch %s", xid)
		case b.Heuristic == entry.Rollback:
			return Refuse(HeuristicRollback, refusal.Conflict, "an operator has rolled back branch %s", xid)
		}
		return st.decide(b, d, false)
	})
}

// ownBranch returns the branch with the step's XID, or nil if there is none.
func (st *step) ownBranch() (*branch.Branch, error) {
	b := st.src.View.Get(st.xid)
	if b != nil && !owns(&st.tx.Admission, st.caller, b) {
		return nil, refusal.New(refusal.NoPermission, "another user has prepared branch %s: use that user's key, or have an operator decide it", st.xid)
	}
	return b, nil
}

func (st *step) unknown() error {
	return Refuse(UnknownXID, refusal.NoTransaction, "shard %s has no branch %s", st.tx.Config.Name, st.xid)
}

func (st *step) endAbsent(d entry.Decision) error {
	switch o, ended := st.src.View.Outcome(st.xid); {
	case !ended && d == entry.Commit:
		return st.confirm(st.unknown())
	case !ended:
		st.end(d, 0, false)
		st.ended, st.answer = 0, st.unknown()
		return nil
	case o.Decision == d:
		return nil
	case d == entry.Commit:
		return Refuse(CommitFailed, refusal.Conflict, "branch %s was rolled back", st.xid)
	}
	return Refuse(WrongState, refusal.Conflict, "branch %s was committed", st.xid)
}

// decide puts the end of a prepared branch into the entry.
func (st *step) decide(b *branch.Branch, d entry.Decision, heuristic bool) error {
	if d == entry.Rollback {
		for _, l := range b.Leases {
			st.pop.Unpin(l)
		}
	} else {
		for _, m := range b.Messages {
			if err := st.publish(m); err != nil {
				return err
			}
		}
		st.pop.AckLeases(b.Leases, true)
		st.acks = len(b.Leases)
	}
	st.end(d, b.Digest, heuristic)
	return nil
}

// publish sends a prepared message as the broker's own, to which no limit or right applies. If its topic was deleted while the shard could not
// object, the message goes to the topic of stale transactions.
func (st *step) publish(record []byte) error {
	var rec message.Record
	if _, err := rec.Parse(record); err != nil {
		return fmt.Errorf("read a message of branch %s: %w", st.xid, err)
	}
	r := sending.Copy(&rec, rec.Topic, rec.QueueID)
	r.Properties = rec.Properties
	_, err := st.send.Send(admission.Copied(), r)
	if err == nil || errors.Is(err, store.ErrCold) && (st.tx.Find(rec.Topic) != nil || message.IsLight(string(rec.Topic))) {
		st.missing = r
		return err
	}
	st.src.Store.Log.Error("the topic of a committed message is gone, so the message goes to another topic", "xid", st.xid, "topic", string(rec.Topic), "to", message.TopicTransactionStale)
	r = sending.Copy(&rec, []byte(message.TopicTransactionStale), 0)
	props := message.AppendPropertyAt(message.AppendWithout(nil, rec.Properties, message.PropertyRealTopic), 0, message.PropertyRealTopic, rec.Topic)
	r.Properties, r.Arrived = sending.Fitting(props, &rec), true
	_, err = st.send.Send(admission.Copied(), r)
	st.missing = r
	return err
}

// Forget ends a branch that an operator has decided, for its transaction manager.
func (s *Service) Forget(ctx context.Context, c *clients.Caller, xid string) error {
	return s.run(ctx, c, xid, false, func(st *step) error {
		b, err := st.ownBranch()
		if _, ended := st.src.View.Outcome(xid); err != nil || b == nil && ended {
			return err
		}
		return st.forget(b)
	})
}

func (st *step) forget(b *branch.Branch) error {
	switch {
	case b == nil:
		return st.confirm(st.unknown())
	case b.Heuristic == 0:
		return st.confirm(Refuse(UnknownXID, refusal.Conflict, "branch %s is prepared: only one that an operator has decided can be forgotten", st.xid))
	}
	st.end(b.Heuristic, b.Digest, false)
	st.ended = 0
	return nil
}

// Intervene commits a branch or rolls it back for an operator, which its manager is told as a heuristic decision. Without a decision, it forgets
// such a branch.
func (s *Service) Intervene(ctx context.Context, c *clients.Caller, xid string, d entry.Decision) error {
	if err := s.src.Store.Admit(&c.Identity, admission.Intervene, admission.Producer.Any()); err != nil {
		return err
	}
	change := audit.Change{Action: map[entry.Decision]string{0: "forget", entry.Commit: "commit", entry.Rollback: "roll back"}[d], Kind: "branch", Name: xid}
	return s.src.Audit.Do(ctx, c, &change, func(ctx context.Context) error {
		return s.run(ctx, c, xid, false, func(st *step) error {
			switch b := st.src.View.Get(xid); {
			case b == nil || d == 0:
				return st.forget(b)
			case b.Heuristic != 0:
				return refusal.New(refusal.Conflict, "an operator has %v branch %s already", b.Heuristic, xid)
			default:
				return st.decide(b, d, true)
			}
		})
	})
}
