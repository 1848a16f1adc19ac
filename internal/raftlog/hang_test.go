package raftlog

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/commitlog"
)

// trio is three nodes that one goroutine drives; the first leads.
type trio struct {
	t      *testing.T
	nodes  []*Node
	mail   [3][]Message
	inSync func() // what happens during the next sync
}

func newTrio(t *testing.T) *trio {
	c := &trio{t: t}
	for id := range uint64(3) {
		fs := vfs.NewMem()
		log, err := commitlog.Open(commitlog.Options{FS: fs, Dir: "log", SegmentBytes: 1 << 20, RingBytes: 1 << 20})
		require.NoError(t, err)
		t.Cleanup(func() { log.Close() })
		n, _, err := Open(Options{
			ID: id + 1, Voters: []uint64{1, 2, 3}, Log: log, FS: fs, StatePath: "raft", Now: func() int64 { return 1 }, Apply: func(Entry) error { return nil },
			Logger: slog.New(slog.DiscardHandler), Send: func(m Message) { c.mail[m.To()-1] = append(c.mail[m.To()-1], m) },
			Sync: func() error {
				if f := c.inSync; f != nil {
					c.inSync = nil
					f()
				}
				return log.Sync()
			},
		})
		require.NoError(t, err)
		c.nodes = append(c.nodes, n)
	}
	require.NoError(t, c.nodes[0].Campaign())
	c.run(3, c.nodes)
	require.True(t, c.nodes[0].Leading())
	return c
}

// run has all clocks tick, and some nodes talk.
func (c *trio) run(ticks int, talking []*Node) {
	for range ticks {
		for _, n := range c.nodes {
			n.Tick()
		}
		for range 4 {
			for _, n := range talking {
				require.NoError(c.t, n.Pump())
				for _, m := range c.mail[n.opts.ID-1] {
					require.NoError(c.t, n.Step(m))
					require.NoError(c.t, n.Pump())
				}
				c.mail[n.opts.ID-1] = nil
			}
		}
	}
}

func (c *trio) propose() {
	n := c.nodes[0]
	buf, pos, err := n.opts.Log.Reserve(0)
	require.NoError(c.t, err)
	n.opts.Log.Seal(buf, commitlog.Header{Kind: commitlog.KindMessages, Term: n.Term(), Index: n.NextIndex()})
	require.NoError(c.t, n.Propose(pos, len(buf)))
}

func (c *trio) requireAgreement() {
	c.run(500, c.nodes)
	for _, n := range c.nodes {
		require.Equal(c.t, c.nodes[0].st.descs, n.st.descs)
		require.Equal(c.t, n.st.last(), n.applied)
	}
}

func TestALeaderOutlastsASlowSync(t *testing.T) {
	c := newTrio(t)
	c.propose()
	c.inSync = func() { c.run(8, c.nodes[1:]) }
	c.requireAgreement()
	require.True(t, c.nodes[0].Leading())
	require.EqualValues(t, 1, c.nodes[0].Term())
}

func TestALeaderWhoseSyncHangsIsReplaced(t *testing.T) {
	c := newTrio(t)
	c.propose()
	c.inSync = func() { c.run(500, c.nodes[1:]) }
	require.NoError(t, c.nodes[0].Pump())
	require.False(t, c.nodes[0].Leading(), "its own clock has told it")
	require.True(t, c.nodes[1].Leading() || c.nodes[2].Leading())
	c.requireAgreement()
}

func TestATickMayEndALeadershipRightAfterAProposal(t *testing.T) {
	c := newTrio(t)
	c.propose()
	c.run(20, nil)
	require.NoError(t, c.nodes[0].Pump())
	require.False(t, c.nodes[0].Leading())
	c.requireAgreement()
}
