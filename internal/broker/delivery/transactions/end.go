package transactions

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// EndRequest is a producer's decision on its transaction.
type EndRequest struct {
	Half      message.Position    // of the half message
	Offset    message.QueueOffset // of it, in the queue of half messages
	Group     string              // of producers
	Decision  entry.Decision      // Commit or Rollback; 0: the producer does not know yet
	Answer    bool                // to a check
	Actor     string              // set by the broker: who says so
	Publisher *admission.Identity // set by the broker if the caller needs the right to publish to the half message's topic
}

// End puts the end of a transaction into the pass's batch, with the message if it is committed: it is decided
// once the batch is done. put is false when it had been decided in the same way before, and nothing is left to do.
// ErrCold: the half message is not in memory, or is being decided. See [Service.End].
func (p *Pass) End(r *EndRequest) (put bool, err error) {
	if p.tx.Term == 0 {
		return false, errFollower
	}
	o, open, err := p.undecided(r)
	if err != nil || !open {
		return false, err
	}
	if !p.deciding.TryLock(r.Half) {
		return false, store.ErrCold // whoever decides it has to be waited for
	}
	e, err := p.endingOf(r, &o)
	if err == nil {
		err = p.put(e)
	}
	if err != nil {
		p.deciding.Unlock(r.Half)
	}
	return err == nil, err
}

// endingOf finds what becomes of a transaction, in memory.
func (p *Pass) endingOf(r *EndRequest, o *txn.Open) (e ending, err error) {
	e = r.ending()
	if size := len(p.tx.Batch.Records) + len(p.tx.Batch.Commands); size > 0 && size+int(o.Size)+sending.RecordOverhead > p.store.Shard.MaxBatch() {
		return e, store.ErrCold // it gets a batch of its own
	}
	if r.Decision != entry.Commit && r.Publisher == nil {
		return e, nil
	}
	if p.scratch, err = p.store.AppendRecords(p.scratch[:0], []queue.Entry{{Position: o.Position, Size: o.Size}}, true); err != nil {
		return e, err
	}
	var rec message.Record
	if _, err = rec.Parse(p.scratch); err == nil {
		err = rec.CheckBody()
	}
	if err != nil {
		return e, fmt.Errorf("half message at %d: %w", o.Position, err)
	}
	if err := r.admit(p.tx.Admit, &rec); err != nil || r.Decision != entry.Commit {
		return e, err
	}
	e.message = committedCopy(p.props[:0], &rec, o)
	p.props = e.message.Properties
	return e, nil
}

// End is [Pass.End] on a goroutine that may block. It returns when the transaction is decided.
func (s *Service) End(ctx context.Context, r *EndRequest) error {
	return s.decide(ctx, r.Half, func() (e ending, do bool, err error) {
		s.store.Shard.RLock()
		o, open, err := s.undecided(r)
		s.store.Shard.RUnlock()
		if err != nil || !open {
			return e, false, err
		}
		e = r.ending()
		if r.Decision != entry.Commit && r.Publisher == nil {
			return e, true, nil
		}
		rec, err := s.store.VerifiedRecord(queue.Entry{Position: o.Position, Size: o.Size})
		if err != nil {
			return e, false, fmt.Errorf("half message at %d: %w", o.Position, err)
		}
		if err := r.admit(s.store.Admit, &rec); err != nil {
			return e, false, err
		}
		if r.Decision == entry.Commit {
			e.message = committedCopy(nil, &rec, &o)
		}
		return e, true, nil
	})
}

// admit checks the caller's right to the half message's real topic, because clients name no topic or the system topic of all half messages.
func (r *EndRequest) admit(check func(*admission.Identity, admission.Action, admission.Resource) error, half *message.Record) error {
	if r.Publisher == nil {
		return nil
	}
	return check(r.Publisher, admission.Send, admission.Resource{Kind: admission.Topic, Name: realTopic(half)})
}

// realTopic returns the topic that a half message was sent to.
func realTopic(half *message.Record) []byte {
	topic, _ := message.Property(half.Properties, message.PropertyRealTopic)
	return topic
}

func (r *EndRequest) ending() ending {
	return ending{command: entry.EndTransaction{Half: r.Half, Decision: r.Decision, Answer: r.Answer, Actor: r.Actor}}
}

// undecided finds the open transaction that a decision is about. It is not open, without an error, when it was decided in
// the same way before. REQUIRES: the state lock.
func (s *Service) undecided(r *EndRequest) (o txn.Open, open bool, err error) {
	o, open = s.txns.Get(r.Half)
	switch {
	case !open:
		return o, false, s.decided(r)
	case o.Group != r.Group:
		return o, false, refusal.New(refusal.NoTransaction, "The producer group wrong: the half message at %d belongs to %q, not to %q", r.Half, o.Group, r.Group)
	case o.Offset != r.Offset:
		return o, false, offsetWrong(r, o.Offset)
	case !r.Answer && o.Immunity != txn.NoImmunity && s.store.Now() > o.Stored+o.Immunity:
		return o, false, refusal.New(refusal.IllegalOperation, "the half message at %d may be decided by the answer to a check only: it is older than the %d s that it names (CHECK_IMMUNITY_TIME_IN_SECONDS)",
			r.Half, o.Immunity/1000)
	}
	return o, true, nil
}

