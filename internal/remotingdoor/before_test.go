package remotingdoor_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
)

// cut starts a broker whose power is cut when its queue has 4 messages on the disk and 10 in all. known does what its clients do before that. Afterwards
// the queue has n new messages behind the 4.
func cut(t *testing.T, n int, known func(r *rig)) *rig {
	t.Helper()
	r := &rig{t: t, fs: vfs.NewCrashableMem()}
	r.open()
	t.Cleanup(func() { r.stop() })
	c := r.client(t)
	c.makeTopic("T", 1)
	c.broadcastGroup("B", map[string]string{"broadcast.progress": "server"})
	for i := range 4 {
		c.mustSend("T", 0, fmt.Sprint("old ", i), "")
	}
	require.NoError(t, r.b.Shard().Log().Sync())
	disk := r.fs.CrashClone(vfs.CrashCloneCfg{})
	for i := range 6 {
		c.mustSend("T", 0, fmt.Sprint("lost ", i), "")
	}
	if known != nil {
		known(r)
	}
	r.stop()
	r.fs = disk
	r.open()
	c = r.client(t)
	for i := range n {
		require.Equal(t, int64(4+i), c.mustSend("T", 0, fmt.Sprint("new ", i), ""), "offsets are given a second time")
	}
	return r
}

var plain = ext{"sysFlag": 0, "subVersion": 1}

// Each member that stayed up is sent back once, and what it says to have consumed counts as far as it can be true.
func TestMembersThatStayedUpMissNothing(t *testing.T) {
	for _, n := range []int{0, 3, 15} {
		t.Run(fmt.Sprint(n, " new messages"), func(t *testing.T) {
			r, end := cut(t, n, nil), int64(4+n)
			one, two := r.client(t), r.client(t)
			one.join("c1", "G", "T")
			two.join("c2", "G", "T")
			require.Equal(t, int32(0), one.commit("G", "T", 0, 10).Code, "it comes late")
			one.requireCommitted("G", "T", 0, 4)
			a := one.pull("G", "T", 0, 10, ext{"sysFlag": flagCommit, "commitOffset": 9, "subVersion": 1})
			require.Equal(t, []int64{21, 4}, []int64{int64(a.Code), number(t, a, "nextBeginOffset")})
			require.Equal(t, int32(0), one.commit("G", "T", 0, 10).Code, "it is told to go back, and has not yet")
			one.requireCommitted("G", "T", 0, 4)
			if n == 0 {
				return
			}
			require.Len(t, records(t, one.pull("G", "T", 0, 4, plain).Body), n)
			require.Equal(t, int32(0), two.commit("G", "T", 0, 10).Code)
			one.requireCommitted("G", "T", 0, 4)
			a = two.pull("G", "T", 0, 9, plain)
			require.Equal(t, int64(4), number(t, a, "nextBeginOffset"), "the other one too")
			require.Equal(t, int32(0), one.commit("G", "T", 0, end).Code)
			one.requireCommitted("G", "T", 0, end)
		})
	}
}

// An answer that sends a consumer back may be lost with the connection.
func TestWhoHasNotHeardIsSentBackAgain(t *testing.T) {
	r := cut(t, 15, nil)
	for range 3 {
		c := r.client(t)
		c.join("c1", "G", "T")
		require.Equal(t, int64(4), number(t, c.pull("G", "T", 0, 10, plain), "nextBeginOffset"))
		c.close()
	}
	c := r.client(t)
	c.join("c1", "G", "T")
	require.Len(t, records(t, c.pull("G", "T", 0, 4, plain).Body), 15)
	c.close()
	c = r.client(t)
	c.join("c1", "G", "T")
	require.Len(t, records(t, c.pull("G", "T", 0, 10, plain).Body), 9, "it goes where it wants")
}

// Who was told an offset since the start may go there.
func TestASeekAfterAPowerCutIsNotDisturbed(t *testing.T) {
	r := cut(t, 15, nil)
	ask := ext{"topic": "T", "queueId": 0}
	for i, told := range []func(c *client) int64{
		func(c *client) int64 { return number(t, c.ok(protocol.ReqGetMaxOffset, ask, nil), "offset") },
		func(c *client) int64 {
			return number(t, c.ok(protocol.ReqSearchOffsetByTimestamp, ext{"topic": "T", "queueId": 0, "timestamp": int64(1) << 50, "boundaryType": "UPPER"}, nil), "offset")
		},
		func(c *client) int64 {
			require.Equal(t, int32(0), c.commit("G", "T", 0, number(t, c.ok(protocol.ReqGetMaxOffset, ask, nil), "offset")).Code)
			return number(t, c.committed("G", "T", 0), "offset")
		},
		func(c *client) int64 {
			c.pull("G", "T", 0, 1, plain)
			return 12
		},
	} {
		c := r.client(t)
		c.join(fmt.Sprint("new", i), "G", "T")
		at := told(c)
		require.Greater(t, at, int64(4))
		a := c.pull("G", "T", 0, at, plain)
		require.NotEqual(t, int32(21), a.Code, "%d: sent from %d to %s", i, at, value(a, "nextBeginOffset"))
	}
}

