package cluster

import (
	"encoding/binary"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

func TestAReplicaThatWaitsForRoomCanBeClosed(t *testing.T) {
	for _, control := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var full atomic.Bool
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if full.Load() && op.Kind == errorfs.OpFileWriteAt {
					return syscall.ENOSPC
				}
				return nil
			}))
			sh, _, err := shard.Open(shard.Options{
				FS: fs, Dir: "shard", ID: 2, Voters: []uint64{1, 2, 3}, Send: func(raftlog.Message) {}, Queues: queue.New(1 << 20), SegmentBytes: 1 << 20, RingBytes: 1 << 20,
			})
			require.NoError(t, err)
			defer sh.Close()
			quiet := slog.New(slog.DiscardHandler)
			n := New(Options{Record: noderecord.Record{Self: noderecord.Member{ID: 2}}, Log: quiet, Throttled: quiet})
			r, closeIt := n.control, func() { n.Close() }
			if !control {
				r = n.NewReplica("b")
				closeIt = r.Close
			}
			r.Attach(sh)
			synctest.Wait()

			header, err := new(raftlog.Message).AppendHeader(nil)
			require.NoError(t, err)
			newTerm := append(header, "\x08\x03\x10\x02\x18\x01\x20\x05"...) // which has to be stored
			ours, theirs := net.Pipe()
			n.handlers[r.purpose(purposeRaft)](1, ours)
			full.Store(true)
			_, err = theirs.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(newTerm))), newTerm...))
			require.NoError(t, err)
			synctest.Wait()
			require.True(t, sh.Full())

			defer time.AfterFunc(time.Minute, func() { full.Store(false) }).Stop()
			closeIt()
			require.True(t, full.Load(), "the stop has waited for room")
		})
	}
}

func TestAnOrderlyStopIsNoFailureOfTheShard(t *testing.T) {
	a, _, _ := three(t)
	require.NoError(t, a.Close())
	require.NoError(t, a.control.shard.Load().Failure(), "the next start would take it for a crash")
}

func TestAStoppedReplicaDoesNotCountWhileItIsStillAttached(t *testing.T) {
	a, _, _ := three(t)
	ownRow := func() health.NodeStatus {
		own := a.state()
		nodes := a.statusOf(own, map[uint64]surveyResult{own.Self.ID: {state: *own}}).Nodes
		return nodes[slices.IndexFunc(nodes, func(n health.NodeStatus) bool { return n.ID == own.Self.ID })]
	}
	require.True(t, ownRow().Up)
	require.NoError(t, a.control.shard.Load().Close())
	require.False(t, ownRow().Up)
	require.Contains(t, ownRow().Problem, shard.ErrStopped.Error())
}
