package raftlog

// A node without a network is elected by raft and then leads for as long as it runs: it is the majority, so an entry is committed when it is stored. Its
// proposals skip raft, which would take a fifth of the time of a single send to say the same. The log is what raft would have written.

func (n *Node) alone() bool { return n.opts.Send == nil }

// commitAlone stores and applies the proposals of a node that is alone. REQUIRES: mu held.
func (n *Node) commitAlone() error {
	if len(n.staged) == 0 {
		return nil
	}
	for _, d := range n.staged {
		n.st.add(d)
	}
	n.staged = n.staged[:0]
	if err := n.withoutLock(n.flush); err != nil {
		return err
	}
	for n.st.applied < n.st.last() {
		if err := n.commit(n.st.applied + 1); err != nil {
			return err
		}
	}
	return nil
}
