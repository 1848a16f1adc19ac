package raftlog

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestAnOldLeadersLateEntryDoesNoHarm(t *testing.T) {
	c := newTrio(t)
	c.write(c.nodes[0], 5, 10)
	late := c.mail
	c.run(40, c.nodes[1:])
	next := leader(c.nodes[1:])
	other := 4 - next.opts.ID // its place in nodes
	c.write(next, 1, 20)
	for _, m := range slices.Concat(c.mail[other], late[other]) {
		require.NoError(t, c.nodes[other].Step(m))
	}
	require.NoError(t, c.nodes[other].Pump())
	c.requireAgreement()
}

func TestAMessageWithABadFrameIsRefused(t *testing.T) {
	c := newTrio(t)
	c.write(c.nodes[0], 2, 10)
	m, next := c.mail[1][0], c.mail[1][1]
	m.Frames[0][60]++
	require.ErrorContains(t, c.nodes[1].Step(m), "CRC")
	m.Frames = next.Frames
	require.ErrorContains(t, c.nodes[1].Step(m), "says entry")
	c.requireAgreement()
}

func TestAFollowerSyncsOnceForWhatComesTogether(t *testing.T) {
	c := newTrio(t)
	last := c.write(c.nodes[0], 50, 2<<10) // more than its ring takes
	c.syncs.Store(0)
	c.run(1, c.nodes[:2])
	require.Equal(t, last, c.nodes[1].st.applied)
	require.EqualValues(t, 1, c.syncs.Load())
	c.requireAgreement()
	require.EqualValues(t, 2, c.syncs.Load(), "so does one that was away")
	require.Equal(t, c.nodes[0].opts.Log.Tail(), c.nodes[0].Promise())
	c.write(c.nodes[0], 150, 8<<10)
	require.Equal(t, message.Position(promiseStep), c.nodes[0].Promise())
}

func TestOldEntriesAreNotSoughtFromTheStartAgain(t *testing.T) {
	c := (&group{t: t, founders: []uint64{1}, async: true}).found()
	last := c.write(c.nodes[0], 12_000, 40) // into the next segment
	want := c.nodes[0].st.descs
	require.NoError(t, c.nodes[0].opts.Log.Sync())
	require.NoError(t, c.cutPower(0, func(o *Options) { o.Base = Base{want[last-1].end(), last, 1} }))
	st := c.nodes[0].st
	_, err := st.lookup(10_000)
	require.Error(t, err, "one look-up reads only so much")
	c.reads.Store(0)
	for _, from := range []uint64{10_000, last} { // backwards, as raft looks for a common entry
		for i := from; i > 0; i-- {
			d, err := st.lookup(i)
			require.NoError(t, err)
			require.Equal(t, want[i-1], d)
		}
	}
	require.Less(t, c.reads.Load(), int64(6*last/runEntries))

	c.add()
	c.run(25, c.nodes)
	require.NoError(t, c.nodes[0].ChangeMembers([]uint64{1}, []uint64{2}))
	c.run(10, c.nodes)
	require.Equal(t, want, c.nodes[1].st.descs[:last])
}

func TestEntriesThatAreNotAppliedStayInMemory(t *testing.T) {
	s := &storage{first: 1}
	for range 3 * cachedDescriptors {
		s.add(desc{})
	}
	require.EqualValues(t, 1, s.first)
	s.applied = s.last()
	s.add(desc{})
	require.Len(t, s.descs, cachedDescriptors+1)
}

func TestAFollowerCatchesUpInBoundedSteps(t *testing.T) {
	c := newTrio(t)
	for range 1000 {
		c.write(c.nodes[0], 1, 15_000)
		c.run(1, c.nodes[:2])
	}
	burst, most := 0, 0
	c.drops = func(m Message) bool {
		if m.From() == 3 {
			burst = 0
		}
		for _, f := range m.Frames {
			burst += len(f)
		}
		most = max(most, burst)
		return false
	}
	c.requireAgreement()
	require.InDelta(t, maxInflightBytes, most, 2*maxEntriesBytes)
}

