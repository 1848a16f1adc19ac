package broker

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// soleVoter is a broker with durability async and a topic T, in a synctest bubble.
type soleVoter struct {
	*Broker
	t    *testing.T
	stop func()
}

// startSoleVoter returns when the broker serves. Without replicated, it is a single server.
func startSoleVoter(t *testing.T, disk vfs.FS, replicated bool) soleVoter {
	o := shard.Options{FS: disk, Dir: "shard", SegmentBytes: 1 << 20, RingBytes: 1 << 20, Durability: shard.Async}
	if replicated {
		o.Send = func(raftlog.Message) {}
	}
	b, _, err := Open(Options{Shard: o, Config: Defaults()})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = b.Run(ctx) })
	v := soleVoter{b, t, sync.OnceFunc(func() {
		cancel()
		running.Wait()
		require.NoError(t, b.Close())
	})}
	t.Cleanup(v.stop)
	for leader := b.Leader(); !leader.Here; leader = b.Leader() {
		<-leader.Changed
	}
	require.NoError(t, b.Admin(ServerCaller()).PutTopic(ctx, entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	return v
}

func (v soleVoter) send(n int) {
	for range n {
		_, err := v.Send(v.t.Context(), ServerCaller(), &sending.Request{Topic: []byte("T"), Body: []byte("x"), MaxReconsume: -1})
		require.NoError(v.t, err)
	}
}

// crashAfter stores n messages, and returns what a power cut leaves of the disk.
func (v soleVoter) crashAfter(n int, disk *vfs.MemFS) *vfs.MemFS {
	defer v.stop()
	v.send(n)
	require.NoError(v.t, v.Shard().Log().Sync())
	return disk.CrashClone(vfs.CrashCloneCfg{})
}

// seek is where a new group reads that asks for an offset.
func (v soleVoter) seek(group string, at message.QueueOffset) message.QueueOffset {
	res, records, err := v.Pull(v.t.Context(), ServerCaller(), &pulling.Request{
		Group: []byte(group), Topic: []byte("T"), Offset: at, Max: 1, Commit: -1, HasExpression: true, Expression: []byte("*"),
	})
	require.NoError(v.t, err)
	return res.Next - message.QueueOffset(len(records))
}

func TestTheGuardAfterALossEndsAfterTenMinutesOfService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewCrashableMem()
		disk = startSoleVoter(t, disk, true).crashAfter(4, disk)
		v := startSoleVoter(t, disk, true)
		v.send(10)
		<-time.After(6*time.Minute + time.Second)
		require.EqualValues(t, 4, v.seek("A", 9))
		v.stop()

		<-time.After(time.Hour)
		v = startSoleVoter(t, disk, true)
		<-time.After(4*time.Minute - time.Second)
		require.EqualValues(t, 4, v.seek("B", 9), "time without a leader does not count")
		<-time.After(2 * time.Second)
		require.EqualValues(t, 9, v.seek("C", 9))
		require.Empty(t, v.Settings())
		v.stop()
		require.EqualValues(t, 9, startSoleVoter(t, disk, true).seek("D", 9))
	})
}

func TestACommitThatTheGuardShortensIsNotAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewCrashableMem()
		v := startSoleVoter(t, startSoleVoter(t, disk, true).crashAfter(4, disk), true)
		v.send(10)
		commit := func(at message.QueueOffset) pulling.Committed {
			outcome, err := v.Commit(t.Context(), ServerCaller(), &pulling.CommitRequest{Group: []byte("A"), Topic: []byte("T"), Offset: at})
			require.NoError(t, err)
			return outcome
		}
		require.Equal(t, pulling.CommitLate, commit(5))
		require.EqualValues(t, 4, v.seek("A", 4))
		require.Equal(t, pulling.CommitPending, commit(5))
	})
}

func TestAConsumerThatPullsBeforeItsHeartbeatIsSentBackToWhatItHasConsumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewCrashableMem()
		v := startSoleVoter(t, startSoleVoter(t, disk, true).crashAfter(6, disk), true)
		v.send(10)
		res, _, err := v.Pull(t.Context(), ServerCaller(), &pulling.Request{
			Group: []byte("A"), Topic: []byte("T"), Offset: 9, Max: 1, Commit: 2, HasExpression: true, Expression: []byte("*"),
		})
		require.NoError(t, err)
		require.Equal(t, pulling.OffsetReset, res.Status)
		require.EqualValues(t, 2, res.Next)

		_, err = v.Commit(t.Context(), ServerCaller(), &pulling.CommitRequest{Group: []byte("B"), Topic: []byte("T"), Offset: 3})
		require.NoError(t, err)
		require.EqualValues(t, 3, v.seek("B", 9), "the pull carries no commit")
	})
}

func TestTheEndOfAQueueAtALossIsFoundInTheArchivesCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startSoleVoter(t, vfs.NewMem(), false)
		v.send(12)
		w, _ := v.store.Window("T", 0)
		index, err := v.store.RawEntries(w.Queue, 0, make([]queue.Entry, 12))
		require.NoError(t, err)
		require.NoError(t, v.store.Do(t.Context(), &entry.TrimQueues{Topic: "T", Items: []entry.QueueAt{{Offset: 9}}}))
		for first := 0; first < 9; first += 3 {
			name := strconv.Itoa(first)
			require.NoError(t, v.store.Do(t.Context(), &entry.PlanObject{Topic: "T", Name: name}))
			require.NoError(t, v.store.Do(t.Context(), &entry.AddObject{Series: v.store.Archive.Of("T").ID, Object: entry.Object{
				Name: name, First: index[first].Position, Last: index[first+2].Position, Ends: []entry.QueueAt{{Offset: index[first+3].Offset}},
			}}))
		}
		w, _ = v.store.Window("T", 0)
		require.EqualValues(t, 9, w.Logged())
		var ends []message.QueueOffset
		for _, e := range index {
			ends = append(ends, w.EndAt(e.Position))
		}
		require.Equal(t, []message.QueueOffset{0, 0, 0, 3, 3, 3, 6, 6, 6, 9, 10, 11}, ends)
	})
}

func TestAnUncleanStopOfASingleServerIsRecordedWhenItBecomesAReplica(t *testing.T) {
	for name, restartsAlone := range map[string]bool{"at the next start": false, "at a later start": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfs.NewCrashableMem()
				disk = startSoleVoter(t, disk, false).crashAfter(4, disk)
				if restartsAlone {
					v := startSoleVoter(t, disk, false)
					v.send(3)
					v.stop()
				}
				for _, group := range []string{"A", "B"} {
					v := startSoleVoter(t, disk, true)
					v.send(10)
					require.EqualValues(t, 4, v.seek(group, 9))
					v.stop()
				}
			})
		})
	}
}

func TestASingleServerThatStoppedInOrderBecomesAReplicaWithoutALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		startSoleVoter(t, disk, false).stop()
		v := startSoleVoter(t, disk, true)
		v.send(10)
		require.EqualValues(t, 9, v.seek("A", 9))
	})
}
