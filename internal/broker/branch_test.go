package broker

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

var operator = &Caller{Identity: Identity{Protocol: admission.Server, User: "ada", Role: Operator}}

// branchRig has a message in T, and the empty topic Out.
type branchRig struct{ *keeping }

func newBranchRig(t *testing.T) branchRig {
	r := branchRig{newKeeping(t)}
	t.Cleanup(func() { require.NoError(t, r.b.Close()) })
	require.NoError(t, r.b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "Out", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	r.send(10, "")
	return r
}

// receive takes what group G can get of T after some time has passed, for a minute.
func (r branchRig) receive(passed int64) []popping.Receipt {
	r.now.Add(passed)
	r.b.store.Clock.Set()
	require.NoError(r.t, r.b.popping.Tend(r.t.Context()))
	got, err := r.b.Receive(r.t.Context(), tester, &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 1, Invisible: 60_000})
	require.NoError(r.t, err)
	return got.Receipts()
}

func workOf(xid string, receipts []popping.Receipt, bodies ...string) *branches.Work {
	w := &branches.Work{XID: xid, Receipts: receipts}
	for _, body := range bodies {
		w.Messages = append(w.Messages, &sending.Request{Topic: []byte("Out"), QueueID: -1, MaxReconsume: -1, Body: []byte(body)})
	}
	return w
}

func (r branchRig) prepare(w *branches.Work) error {
	return r.b.Branches.Prepare(r.t.Context(), tester, w)
}

func (r branchRig) commit(w *branches.Work) error {
	return r.b.Branches.CommitOnePhase(r.t.Context(), tester, w)
}

func (r branchRig) end(xid string, d entry.Decision) error {
	return r.b.Branches.End(r.t.Context(), tester, xid, d)
}

func (r branchRig) requireCode(want branches.Code, text string, err error) {
	r.t.Helper()
	e, ok := errors.AsType[*branches.Error](err)
	require.True(r.t, ok, "%v", err)
	require.Equal(r.t, want, e.Code, e.Error())
	require.ErrorContains(r.t, err, text)
}

func (r branchRig) requireState(sent int, xids ...string) {
	r.t.Helper()
	listed, err := r.b.Branches.Recover(r.t.Context(), tester)
	require.NoError(r.t, err)
	require.ElementsMatch(r.t, xids, listed)
	require.EqualValues(r.t, sent, r.b.end("Out", 0))
}

func TestAPreparedBranchOutlastsRetentionTimeAndAFullDisk(t *testing.T) {
	for _, decision := range []entry.Decision{entry.Commit, entry.Rollback} {
		r, rng := newBranchRig(t), rand.New(rand.NewPCG(1, 2))
		receipts := r.receive(0)
		require.NoError(t, r.prepare(workOf("1:aa:", receipts, "one", "two")))
		require.ErrorContains(t, r.b.Ack(t.Context(), tester, receipts...), "prepared XA branch")
		_, err := r.b.ChangeInvisible(t.Context(), tester, receipts[0], 0)
		require.ErrorContains(t, err, "prepared XA branch")
		require.NoError(t, r.b.Release(t.Context(), tester, receipts...))
		for _, topic := range []string{"T", "Out"} {
			require.ErrorContains(t, r.b.Admin(tester).DeleteTopic(t.Context(), topic), "prepared XA branch 1:aa:")
		}
		r.crash(rng)
		for range 30 {
			_, err := r.b.sending.Send(t.Context(), admittedSend, &sending.Request{Topic: []byte("Filler"), DefaultTopic: []byte(message.TopicAutoCreate), Body: make([]byte, 60<<10)})
			require.NoError(t, err)
		}
		r.drop()
		r.crash(rng)
		require.NotZero(t, r.b.Shard().Log().Start())
		require.Empty(t, r.receive(1000*24*hour))
		r.requireState(0, "1:aa:")
		require.Equal(t, 1, r.b.Gauges().Branches)

		r.b.store.Refusing.Store(&refusal.Error{Reason: refusal.Unavailable, Text: "the disk is full"})
		r.requireCode(branches.RolledBackBusy, "the disk is full", r.prepare(workOf("1:bb:", nil, "three")))
		require.NoError(t, r.end("1:aa:", decision))
		r.crash(rng)
		require.NoError(t, r.end("1:aa:", decision), "a repeat")
		if decision == entry.Commit {
			r.requireState(2)
			require.Empty(t, r.receive(hour))
		} else {
			r.requireState(0)
			require.Len(t, r.receive(0), 1, "it comes again at once")
		}
	}
}