func TestEntriesMayWaitOnlyForAFollowerThatIsNotNeeded(t *testing.T) {
	for _, async := range []bool{true, false} {
		c := (&group{t: t, founders: []uint64{1, 2, 3}, async: async}).found()
		mayWait := func() (followers []int) {
			c.write(c.nodes[0], 1, 10)
			for i := 1; i < 3; i++ {
				if m := c.mail[i][len(c.mail[i])-1]; m.CanWait() {
					require.Len(t, m.Frames, 1)
					followers = append(followers, i)
				}
			}
			return followers
		}
		require.Empty(t, mayWait(), "either may be the faster one")
		c.run(1, c.nodes[:2])
		if !async {
			require.Empty(t, mayWait())
			continue
		}
		require.Equal(t, []int{2}, mayWait())
		c.run(5, []*Node{c.nodes[0], c.nodes[2]})
		require.Equal(t, []int{1}, mayWait(), "it has faltered")
		c.requireAgreement()
	}
}

func TestWhatComesTogetherIsConfirmedOnce(t *testing.T) {
	c := newTrio(t)
	last := c.write(c.nodes[0], 5, 10)
	for _, m := range c.mail[1] {
		require.NoError(t, c.nodes[1].Step(m))
	}
	c.mail[0] = nil
	require.NoError(t, c.nodes[1].Pump())
	require.Len(t, c.mail[0], 1)
	require.Equal(t, last, c.mail[0][0].raft.GetIndex())
}

// Heartbeats have a connection of their own, so they are answered while entries wait on a slow link.
func TestHeartbeatsDoNotMultiplyEntriesOnASlowLink(t *testing.T) {
	const entries, size = 40, 15_000
	causes := map[string]func(*group){
		"a new leader probes the follower": func(c *group) {
			for range entries {
				c.write(c.nodes[0], 1, size)
				c.run(1, c.nodes[:2])
			}
			require.NoError(c.t, c.nodes[0].MoveLead(2))
			c.run(3, c.nodes[:2])
			require.True(c.t, c.nodes[1].Leading())
		},
		"the follower has lost confirmed entries": func(c *group) {
			c.write(c.nodes[0], entries, size)
			c.run(3, c.nodes)
			require.NoError(c.t, c.cutPower(2, nil))
		},
	}
	for name, fallBehind := range causes {
		for _, outcome := range []string{"delayed", "lost"} {
			t.Run(name+"/"+outcome, func(t *testing.T) {
				c := (&group{t: t, founders: []uint64{1, 2, 3}, async: true}).found()
				fallBehind(c)
				var queued []Message
				frames := 0
				c.drops = func(m Message) bool {
					waits := m.To() == 3 && m.IsAppend() && (len(m.Frames) > 1 || len(queued) > 0)
					if waits {
						queued, frames = append(queued, m), frames+len(m.Frames)
					}
					return waits
				}
				c.run(2, c.nodes)
				atFirst := frames
				require.Positive(t, atFirst)
				require.LessOrEqual(t, atFirst, entries+1+maxEntriesBytes/size+1, "each entry, the first of the new term, and one probe")
				c.run(100, c.nodes)
				require.Equal(t, atFirst, frames)
				c.drops = nil
				if outcome == "delayed" {
					c.mail[2] = queued
				}
				c.run(10, c.nodes)
				require.Equal(t, c.nodes[0].st.last(), c.nodes[2].st.applied)
				c.requireAgreement()
			})
		}
	}
}

// A follower with a full disk drops the messages that have entries, and answers the others.
func TestAFollowerThatRefusesEntriesGetsOneMessageOfThemPerTickAtMost(t *testing.T) {
	c, refused := newTrio(t), 0
	c.drops = func(m Message) bool {
		refuses := m.To() == 3 && len(m.Frames) > 0
		if refuses {
			refused++
		}
		return refuses
	}
	c.write(c.nodes[0], 100, 15_000)
	c.run(5, c.nodes)
	refused = 0
	c.run(20, c.nodes)
	require.LessOrEqual(t, refused, 20)
	c.drops = nil
	c.requireAgreement()
}
