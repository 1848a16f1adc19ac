package kafkatxn

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// completionWait is how long the answer to a decision waits for the shards, so that the producer usually can read what it has committed.
const completionWait = time.Second

// retryPause is between two attempts to end a transaction in a shard.
const retryPause = 100 * time.Millisecond

var errOtherOutcome = refusal.New(refusal.NoTransaction, "the producer has no open transaction, and its last one has not ended that way")

// End commits or aborts the producer's transaction, and returns the producer for the next one. With raises, that has a new epoch (KIP-890).
// A repeated request gets the same answer.
func (c *Coordinator) End(ctx context.Context, r Request, commit, raises bool) (next Producer, _ error) {
	owner, err := c.admit(&r)
	if err != nil {
		return next, err
	}
	var completed <-chan struct{}
	histories := c.opts.Histories()
	err = c.update(ctx, r.ID, true, func(t *transaction) error {
		if err := t.checkOwner(owner); err != nil {
			return err
		}
		c.abortIfInterrupted(t, histories)
		if t != nil && t.isRepeat(r.Producer, commit, raises) {
			if next, completed = r.Producer, t.completed; next == t.Previous {
				next = t.Producer
			}
			return nil
		}
		if err := c.endCurrent(t, r.Producer, commit, raises); err != nil {
			return err
		}
		next, completed = t.Producer, t.completed
		return nil
	})
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, completionWait)
		defer cancel()
		c.await(ctx, completed)
	}
	return next, err
}

// isRepeat reports whether a producer's transaction has ended as a request asks for.
func (t *transaction) isRepeat(p Producer, commit, raises bool) bool {
	switch {
	case p.ID <= 0:
		return false
	case commit: // also after a new producer has come, because a refusal would say that nothing was committed
		return p == t.Committer
	case raises:
		return p == t.Previous && t.State.isAborted()
	}
	return p == t.Producer && t.State.isAborted()
}

// endCurrent serves a request that is no repeat. REQUIRES: mu.
func (c *Coordinator) endCurrent(t *transaction, p Producer, commit, raises bool) error {
	if raises && t != nil && p.ID > 0 && p == t.Previous && (t.Outcome == Committed || t.Outcome == Aborted) {
		return errOtherOutcome
	}
	if err := t.check(p); err != nil {
		return err
	}
	if t.State != Ongoing && (commit || !raises) {
		return errOtherOutcome
	}
	if err := t.unlessEnding(); err != nil {
		return err
	}
	if raises {
		t.Previous, t.Producer = p, p.next()
	}
	switch {
	case t.State != Ongoing: // a first batch may still be on its way, and the new epoch fences it
		t.State, t.Outcome, t.Began = CompleteAbort, Aborted, c.now()
		c.save(t)
	case commit:
		t.Committer = p
		c.decide(t, Committed)
	default:
		c.decide(t, Aborted)
	}
	return nil
}

// abortIfInterrupted aborts an ongoing transaction of which a shard may have lost parts. A shard that is gone had none. t may be nil.
// REQUIRES: mu.
func (c *Coordinator) abortIfInterrupted(t *transaction, histories map[string]int64) {
	if t == nil || t.State != Ongoing {
		return
	}
	for shard, joined := range t.Shards {
		if now, exists := histories[shard]; exists && now != joined {
			c.abort(t, Interrupted)
			return
		}
	}
}

// abort aborts an ongoing transaction without its producer, which may go on with the new epoch once it has noticed. REQUIRES: mu.
func (c *Coordinator) abort(t *transaction, cause Outcome) {
	c.opts.Log.Warn("a Kafka transaction is aborted", "transactional_id", t.id, "user", t.User, "cause", abortCauses[cause],
		"began", time.UnixMilli(t.Began).UTC(), "timeout", millis(t.Timeout))
	t.Previous, t.Producer = t.Producer, t.Producer.next()
	c.decide(t, cause)
}