// Without a loss nobody is sent anywhere: not after a stop in order, nor when everything was synced.
func TestNobodyIsSentBackWithoutALoss(t *testing.T) {
	r := cut(t, 15, nil)
	require.NoError(t, shard.RemoveEnds(shard.Options{FS: r.fs, Dir: "shard"})) // as after some minutes
	r.restart()
	c := r.client(t)
	c.join("c1", "G", "T")
	require.Len(t, records(t, c.pull("G", "T", 0, 10, plain).Body), 9)
	require.Equal(t, int32(0), c.commit("G", "T", 0, 12).Code)
	c.requireCommitted("G", "T", 0, 12)
}

// Members that broadcast know their place by themselves, also when the server notes it.
func TestBroadcastMembersThatStayedUpMissNothing(t *testing.T) {
	r := cut(t, 15, nil)
	c := r.client(t)
	c.joinBroadcast("c1", "B", "T")
	require.Equal(t, int32(0), c.commit("B", "T", 0, 10).Code)
	r.client(t).requireCommitted("B@c1", "T", 0, 4)
	require.Equal(t, int64(4), number(t, c.pullBroadcast("B", "T", 10), "nextBeginOffset"))
	require.Len(t, records(t, c.pullBroadcast("B", "T", 4).Body), 15)
	require.Equal(t, int32(0), c.commit("B", "T", 0, 19).Code)
	r.client(t).requireCommitted("B@c1", "T", 0, 19)
}

// What was popped before the power cut is acknowledged after it, while its offsets are those of new messages.
func TestLateAcknowledgementsAfterAPowerCutHitNothing(t *testing.T) {
	var held []popped
	r := cut(t, 6, func(r *rig) {
		c := r.client(t)
		held = c.pop("G", "T", nil)
		require.Len(t, held, 10)
	})
	c := r.client(t)
	require.Len(t, c.pop("G", "T", nil), 10, "all that is there")
	for _, p := range held {
		require.Equal(t, int32(208), c.call(protocol.ReqAckMessage, ackFields("G", "T", p), nil).Code, "it was popped again since")
	}
}

// The log may have lost messages and kept what was committed behind them.
func TestAGroupIsNotBehindTheEndAfterAStart(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 2)
	c.makeGroup("G", nil)
	for range 4 {
		c.mustSend("T", 1, "x", "")
	}
	var batch shard.Batch
	batch.Command(&entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: 0, Offset: 7}, {Queue: 1, Offset: 3}}, Pending: false})
	batch.Command(&entry.ResetOffsets{Group: "H", Topic: "T", Items: []entry.QueueAt{{Queue: 1, Offset: 42}}, Pending: true})
	require.NoError(t, r.b.Shard().Do(t.Context(), &batch))
	r.restart()
	c = r.client(t)
	c.requireCommitted("G", "T", 0, 0)
	c.requireCommitted("G", "T", 1, 3)
	c.requireCommitted("H", "T", 1, 4)
}

// The broker may start again before those are back who know of lost messages.
func TestMembersMissNothingAfterASecondRestart(t *testing.T) {
	r := cut(t, 15, nil)
	quick := r.client(t)
	quick.join("c1", "Quick", "T")
	quick.pull("Quick", "T", 0, 4, plain)
	quick.commit("Quick", "T", 0, 12)
	r.restart()
	r.restart()
	quick, slow, all := r.client(t), r.client(t), r.client(t)
	quick.join("c1", "Quick", "T")
	require.Len(t, records(t, quick.pull("Quick", "T", 0, 12, plain).Body), 7)
	slow.join("c2", "Slow", "T")
	slow.commit("Slow", "T", 0, 10)
	slow.requireCommitted("Slow", "T", 0, 4)
	requirePulled(t, slow.pull("Slow", "T", 0, 10, plain), 21, "OFFSET_RESET", 4, 0, 19)
	all.version = java49
	all.joinBroadcast("c3", "All", "T")
	requirePulled(t, all.pullBroadcast("All", "T", 10), 20, "NO_MATCHED_MESSAGE", 4, 0, 19)
}
