package raftlog

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// group is nodes that one goroutine drives. nodes[i] has the id i+1, and the first leads at the start.
type group struct {
	t        *testing.T
	founders []uint64
	async    bool
	nodes    []*Node
	disks    [5]*vfs.MemFS
	mail     [5][]Message
	inSync   func() // what happens during the next sync
	syncing  *Node  // whose sync that is: it hears heartbeats
	drops    func(Message) bool
	said     strings.Builder

	full         [5]atomic.Pointer[errorfs.OpKind] // what a disk has no room for
	syncs, reads atomic.Int64                      // of all logs
}

func newTrio(t *testing.T) *group { return (&group{t: t, founders: []uint64{1, 2, 3}}).found() }

func (c *group) found() *group {
	for range c.founders {
		c.add()
	}
	require.NoError(c.t, c.nodes[0].Campaign())
	c.run(3, c.nodes)
	require.True(c.t, c.nodes[0].Leading())
	return c
}

// add starts a node on an empty disk.
func (c *group) add() {
	c.disks[len(c.nodes)] = vfs.NewCrashableMem()
	c.nodes = append(c.nodes, nil)
	require.NoError(c.t, c.open(len(c.nodes)-1, nil))
}

func (c *group) open(i int, change func(*Options)) error {
	fs := errorfs.Wrap(c.disks[i], errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full := c.full[i].Load(); full != nil && op.Kind == *full {
			return syscall.ENOSPC
		}
		switch op.Kind {
		case errorfs.OpFileSyncData:
			c.syncs.Add(1)
		case errorfs.OpFileReadAt:
			c.reads.Add(1)
		}
		return nil
	}))
	log, err := commitlog.Open(commitlog.Options{FS: fs, Dir: "log", SegmentBytes: 1 << 20, RingBytes: 64 << 10})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { log.Close() })
	o := Options{
		ID: uint64(i + 1), Voters: c.founders, Log: log, FS: fs, StatePath: "raft", Now: func() int64 { return 1 }, Apply: func(Entry) error { return nil },
		Logger: slog.New(slog.NewTextHandler(&c.said, nil)), Send: func(m Message) { c.mail[m.To()-1] = append(c.mail[m.To()-1], m) },
	}
	if !c.async {
		o.Sync = func() error {
			if f := c.inSync; f != nil {
				c.inSync, c.syncing = nil, c.nodes[i]
				f()
				c.syncing = nil
			}
			return log.Sync()
		}
	}
	if change != nil {
		change(&o)
	}
	n, _, err := Open(o)
	if err == nil {
		c.nodes[i], c.mail[i] = n, nil
	}
	return err
}

// cutPower starts a node again with what it had synced.
func (c *group) cutPower(i int, change func(*Options)) error {
	c.disks[i] = c.disks[i].CrashClone(vfs.CrashCloneCfg{})
	return c.open(i, change)
}

// run has all clocks tick, and some nodes talk to each other. The rest is cut off.
func (c *group) run(ticks int, talking []*Node) {
	reached := map[uint64]bool{}
	for _, n := range talking {
		reached[n.opts.ID] = true
	}
	for range ticks {
		for _, n := range c.nodes {
			if !n.TickQuiescent(1) {
				n.Tick()
			}
		}
		for range 4 {
			for i, n := range c.nodes {
				mail := c.mail[i]
				c.mail[i] = nil
				for _, m := range mail {
					switch {
					case !reached[m.From()] || !reached[m.To()] || c.drops != nil && c.drops(m) || n.Hear(m):
					case n == c.syncing:
						c.mail[i] = append(c.mail[i], m)
					default:
						n.Step(m)
					}
				}
				if n != c.syncing {
					require.NoError(c.t, n.Pump())
				}
			}
		}
	}
}

// propose gives a leader an entry with so many bytes.
func (c *group) propose(n *Node, size int) {
	promise := n.Promise()
	buf, pos, err := n.opts.Log.Reserve(size)
	require.NoError(c.t, err)
	h := commitlog.Header{Kind: commitlog.KindMessages, Term: n.Term(), Index: n.NextIndex(), Group: uint32(pos - promise)}
	if c.async {
		h.Flags = commitlog.FlagAsync
	}
	n.opts.Log.Seal(buf, h)
	require.NoError(c.t, n.Propose(pos, len(buf)))
}

// write has a leader write entries, each with its own sync, and returns the index of the last.
func (c *group) write(n *Node, entries, size int) uint64 {
	for range entries {
		c.propose(n, size)
		require.NoError(c.t, n.Pump())
	}
	return n.st.last()
}

// leader is the first of some nodes that leads, or nil.
func leader(nodes []*Node) *Node {
	for _, n := range nodes {
		if n.Leading() {
			return n
		}
	}
	return nil
}

func (c *group) requireAgreement() {
	c.t.Helper()
	c.run(500, c.nodes)
	require.NotNil(c.t, leader(c.nodes))
	for _, n := range c.nodes {
		require.Equal(c.t, c.nodes[0].st.descs, n.st.descs)
		require.Equal(c.t, n.st.last(), n.st.applied)
		require.False(c.t, n.Status().InDoubt)
	}
}
