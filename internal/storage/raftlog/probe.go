package raftlog

import (
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A probe is a message with entries for a follower whose position raft does not know. raft repeats the probe after each answered heartbeat.
// Heartbeats have their own connection, so copies of a large probe would fill a slow link. REQUIRES: mu held, for all of this file.

// maxRepeatedBytes is the size of the frames up to which a probe is repeated whole, which saves a round trip after a loss.
const maxRepeatedBytes = 16 << 10

// probe describes the large probe that is in flight to a follower. The zero value means none.
type probe struct {
	previous uint64 // the index before the first entry
	last     entryID
}

func (n *Node) isLargeProbe(m *raftpb.Message) (probing bool) {
	size := 0
	for _, e := range m.GetEntries() {
		d, _ := n.st.lookup(e.GetIndex()) // send handles the error
		size += int(d.size)
	}
	if size > maxRepeatedBytes {
		n.eachFollower(func(id uint64, p tracker.Progress) {
			probing = probing || id == m.GetTo() && p.State == tracker.StateProbe
		})
	}
	return probing
}

// omitEntriesInFlight turns the repetition of a probe into an empty message that follows the probe's last entry.
// The follower confirms that message if the entries have arrived, and rejects it otherwise.
func (n *Node) omitEntriesInFlight(m *raftpb.Message) {
	switch f := n.followers[m.GetTo()]; {
	case f == nil || f.term != m.GetTerm(): // no heartbeat has been answered yet
	case f.probe != probe{} && f.probe.previous == m.GetIndex():
		m.Index, m.LogTerm, m.Entries = new(f.probe.last.index), new(f.probe.last.term), nil
	default:
		last := m.Entries[len(m.Entries)-1]
		f.probe = probe{m.GetIndex(), entryID{last.GetTerm(), last.GetIndex()}}
	}
}

// detectLostProbe lets the next probe carry entries again if the answer shows that the last probe was lost, unless the follower first needs
// a refill.
func (n *Node) detectLostProbe(f *follower, answer Message) {
	m := answer.raft
	if m.GetReject() && m.GetIndex() == f.probe.last.index && (answer.doubt == 0 || m.GetRejectHint() >= n.match(m.GetFrom())) {
		f.probe = probe{}
	}
}
