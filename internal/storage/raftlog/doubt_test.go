package raftlog

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// confirmedByTwo is a trio with durability async whose third node lacks committed entries, up to an index.
func confirmedByTwo(t *testing.T) (*group, uint64) {
	c := (&group{t: t, founders: []uint64{1, 2, 3}, async: true}).found()
	last := c.write(c.nodes[0], 200, 10)
	c.run(3, c.nodes[:2])
	require.Equal(t, last, c.nodes[0].st.applied)
	return c, last
}

func TestAReplicaThatLostAConfirmedTailDoesNotVote(t *testing.T) {
	c, last := confirmedByTwo(t)
	require.NoError(t, c.cutPower(1, nil))
	require.NoError(t, c.nodes[1].Close(), "a stop in order does not end it")
	require.NoError(t, c.cutPower(1, nil))
	require.Less(t, c.nodes[1].st.last(), last)
	c.run(200, c.nodes[1:])
	require.Nil(t, leader(c.nodes))
	c.requireAgreement()
	require.Greater(t, c.nodes[1].st.last(), last)
	require.NotContains(t, c.said.String(), "is missing")
}

func TestALeaderSendsAgainWhatAFollowerHasLost(t *testing.T) {
	c, last := confirmedByTwo(t)
	require.NoError(t, c.cutPower(1, nil))
	c.write(c.nodes[0], 1, 10)
	c.run(5, c.nodes[:2])
	require.Equal(t, last+1, c.nodes[1].st.applied)
	require.EqualValues(t, 1, c.nodes[1].Term(), "without an election")
	c.run(50, c.nodes[1:])
	require.True(t, c.nodes[1].Leading(), "it votes again")
}

func TestADoubtEndsOnlyWithEverythingThatWasConfirmed(t *testing.T) {
	c, last := confirmedByTwo(t)
	var earlier []Message
	c.drops = func(m Message) bool {
		if m.To() == 2 {
			earlier = append(earlier, m)
		}
		return false
	}
	require.NoError(t, c.cutPower(1, nil))
	c.run(5, c.nodes[:2])
	c.drops = nil
	c.write(c.nodes[0], 200, 10)
	c.run(3, c.nodes[:2])

	require.NoError(t, c.cutPower(1, nil))
	c.mail[1] = earlier // they ended the first doubt
	c.drops = func(m Message) bool { return len(m.Frames) > 0 && m.raft.GetIndex() > last }
	c.run(5, c.nodes[:2])
	require.Greater(t, c.nodes[1].st.applied, last)
	require.True(t, c.nodes[1].Status().InDoubt)
	c.drops = nil
	c.requireAgreement()
}

func TestAllVotersTogetherChooseTheMostCompleteLog(t *testing.T) {
	c, last := confirmedByTwo(t)
	require.NoError(t, c.nodes[1].opts.Log.Sync())
	c.write(c.nodes[0], 5, 10)
	c.run(3, c.nodes)
	for i := range c.nodes {
		require.NoError(t, c.cutPower(i, nil))
	}
	c.run(100, c.nodes[:2])
	require.Nil(t, leader(c.nodes))
	c.requireAgreement()
	require.True(t, c.nodes[1].Leading())
	require.Equal(t, last+1, c.nodes[0].st.last())
	require.Contains(t, c.said.String(), `is missing" last_entry=201`)
	kept, _ := c.nodes[1].st.find(last)
	require.Equal(t, Loss{Elected: 1, Entry: last, End: kept.end(), near: kept.pos, term: c.nodes[1].Term()}, c.nodes[1].Status().Loss)
	for _, n := range c.nodes {
		require.Equal(t, []message.Position{kept.end()}, c.recordedLosses(n))
	}
}

func TestALossIsKnownAfterItsWinnerHasFailed(t *testing.T) {
	c, _ := confirmedByTwo(t)
	require.NoError(t, c.nodes[0].opts.Log.Sync())
	var now int64
	for i := range c.nodes {
		require.NoError(t, c.cutPower(i, func(o *Options) { o.Now = func() int64 { now++; return now } }))
	}
	c.requireAgreement()
	loss := c.nodes[0].Status().Loss
	require.NotZero(t, loss)
	c.write(c.nodes[0], 5, 10)
	c.run(3, c.nodes)

	require.NoError(t, c.cutPower(0, nil))
	c.run(100, c.nodes[1:])
	require.NotNil(t, leader(c.nodes[1:]))
	for _, n := range c.nodes[1:] {
		require.Equal(t, loss, n.Status().Loss)
	}
}

// recordedLosses lists the positions that the commands in a node's log record as lost.
func (c *group) recordedLosses(n *Node) (positions []message.Position) {
	var end message.Position
	require.NoError(c.t, n.opts.Log.Iterate(0, func(f commitlog.Frame) error {
		if bytes.Equal(f.Payload, entry.Append(nil, entry.PutLoss(end, entry.LossMinutes))) {
			positions = append(positions, end)
		}
		end = f.Position + message.Position(f.Size)
		return nil
	}))
	return positions
}

