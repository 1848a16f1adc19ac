package transactions

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// How a transaction gets one outcome, whoever decides, and however often:
//
//   - In one process: who is about to decide takes the half message (deciding), looks at the views, and keeps it until
//     its batch is folded or has failed. So the next one sees what became of it.
//   - Across a change of leaders: the batch is bound to the term that was read before the views (shard.Batch.Term). It is
//     refused when another node may have decided meanwhile, and nobody leads before all that was decided earlier is folded.
//   - Across a restart: the decision stands in the entry of the message. Both are there, or neither is.

// ending is the decision on a transaction, with the message to store for it.
type ending struct {
	command entry.EndTransaction
	message *sending.Request // nil: nothing
	since   int64            // ms, when its half message was stored; 0: it was not open
}

// put adds an ending to the pass's batch. The half message is unlocked when the batch is done. REQUIRES: the half message is locked.
func (p *Pass) put(e ending) error {
	if e.message != nil {
		if _, err := p.send.Send(admission.Copied(), e.message); err != nil {
			return err
		}
	}
	open, _ := p.txns.Get(e.command.Half)
	p.endings = append(p.endings, ending{command: e.command, since: open.Stored})
	p.tx.Batch.Command(&p.endings[len(p.endings)-1].command)
	p.tx.Batch.Term, p.tx.Durable = p.tx.Term, true
	return nil
}

// Flush arranges that the pass's half messages are unlocked, and its endings counted, when its batch is done.
func (p *Pass) Flush() {
	if len(p.endings) == 0 {
		return
	}
	s, endings, before := p.Service, p.endings, p.tx.Batch.Done
	p.endings = nil
	p.tx.Batch.Done = func(done *shard.Batch) {
		done.Done = before // the batch is used again
		for i := range endings {
			if done.Err == nil {
				s.meters.Stats.Ended[endings[i].command.Decision].Add(1)
			}
			if since := endings[i].since; done.Err == nil && since != 0 {
				s.meters.Stats.Timings.Observe(metrics.Transaction, time.Duration(done.Time-since)*time.Millisecond, 1)
			}
			s.deciding.Unlock(endings[i].command.Half)
		}
		before(done)
	}
}

// decide ends a transaction on the caller's goroutine, when nobody else decides it. how looks at the views and says what
// to do, if anything.
func (s *Service) decide(ctx context.Context, half message.Position, how func() (e ending, do bool, err error)) error {
	if err := s.deciding.Lock(ctx, half); err != nil {
		return err
	}
	term := s.store.Shard.LeadingTerm()
	e, do, err := ending{}, false, error(errFollower)
	if term != 0 {
		e, do, err = how()
	}
	if err != nil || !do {
		s.deciding.Unlock(half)
		return err
	}
	tx := s.store.Begin()
	tx.Term = term
	p := s.In(tx, s.sending.In(tx))
	if err := p.put(e); err != nil {
		tx.Unlock()
		s.deciding.Unlock(half)
		return missingTopicError(err, e.message.Topic)
	}
	p.Flush()
	if err := tx.Commit(ctx); err != nil {
		return err
	}
	if msgs := tx.Batch.Msgs; len(msgs) > 0 && msgs[0].Gone {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, it was deleted meanwhile", e.message.Topic)
	}
	return nil
}
