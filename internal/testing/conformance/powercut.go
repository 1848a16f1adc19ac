package conformance

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The power is cut while offsets, timers and messages are newer than what is synced. Progress is never beyond the end, new
// messages are consumed, timers that are there fire once, and those that are not stop nobody.
func (s suite) TestC076C206PowerCutsTakeOffsetsAndTimersWithTheLog(t *testing.T) {
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 1))
		r, c := s.start(t, options{queues: 1, stopped: true, crashable: true})
		r.makeTopic("Later", 1)
		r.b.Shard().CheckpointNow()
		sent := 20 + rng.IntN(200)
		for i := range sent {
			c.mustSend("T", 0, "x", "")
			c.commit("G", "T", 0, int64(i+1))
			if i%10 == 0 {
				c.mustSend("Later", 0, fmt.Sprint(i), props("TIMER_DELAY_MS", "1200"))
			}
		}
		c = r.powerCut(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})()
		if _, ok := r.b.Topic("T"); !ok {
			r.stop()
			continue // all is gone, consistently
		}
		high := r.high("T", 0)
		committed := c.committed("G", "T", 0).at // 0 without one
		require.LessOrEqual(t, committed, high)
		require.LessOrEqual(t, high-committed, int64(1), "nothing is consumed again but what the last commit lacks")
		require.Equal(t, high, c.mustSend("T", 0, "new", ""))
		require.Contains(t, bodies(c.read("T", 0, committed)), "new")

		pending := r.b.Info().Timers
		c.mustSend("Later", 0, "new", props("TIMER_DELAY_MS", "100"))
		r.pass(1200 * time.Millisecond)
		eventually(t, func() bool { return r.b.Info().Timers == 0 }, "all have fired")
		got := map[string]int{}
		for _, b := range bodies(c.read("Later", 0, 0)) {
			got[b]++
			require.Equal(t, 1, got[b], "once")
		}
		require.Len(t, got, int(pending)+1)
		r.stop()
	}
}

// cut starts a broker whose power is cut when its queue has 4 messages on the disk and 10 in all. known does what its clients do before that. Afterwards
// the queue has n new messages behind the 4. A power cut loses nothing with durability sync: such a shard is recovered from a replica that has only the 4.
func (s suite) cut(t *testing.T, n int, known func(r *rig)) *rig {
	t.Helper()
	r, c := s.start(t, options{queues: 1, crashable: true})
	r.broadcastGroup("B", map[string]string{"broadcast.progress": "server"})
	for i := range 4 {
		c.mustSend("T", 0, fmt.Sprint("old ", i), "")
	}
	require.NoError(t, r.b.Shard().Log().Sync())
	restart := r.powerCut(vfs.CrashCloneCfg{})
	if s.durability == shard.Sync {
		disk := r.fs.CrashClone(vfs.CrashCloneCfg{})
		restart = func() *client { return r.recoverFrom(disk) }
	}
	for i := range 6 {
		c.mustSend("T", 0, fmt.Sprint("lost ", i), "")
	}
	apply(r, known)
	c = restart()
	for i := range n {
		require.Equal(t, int64(4+i), c.mustSend("T", 0, fmt.Sprint("new ", i), ""), "offsets are given a second time")
	}
	return r
}

// Each member that stayed up is sent back once, and what it says to have consumed counts as far as it can be true.
func (s suite) TestMembersThatStayedUpMissNothing(t *testing.T) {
	for _, n := range []int{0, 3, 15} {
		t.Run(fmt.Sprint(n, " new messages"), func(t *testing.T) {
			r, end := s.cut(t, n, nil), int64(4+n)
			one, two := r.client(), r.client()
			one.join("c1", "G", "T")
			two.join("c2", "G", "T")
			one.commit("G", "T", 0, 10) // it comes late
			one.awaitCommitted("G", "T", 0, 4)
			a := one.pull("G", "T", 0, 10, asMember(1), committing(9))
			requireStatus(t, a, pulling.OffsetReset, pulling.OffsetOverflowBadly)
			require.Equal(t, int64(4), a.next())
			one.commit("G", "T", 0, 10) // it is told to go back, and has not yet
			one.requireCommitted("G", "T", 0, 4)
			if n == 0 {
				return
			}
			require.Len(t, one.pull("G", "T", 0, 4, asMember(1)).records, n)
			two.commit("G", "T", 0, 10)
			one.requireCommitted("G", "T", 0, 4)
			a = two.pull("G", "T", 0, 9, asMember(1))
			require.Equal(t, int64(4), a.next(), "the other one too")
			one.commit("G", "T", 0, end)
			one.requireCommitted("G", "T", 0, end)
		})
	}
}

// A member that is sent back drops what it has fetched and not consumed yet, and commits where it was sent.
func (s suite) TestAMemberIsSentBackToWhatItHasNotConsumed(t *testing.T) {
	r := s.cut(t, 15, nil)
	one, two := r.client(), r.client()
	one.join("c1", "G", "T")
	require.Equal(t, int64(2), one.pull("G", "T", 0, 10, asMember(1), committing(2)).next())
	two.join("c2", "H", "T")
	two.commit("H", "T", 0, 1)
	require.Equal(t, int64(1), two.pull("H", "T", 0, 10, asMember(1)).next())
}