func TestWrongXARequestsGetTheirCodesAndChangeNothing(t *testing.T) {
	r := newBranchRig(t)
	for _, xid := range []string{"", "1::", "-1:aa:", "01:aa:", "1:AA:", "1:a:", "1:aa", "1:aa::", "1:" + strings.Repeat("aa", 65) + ":", "1:aa:" + strings.Repeat("aa", 65)} {
		r.requireCode(branches.Invalid, "is no XID", r.prepare(workOf(xid, nil, "x")))
	}
	r.requireCode(branches.UnknownXID, "no branch", r.end("1:01:", entry.Commit))
	r.requireCode(branches.UnknownXID, "no branch", r.b.Branches.Forget(t.Context(), tester, "1:01:"))
	r.requireCode(branches.UnknownXID, "no branch", r.end("1:01:", entry.Rollback))
	r.requireCode(branches.RolledBack, "rolled back before", r.prepare(workOf("1:01:", nil, "overtaken")))
	r.requireCode(branches.CommitFailed, "was rolled back", r.end("1:01:", entry.Commit))

	expired := r.receive(0)
	receipts := r.receive(hour)
	require.Len(t, expired, 1)
	require.Len(t, receipts, 1)
	r.requireCode(branches.RolledBackTimeout, "is over", r.prepare(workOf("1:02:", expired, "late")))
	r.requireCode(branches.RolledBackTimeout, "is over", r.commit(workOf("1:02:", expired, "late")))
	large := strings.Repeat("x", 60<<10)
	r.requireCode(branches.RolledBackOther, "ring-bytes", r.prepare(workOf("1:03:", receipts, large, large, large)))
	lost := workOf("1:03:", receipts, "fits", "has no topic")
	lost.Messages[1].Topic = []byte("Missing")
	r.requireCode(branches.RolledBackOther, "not exist", r.commit(lost))

	for range 2 {
		require.NoError(t, r.prepare(workOf("1:04:", receipts, "one")))
	}
	r.requireCode(branches.DuplicateXID, "another transaction", r.prepare(workOf("1:04:", receipts, "other")))
	r.requireCode(branches.WrongState, "is prepared", r.commit(workOf("1:04:", receipts, "one")))
	r.requireCode(branches.UnknownXID, "is prepared", r.b.Branches.Forget(t.Context(), tester, "1:04:"))
	r.requireCode(branches.RolledBackTimeout, "prepared XA branch", r.commit(workOf("1:05:", receipts, "second")))
	config := *r.b.Config()
	config.MaxPreparedBytes = 6 << 10
	r.b.Configure(config)
	r.requireCode(branches.RolledBackBusy, "max-prepared-bytes", r.prepare(workOf("1:05:", nil, "x")))
	r.requireState(0, "1:04:")

	require.NoError(t, r.end("1:04:", entry.Commit))
	r.requireCode(branches.WrongState, "was committed", r.end("1:04:", entry.Rollback))
	r.requireCode(branches.DuplicateXID, "another transaction", r.prepare(workOf("1:04:", nil, "one")))
	r.requireState(1)
}

func TestAnOperatorsDecisionIsHeuristicUntilItIsForgotten(t *testing.T) {
	r := newBranchRig(t)
	for decision, code := range map[entry.Decision]branches.Code{entry.Commit: branches.HeuristicCommit, entry.Rollback: branches.HeuristicRollback} {
		xid := fmt.Sprintf("1:%02x:", byte(decision))
		require.NoError(t, r.prepare(workOf(xid, nil, "x")))
		require.NoError(t, r.b.Branches.Intervene(t.Context(), operator, xid, decision))
		require.ErrorContains(t, r.b.Branches.Intervene(t.Context(), operator, xid, entry.Commit), "already")
		r.crash(rand.New(rand.NewPCG(1, 2)))
		r.requireCode(code, "an operator", r.end(xid, entry.Commit))
		r.requireCode(code, "an operator", r.end(xid, entry.Rollback))
		require.Len(t, r.b.Branches.List(), 1)
		for range 2 {
			require.NoError(t, r.b.Branches.Forget(t.Context(), tester, xid))
		}
	}
	r.requireState(1)
}

func TestACommitKeepsAMessageWhoseTopicIsGone(t *testing.T) {
	r := newBranchRig(t)
	require.NoError(t, r.prepare(workOf("1:aa:", nil, "x")))
	require.NoError(t, r.b.store.Do(t.Context(), &entry.DeleteTopic{Name: "Out"}))
	require.NoError(t, r.end("1:aa:", entry.Commit))
	require.EqualValues(t, 1, r.b.end(message.TopicTransactionStale, 0))
}

// Two transactions compete for a message while its lease ends. The one that counts has acknowledged the message, and without one it comes again.
func TestAMessageHasOneOutputWhateverEndsItsLease(t *testing.T) {
	r := newBranchRig(t)
	receipts := r.receive(0)
	for round := range 300 {
		var running sync.WaitGroup
		var committed atomic.Int64
		before := r.b.end("Out", 0)
		for i := range 2 {
			running.Go(func() {
				if r.commit(workOf(fmt.Sprintf("%d:%04x:", i, round), receipts, "x")) == nil {
					committed.Add(1)
				}
			})
		}
		running.Go(func() { r.b.Release(t.Context(), tester, receipts...) })
		running.Wait()
		receipts = r.receive(0)
		require.EqualValues(t, committed.Load(), r.b.end("Out", 0)-before)
		require.Equal(t, 1, int(committed.Load())+len(receipts))
		if len(receipts) == 0 {
			r.send(10, "")
			receipts = r.receive(0)
		}
	}
}