var errFollower = &refusal.Error{Reason: refusal.NotLeading, Detail: refusal.NoLeader, Text: refusal.Follower + ", so it cannot end transactions"}

// decided checks a decision on a transaction that is no longer open. It returns nil if the decision equals the stored one.
// REQUIRES: the state lock.
func (s *Service) decided(r *EndRequest) error {
	e, ok := s.txns.Ended(r.Half)
	switch {
	case !ok || e.Decision == entry.Resume:
		return refusal.New(refusal.NoTransaction, "Find prepared transaction message failed: no transaction is open at %d, and none ended there lately", r.Half)
	case e.Offset != r.Offset:
		return offsetWrong(r, e.Offset)
	case e.Decision == r.Decision:
		return nil
	}
	text := fmt.Sprintf("the transaction at %d was %v at %s, and the first decision counts", r.Half, e.Decision, time.UnixMilli(e.Time).UTC().Format(time.RFC3339))
	if e.Decision == entry.GiveUp {
		text += "; its message lies in " + message.TopicTransactionStale + ", and RESUME_CHECK_HALF_MESSAGE takes it back"
	}
	return &refusal.Error{Reason: refusal.IllegalOperation, Text: text}
}

func offsetWrong(r *EndRequest, offset message.QueueOffset) error {
	return refusal.New(refusal.NoTransaction, "The transaction state table offset wrong: that of the half message at %d is %d, not %d", r.Half, offset, r.Offset)
}

// committedCopy is a half message as its consumers are to get it: as its producer sent it, with the half message's position. buf is memory for
// its properties.
func committedCopy(buf []byte, rec *message.Record, o *txn.Open) *sending.Request {
	r := unwrapHalf(buf, rec, withChecks(rec.Properties, o.Checks))
	r.Prepared, r.Parked = o.Position, o.Position
	return r
}

// unwrapHalf returns the send that stores a half message in its real topic and queue, with props in buf.
func unwrapHalf(buf []byte, rec *message.Record, props []byte) *sending.Request {
	id, _ := message.Property(rec.Properties, message.PropertyRealQueueID)
	queueID, _ := strconv.ParseInt(string(id), 10, 32)
	r := sending.Copy(rec, realTopic(rec), int32(queueID))
	r.Properties = message.AppendWithout(buf, props, message.PropertyRealTopic, message.PropertyRealQueueID, txn.PropertySender)
	return r
}

// withChecks says in the properties of a half message how often its producer was asked, if it was.
func withChecks(props []byte, checks int32) []byte {
	if checks == 0 {
		return props
	}
	out := message.AppendWithout(nil, props, message.PropertyTransactionChecks)
	return message.AppendProperty(out, message.PropertyTransactionChecks, strconv.Itoa(int(checks)))
}

// missingTopicError turns the ErrCold of a message whose topic does not exist into the refusal for the client.
func missingTopicError(err error, topic []byte) error {
	if errors.Is(err, store.ErrCold) {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, it was deleted since the half message was sent", topic)
	}
	return err
}

// Resume reopens a transaction that was given up, whose message is at a position in the topic of stale transactions. The checks with its
// producer start again. actor is the requester.
func (s *Service) Resume(ctx context.Context, stale message.Position, actor string) error {
	return s.decide(ctx, stale, func() (e ending, do bool, err error) {
		s.store.Shard.RLock()
		ended, ok := s.txns.Ended(stale)
		s.store.Shard.RUnlock()
		if ok && ended.Decision == entry.Resume {
			return e, false, refusal.New(refusal.IllegalOperation, "the message at %d was resumed at %s already", stale, time.UnixMilli(ended.Time).UTC().Format(time.RFC3339))
		}
		_, rec, err := s.store.RecordAt(stale)
		if err != nil {
			return e, false, err
		}
		if string(rec.Topic) != message.TopicTransactionStale {
			return e, false, refusal.New(refusal.NoTransaction, "the message at %d lies in topic %s, and only those in %s can be resumed", stale, rec.Topic, message.TopicTransactionStale)
		}
		e.command = entry.EndTransaction{Half: stale, Decision: entry.Resume, Actor: actor}
		e.message = unwrapHalf(nil, &rec, message.AppendWithout(nil, rec.Properties, message.PropertyTransactionChecks, message.PropertyTransactionID))
		e.message.Resumed, e.message.Sender = true, txn.SenderIn(rec.Properties)
		return e, true, nil
	})
}