// After the status OffsetReset it would drop what it has fetched, and nothing says where it began.
func (s suite) TestAMemberWithoutAnOffsetKeepsWhatItHasFetched(t *testing.T) {
	r := s.cut(t, 15, nil)
	one, all := r.client(), r.client()
	one.join("c1", "G", "T")
	requirePulled(t, one.pull("G", "T", 0, 10, asMember(1)), pulling.NoMatchedMessage, 4, 0, 19)
	require.Len(t, one.pull("G", "T", 0, 4, asMember(1)).records, 15)
	all.joinBroadcast("c2", "All", "T")
	requirePulled(t, all.pullBroadcast("All", "T", 10), pulling.NoMatchedMessage, 4, 0, 19)
}

// Official clients pull over a new connection before they send a heartbeat there, as after each change of leaders.
func (s suite) TestAHeartbeatBetweenTwoPullsSendsNobodyBack(t *testing.T) {
	r := s.cut(t, 15, nil)
	r.client().join("c1", "G", "T")
	c := r.client()
	require.Equal(t, int64(7), c.pull("G", "T", 0, 2, asMember(1), atMost(5)).next())
	c.join("c1", "G", "T")
	require.Len(t, c.pull("G", "T", 0, 7, asMember(1)).records, 12)
}

// An answer that sends a consumer back may be lost with the connection.
func (s suite) TestWhoHasNotHeardIsSentBackAgain(t *testing.T) {
	r := s.cut(t, 15, nil)
	for range 3 {
		c := r.client()
		c.join("c1", "G", "T")
		require.Equal(t, int64(4), c.pull("G", "T", 0, 10, asMember(1)).next())
		c.close()
	}
	c := r.client()
	c.join("c1", "G", "T")
	require.Len(t, c.pull("G", "T", 0, 4, asMember(1)).records, 15)
	c.close()
	c = r.client()
	c.join("c1", "G", "T")
	require.Len(t, c.pull("G", "T", 0, 10, asMember(1)).records, 9, "it goes where it wants")
}

// Without a loss nobody is sent anywhere: not after a stop in order, nor when everything was synced.
func (s suite) TestNobodyIsSentBackWithoutALoss(t *testing.T) {
	r := s.cut(t, 15, nil)
	require.NoError(t, shard.RemoveEnds(shard.Options{FS: r.fs, Dir: "shard"}))      // as after some minutes
	require.NoError(t, r.b.ChangeSettings(t.Context(), "test", r.b.Settings(), nil)) // a replicated shard has the loss there
	c := r.restart()
	c.join("c1", "G", "T")
	require.Len(t, c.pull("G", "T", 0, 10, asMember(1)).records, 9)
	c.commit("G", "T", 0, 12)
	c.requireCommitted("G", "T", 0, 12)
}

// A member drops what it has fetched when it is sent back.
func (s suite) TestABroadcastMemberIsSentBackToWhatItHasHandled(t *testing.T) {
	c := s.cut(t, 15, nil).client()
	c.joinBroadcast("c1", "B", "T")
	require.Equal(t, int64(2), c.pull("B", "T", 0, 10, asMember(1), func(r *pulling.Request) { r.Commit = 2 }).next())
}

// Broadcast members track their own offsets, even when the server records them too.
func (s suite) TestBroadcastMembersThatStayedUpMissNothing(t *testing.T) {
	r := s.cut(t, 15, nil)
	c := r.client()
	c.joinBroadcast("c1", "B", "T")
	c.commit("B", "T", 0, 10)
	r.client().awaitCommitted("B@c1", "T", 0, 4)
	require.Equal(t, int64(4), c.pullBroadcast("B", "T", 10).next())
	require.Len(t, c.pullBroadcast("B", "T", 4).records, 15)
	c.commit("B", "T", 0, 19)
	r.client().requireCommitted("B@c1", "T", 0, 19)
}

// What was popped before the power cut is acknowledged after it, while its offsets are those of new messages.
func (s suite) TestLateAcknowledgementsAfterAPowerCutHitNothing(t *testing.T) {
	var leased []broker.Delivery
	r := s.cut(t, 6, func(r *rig) {
		c := r.client()
		leased = c.pop("G", "T")
		require.Len(t, leased, 10)
	})
	c := r.client()
	require.Len(t, c.pop("G", "T"), 10, "all that is there")
	for _, p := range leased {
		requireRefused(t, c.tryAck(p), refusal.BadReceipt) // it was popped again since
	}
}

