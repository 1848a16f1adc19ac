package branches

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/base/keylock"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/branch"
)

// Sources are the dependencies of the service.
type Sources struct {
	Store   *store.Store
	Sending *sending.Service
	Popping *popping.Service
	Node    *ratelimiter.Node
	Audit   *audit.Trail
	Meters  *metrics.Meters
	View    *branch.View
	Keys    func(topic string) Keys // the state lock must not be held
}

// Service manages the XA branches of one shard. Its methods may block, and may be repeated after an error without a [Code].
type Service struct {
	src    Sources
	xids   keylock.Set[string]
	leases keylock.Set[entry.Lease] // without their time
}

// New makes the service.
func New(src Sources) *Service { return &Service{src: src} }

// step is one XA request while it builds its log entry.
type step struct {
	*Service
	xid    string
	caller *clients.Caller
	tx     *store.Tx
	send   *sending.Pass
	pop    *popping.Pass

	admitted admission.AdmittedSend // of the messages; zero, like admission.Copied, for those of a prepared branch
	locked   []entry.Lease
	missing  *sending.Request // the message for which a topic or a light queue has to be made
	acks     int
	ended    entry.Decision
	answer   error // to be returned once the entry is stored
}

// run calls fill to build an entry, and stores the entry unless fill fails. keepLeases means that fill reads leases that are not pinned.
func (s *Service) run(ctx context.Context, c *clients.Caller, xid string, keepLeases bool, fill func(*step) error) error {
	if err := checkXID(xid); err != nil {
		return err
	}
	if err := s.src.Store.Admit(&c.Identity, admission.Connect, admission.Client.Any()); err != nil {
		return err
	}
	if err := s.src.Store.Allow(entry.KindEndBranch); err != nil {
		return err
	}
	for ctx.Err() == nil {
		st := &step{Service: s, xid: xid, caller: c}
		err := st.attempt(ctx, keepLeases, fill)
		if !errors.Is(err, store.ErrCold) {
			return err
		}
		if _, err := s.src.Sending.Stage(ctx, st.admitted, st.missing); err != nil && keepLeases {
			return rolledBack(err)
		} else if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (st *step) attempt(ctx context.Context, keepLeases bool, fill func(*step) error) (err error) {
	if err := st.xids.Lock(ctx, st.xid); err != nil {
		return err
	}
	release := func() {}
	if keepLeases {
		if release, err = st.src.Popping.KeepLeases(ctx); err != nil {
			st.xids.Unlock(st.xid)
			return err
		}
	}
	unlock := func() {
		for _, l := range st.locked {
			st.leases.Unlock(l)
		}
		release()
		st.xids.Unlock(st.xid)
	}
	st.tx = st.src.Store.Begin()
	st.send, st.pop = st.src.Sending.In(st.tx), st.src.Popping.In(st.tx, nil)
	err = refusal.ErrFollower
	if st.tx.Term != 0 {
		err = fill(st)
	}
	batch := st.tx.Batch
	if err != nil || batch.Empty() {
		st.tx.Unlock()
		unlock()
		return err
	}
	batch.Term, batch.Sync, st.tx.Durable = st.tx.Term, true, true
	batch.Exclusive = true // a salvage skips the messages of a branch that is committed already
	batch.Done = func(done *shard.Batch) {
		if done.Err == nil {
			st.count(done)
		}
		unlock()
	}
	if err := st.tx.Commit(ctx); err != nil {
		return err
	}
	return st.answer
}

func (st *step) count(done *shard.Batch) {
	stats := &st.src.Meters.Stats
	stats.Sends.Add(int64(len(done.Msgs)))
	stats.SendBytes.Add(int64(len(done.Records)))
	stats.PopAcks.Add(int64(st.acks))
	if st.ended != 0 {
		stats.BranchesEnded[st.ended].Add(1)
	}
}

// confirm replaces the entry by one that changes nothing, and makes the step return answer once that entry is stored.
func (st *step) confirm(answer error) error {
	st.tx.Batch.Reset()
	st.tx.Batch.Command(&entry.AuditRecord{What: "refuse XA request", Detail: st.xid, Actor: st.caller.Actor()})
	st.answer = answer
	return nil
}

// end puts the outcome into the entry.
func (st *step) end(d entry.Decision, digest uint64, heuristic bool) {
	end := entry.EndBranch{XID: st.xid, Digest: digest, Decision: d, Heuristic: heuristic}
	if heuristic {
		end.Actor = st.caller.Actor()
	}
	st.tx.Batch.Command(&end)
	st.ended = d
}

// owns reports whether a caller may see and end a branch. That needs no right, so withdrawing a right cannot strand a branch.
func owns(state *admission.State, c *clients.Caller, b *branch.Branch) bool {
	return b.Owner == c.User || b.Owner == "" || !state.Authenticates()
}
