package shard_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// trio is three replicas that fetch damaged bytes from each other. The first one leads, and has a message that has left the rings.
type trio struct {
	t        *testing.T
	all      [3]*replica
	disks    [3]vfs.FS
	flying   []raftlog.Message
	cutOff   uint64 // gets no entries
	precious entry.Location
}

func newTrio(t *testing.T, cutOff uint64) *trio {
	c := &trio{t: t}
	for i := range c.all {
		c.disks[i] = vfs.NewMem()
		c.all[i] = mustOpen(t, setup{
			fs: c.disks[i], id: uint64(i + 1), voters: []uint64{1, 2, 3}, segment: 64 << 10, ring: 64 << 10,
			send: func(m raftlog.Message) { c.flying = append(c.flying, m) },
		})
		t.Cleanup(func() { require.NoError(t, c.all[i].Close()) })
	}
	for i, r := range c.all {
		r.SetPeers(func() []shard.Peer { return []shard.Peer{peerOf(c.all[(i+1)%3]), peerOf(c.all[(i+2)%3])} })
	}
	c.all[0].Campaign()
	c.deliver()
	c.commit(one(putTopic("T", 1)))
	c.cutOff = cutOff
	for i := range 200 {
		b, body := &shard.Batch{}, strings.Repeat("x", 1000)
		if i == 0 {
			body = "precious"
		}
		require.True(t, c.all[0].add(b, "T", 0, body))
		c.commit(b)
		if i == 0 {
			c.precious = entry.Location{Position: b.Position(0), Size: b.Msgs[0].Size}
		}
	}
	return c
}

func peerOf(r *replica) shard.Peer {
	return shard.Peer{
		Peer:   commitlog.Peer{Name: "peer", Read: r.ReadForPeer},
		Record: func(_ context.Context, at entry.Location) ([]byte, error) { return r.RecordForPeer(at) },
	}
}

func (c *trio) deliver() {
	for ; len(c.flying) > 0; c.flying = c.flying[1:] {
		if m := c.flying[0]; m.To() != c.cutOff {
			c.all[m.To()-1].Receive(m)
		}
	}
}

func (c *trio) commit(b *shard.Batch) {
	c.all[0].submit(b)
	c.deliver()
	require.NoError(c.t, b.Err)
}

func (c *trio) damage(replicas ...int) {
	for _, i := range replicas {
		change(c.t, c.disks[i], int64(c.precious.Position+90), []byte("damage"))
	}
}

func TestALeaderRepairsAnEntryBeforeItSendsItToAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, 3)
		c.damage(0)
		c.cutOff = 0
		for range 100 {
			c.all[0].Tick()
			c.deliver()
			synctest.Wait()
		}
		require.Equal(t, c.all[0].Applied(), c.all[2].Applied())
		require.NoError(t, errors.Join(still(c.all[0], c.precious), still(c.all[2], c.precious)))
		require.EqualValues(t, 1, c.all[0].Log().Health().Repairs)
	})
}

func TestAReplicaThatHasNeverGotAnEntryDelaysItsLossOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, 3)
		c.damage(0, 1)
		read := func() error {
			_, err := c.all[0].Log().ReadRecord(nil, c.precious.Position, int(c.precious.Size))
			return err
		}
		require.ErrorIs(t, commitlog.AwaitRepairs(read), commitlog.ErrRepairing)
		<-time.After(2 * time.Minute)
		require.ErrorIs(t, read(), commitlog.ErrDamaged)
	})
}

func TestABackupGetsRepairedFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, 0)
		c.damage(0)
		frames, err := c.all[0].ReadFrames(0, c.all[0].Applied(), 1<<20)
		require.NoError(t, err)
		require.Contains(t, string(frames), "precious")
	})
}

func TestADamagedRecordIsKeptFromTheCopyOfAReplicaThatHasDeletedItsSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, 0)
		c.commit(one(popOf(c.precious)))
		c.damage(2)
		c.commit(one(&entry.DropLog{Before: c.all[0].Log().Segments()[2].Start, Reason: "test"}))
		for _, r := range c.all {
			r.CheckpointNow()
			require.Positive(t, r.Log().Start())
			require.NoError(t, still(r, c.precious))
		}
		<-time.After(time.Minute)
		require.Equal(t, commitlog.Health{}, c.all[2].Log().Health(), "nothing is lost")
	})
}