// The log may have lost messages and kept what was committed behind them.
func (s suite) TestAGroupIsNotBehindTheEndAfterAStart(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	r.makeGroup("G", nil)
	c.fill("T", 1, 4, "x")
	var b shard.Batch
	b.Command(&entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: 0, Offset: 7}, {Queue: 1, Offset: 3}}})
	b.Command(&entry.ResetOffsets{Group: "H", Topic: "T", Items: []entry.QueueAt{{Queue: 1, Offset: 42}}, Pending: true})
	require.NoError(t, r.b.Shard().Do(t.Context(), &b))
	c = r.restart()
	c.requireCommitted("G", "T", 0, 0)
	c.requireCommitted("G", "T", 1, 3)
	c.requireCommitted("H", "T", 1, 4)
}

// The broker may start again before those are back who know of lost messages.
func (s suite) TestMembersMissNothingAfterASecondRestart(t *testing.T) {
	r := s.cut(t, 15, nil)
	quick := r.client()
	quick.join("c1", "Quick", "T")
	quick.pull("Quick", "T", 0, 4, asMember(1))
	quick.commit("Quick", "T", 0, 12)
	r.restart()
	r.changeLeader()
	quick, slow, all := r.client(), r.client(), r.client()
	quick.join("c1", "Quick", "T")
	require.Len(t, quick.pull("Quick", "T", 0, 12, asMember(1)).records, 7)
	slow.join("c2", "Slow", "T")
	slow.commit("Slow", "T", 0, 10)
	slow.awaitCommitted("Slow", "T", 0, 4)
	requirePulled(t, slow.pull("Slow", "T", 0, 10, asMember(1)), pulling.OffsetReset, 4, 0, 19)
	other := r.client()
	other.joinBroadcast("c4", "All", "T")
	other.pullBroadcast("All", "T", 4)
	other.commit("All", "T", 0, 19)
	all.version = java49
	all.joinBroadcast("c3", "All", "T")
	requirePulled(t, all.pullBroadcast("All", "T", 10), pulling.NoMatchedMessage, 4, 0, 19)
}

// The first commit of a group decides where its members are sent, also before the replicas have stored it.
func (s suite) TestAMemberIsSentBackToAFirstCommitInFlight(t *testing.T) {
	r := s.cut(t, 15, nil)
	r.makeGroup("G", nil)
	tool, member := r.client(), r.client()
	member.join("c1", "G", "T")
	defer r.pauseReplication()()
	tool.pull("G", "T", 0, 3, committing(2))
	tool.requireCommitted("G", "T", 0, 2)
	requirePulled(t, member.pull("G", "T", 0, 10, asMember(1)), pulling.OffsetReset, 2, 0, 19)
}

// Consumers that know their own offset come anew, to the first leader and to the next one. Nothing was lost.
func (s suite) TestConsumersGoOnWhereTheyAsk(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 20, "x")
	for i, group := range []string{"First", "Next"} {
		if i > 0 {
			r.changeLeader()
		}
		all, job, tool := r.client(), r.client(), r.client()
		all.joinBroadcast("c1", "All"+group, "T")
		requirePulled(t, all.pullBroadcast("All"+group, "T", 19), pulling.Found, 20, 0, 20)
		job.join("c2", group, "T")
		require.Len(t, job.pull(group, "T", 0, 15, asMember(1)).records, 5)
		tool.commit("Tool"+group, "T", 0, 12)
		tool.requireCommitted("Tool"+group, "T", 0, 12)
	}
}

// Offsets before the loss, and those that the group has committed since, are the same for everybody.
func (s suite) TestOnlyOffsetsBehindALossAreChecked(t *testing.T) {
	r := s.cut(t, 15, nil)
	c := r.changeLeader()
	c.join("c1", "G", "T")
	require.Len(t, c.pull("G", "T", 0, 3, asMember(1)).records, 16)
	c.commit("G", "T", 0, 12)
	next := r.client()
	next.join("c2", "G", "T")
	require.Len(t, next.pull("G", "T", 0, 12, asMember(1)).records, 7)
}

// Another message may lie where the log had the one that a consumer sends back.
func (s suite) TestASendBackRetriesOnlyTheMessageThatItNames(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "x", props("UNIQ_KEY", "0A0000010001"))
	at := c.read("T", 0, 0)[0].Position
	giveUp := func(id string) error {
		return c.SendBack(c.ctx, &retries.Request{Group: "G", Position: at, MessageID: id, DelayLevel: -1, MaxReconsume: -1})
	}
	for _, id := range []string{"0A0000010002", message.NewUniqueKey(), string(message.AppendOffsetID(nil, StoreHost, at+1))} {
		requireRefused(t, giveUp(id), refusal.Internal, id, "send a copy to %RETRY%G")
	}
	require.False(t, r.hasTopic("%DLQ%G"))
	formerLeader := netip.MustParseAddrPort("192.0.2.8:10911")
	for _, id := range []string{"0A0000010001", string(message.AppendOffsetID(nil, formerLeader, at)), ""} {
		require.NoError(t, giveUp(id))
	}
	require.Equal(t, int64(1), r.high("%DLQ%G", 0), "the later ones are repeats")
}
