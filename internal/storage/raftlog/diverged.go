package raftlog

import "go.etcd.io/raft/v3/raftpb"

// Raft assumes that a leader has all committed entries. After a [Loss] it may lack some that a learner has applied, because learners have no part in
// the election. Such a replica has diverged: its views cannot go back, so it confirms nothing more and has to be replaced by a snapshot.

// conflictsWithApplied reports whether a leader's message names another term for an applied entry. If the last of those agrees, all earlier
// ones do.
func (n *Node) conflictsWithApplied(m *raftpb.Message) bool {
	if m.GetIndex() > n.st.applied {
		return false
	}
	last := entryID{m.GetLogTerm(), m.GetIndex()}
	if count := min(n.st.applied-last.index, uint64(len(m.GetEntries()))); count > 0 {
		e := m.GetEntries()[count-1]
		last = entryID{e.GetTerm(), e.GetIndex()}
	}
	return n.hasOtherTerm(last)
}

// confirmsUnknownEntry reports whether a follower confirms an entry that this log lacks. Only a confirmation that answers a heartbeat has a
// term.
func (n *Node) confirmsUnknownEntry(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp && !m.GetReject() && (m.GetIndex() > n.st.last() || n.hasOtherTerm(entryID{m.GetLogTerm(), m.GetIndex()}))
}

// hasOtherTerm is false if either term is not known.
func (n *Node) hasOtherTerm(e entryID) bool {
	if e.term == 0 {
		return false
	}
	own, err := n.st.Term(e.index)
	return err == nil && own != 0 && own != e.term
}