// decide stores the outcome of an ongoing transaction, and carries it out. REQUIRES: mu.
func (c *Coordinator) decide(t *transaction, outcome Outcome) {
	t.State, t.Outcome = PrepareAbort, outcome
	if outcome == Committed {
		t.State = PrepareCommit
	}
	t.stopTimeout()
	c.save(t)
	c.startCompletion(t)
}

// startCompletion ends a decided transaction in its shards, once the decision is stored. REQUIRES: mu.
func (c *Coordinator) startCompletion(t *transaction) {
	t.completed = make(chan struct{})
	stored, requests := t.stored, t.endRequests()
	c.spawn(func() {
		if !c.await(c.life, stored) {
			return
		}
		results, errs := leader.Each(slices.Collect(maps.Keys(requests)), func(shard string) (broker.Ended, error) { return c.endIn(shard, requests[shard]) })
		if slices.ContainsFunc(errs, func(err error) bool { return err != nil }) {
			return
		}
		for group, member := range c.complete(t, results) {
			c.opts.OffsetsWereReset(group, member)
		}
	})
}

// endRequests returns the request for each shard of a decided transaction.
func (t *transaction) endRequests() map[string]*broker.EndRequest {
	requests := map[string]*broker.EndRequest{}
	for shard := range t.Shards {
		requests[shard] = &broker.EndRequest{EndProducerTransaction: entry.EndProducerTransaction{Producer: t.Writer, Serial: t.Serial, Commit: t.State == PrepareCommit}}
	}
	for _, key := range slices.Sorted(maps.Keys(t.offsets)) { // those of a group are neighbours
		o := t.offsets[key]
		r := requests[o.Shard]
		if r == nil || !r.Commit { // the shard is missing if an unanswered request was stored in part
			continue
		}
		if n := len(r.Offsets); n == 0 || r.Offsets[n-1].Group != o.Group || r.Offsets[n-1].ByMember != (o.Member != "") {
			r.Offsets = append(r.Offsets, pulling.SetRequest{Group: o.Group, ByMember: o.Member != ""})
		}
		set := &r.Offsets[len(r.Offsets)-1]
		set.Offsets = append(set.Offsets, pulling.QueueOffset{
			Topic: o.Topic, TopicID: o.TopicID, Queue: o.Queue, Offset: o.Offset.Offset, Metadata: string(o.Metadata), LeaderEpoch: o.LeaderEpoch,
		})
	}
	return requests
}

// endIn repeats a request until the shard has stored it or is gone. It fails only when the coordinator closes.
func (c *Coordinator) endIn(shard string, r *broker.EndRequest) (broker.Ended, error) {
	for {
		ended, err := endOp.Call(c.life, c.router, asServer(shard), r)
		if err == nil {
			return ended, nil
		}
		if _, exists := c.opts.Histories()[shard]; !exists {
			return ended, nil
		}
		if !period.Sleep(c.life, retryPause) {
			return ended, err
		}
		c.opts.Log.Warn("a decided Kafka transaction waits for a shard", "shard", shard, "error", err)
	}
}

// complete marks a transaction as complete. It returns the groups, each with its member, whose offsets a reset has replaced.
func (c *Coordinator) complete(t *transaction, results []broker.Ended) (reset map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t.Shards = nil; {
	case t.Outcome == Fenced:
		t.State = Empty
	case t.State.isCommitted():
		t.State = CompleteCommit
	default:
		t.State = CompleteAbort
	}
	reset = map[string]string{}
	changes := []records.Change{rows.Put(t.id, t.Row)}
	for key, o := range t.offsets {
		if slices.ContainsFunc(results, func(e broker.Ended) bool { return slices.Contains(e.Reset, o.Group) }) {
			reset[o.Group] = o.Member
		}
		changes = append(changes, offsetsRows.Delete(key))
		c.dropOffset(t, key)
	}
	t.offsets = nil
	c.writer.AddLazily(changes...)
	c.count(t.Outcome)
	close(t.completed)
	t.completed = nil
	return reset
}