func TestElectionsWithoutALossRecordNone(t *testing.T) {
	c := &group{t: t, founders: []uint64{1, 2, 3}, async: true}
	for i := range c.founders {
		c.add()
		require.NoError(t, c.cutPower(i, nil)) // before the first election
	}
	require.NoError(t, c.nodes[0].Campaign())
	c.requireAgreement()
	require.NoError(t, c.cutPower(0, nil))
	c.requireAgreement()
	require.Greater(t, c.nodes[0].Term(), uint64(1))
	require.Empty(t, c.recordedLosses(c.nodes[0]))
	c.write(leader(c.nodes), 5, 10)
	c.requireAgreement()
	for _, n := range c.nodes {
		require.Zero(t, n.Status().Loss)
	}
}

func TestASoleVoterRecordsItsPowerCut(t *testing.T) {
	c := (&group{t: t, founders: []uint64{1}, async: true}).found()
	require.NoError(t, c.nodes[0].opts.Log.Sync())
	end := c.nodes[0].opts.Log.Tail()
	c.write(c.nodes[0], 5, 10)
	require.Empty(t, c.recordedLosses(c.nodes[0]))
	require.NoError(t, c.cutPower(0, nil))
	c.run(50, c.nodes)
	require.Equal(t, []message.Position{end}, c.recordedLosses(c.nodes[0]))
}

func TestARecoveredReplicaRecordsOneLoss(t *testing.T) {
	c := newTrio(t)
	end := c.nodes[0].opts.Log.Tail()
	require.NoError(t, Secede(c.disks[0], "raft", 1))
	for range 2 { // the first start ends before the election
		require.NoError(t, c.cutPower(0, nil))
	}
	c.run(50, c.nodes[:1])
	require.NoError(t, c.cutPower(0, nil))
	c.run(50, c.nodes[:1])
	require.True(t, c.nodes[0].Leading())
	require.Equal(t, []message.Position{end}, c.recordedLosses(c.nodes[0]))
}

func TestALossTellsTheTimeOfAnEntryBeforeTheCheckpoint(t *testing.T) {
	c := (&group{t: t, founders: []uint64{1, 2, 3}, async: true}).found()
	require.Zero(t, c.nodes[0].Status().Loss, "a new cluster has lost nothing")
	for i, n := range c.nodes {
		require.NoError(t, n.opts.Log.Sync())
		base := Base{Position: n.opts.Log.Tail(), Index: n.st.last(), Term: n.Term()}
		require.NoError(t, c.cutPower(i, func(o *Options) { o.Base, o.Now = base, func() int64 { return 2 } }))
	}
	c.run(100, c.nodes)
	loss := leader(c.nodes).Status().Loss
	require.EqualValues(t, 2, loss.Elected)
	require.EqualValues(t, 1, loss.Written(leader(c.nodes).opts.Log))
}

func TestAReplicaThatKeptEverythingIsNotInDoubt(t *testing.T) {
	c, _ := confirmedByTwo(t)
	require.NoError(t, c.nodes[1].opts.Log.Sync())
	require.NoError(t, c.nodes[1].Close())
	for _, c := range []*group{c, newTrio(t)} {
		require.NoError(t, c.cutPower(1, nil))
		require.False(t, c.nodes[1].Status().InDoubt)
	}
}

func TestAReplicaThatIsPutBackFromACopyNoticesIt(t *testing.T) {
	c := newTrio(t)
	old := c.disks[1].CrashClone(vfs.CrashCloneCfg{})
	c.write(c.nodes[0], 5, 10)
	c.run(3, c.nodes)
	c.disks[1] = old
	require.NoError(t, c.open(1, nil))
	c.requireAgreement()
	require.Contains(t, c.said.String(), "shorter than what it has confirmed")
}

func TestDamageThatNoPromiseCoversLeavesAReplicaInDoubt(t *testing.T) {
	c := newTrio(t)
	at := c.nodes[0].opts.Log.Tail()
	c.write(c.nodes[0], 5, 10)
	c.run(3, c.nodes[:2])
	c.overwrite(1, c.nodes[1].opts.Log.Segments()[0].Path, int64(at), []byte("damage"))
	require.NoError(t, c.cutPower(1, nil))
	require.True(t, c.nodes[1].Status().InDoubt)
	c.requireAgreement()
}

func (c *group) overwrite(i int, path string, at int64, b []byte) {
	f, err := c.disks[i].OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	require.NoError(c.t, err)
	_, err = f.WriteAt(b, at)
	require.NoError(c.t, err)
	require.NoError(c.t, f.Sync())
	require.NoError(c.t, f.Close())
}

func TestAKilledProcessIsNoPowerCut(t *testing.T) {
	c, last := confirmedByTwo(t)
	kill := func(boot string) (inDoubt bool) {
		c.disks[1] = c.disks[1].CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
		require.NoError(t, c.open(1, func(o *Options) { o.Boot = boot }))
		return c.nodes[1].Status().InDoubt
	}
	require.True(t, kill("first"))
	require.True(t, kill("first"), "it has not caught up")
	c.run(5, c.nodes[:2])
	require.False(t, kill("first"))
	c.run(100, c.nodes[1:])
	require.True(t, c.nodes[1].Leading())
	require.Greater(t, c.nodes[2].st.applied, last)
	require.True(t, kill("second"))
	require.True(t, kill("first"))
}
