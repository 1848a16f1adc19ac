package raftlog

import "github.com/metaqio/metaq/message"

// A node without a network is elected by raft and then leads for as long as it runs: it is the majority, so an entry is committed when it is stored. Its
// proposals skip raft, which would take a fifth of the time of a single send to say the same. The log is what raft would have written.

func (n *Node) alone() bool { return n.opts.Send == nil }

// commitAlone stores and applies the proposals of a node that is alone. REQUIRES: mu held.
func (n *Node) commitAlone() error {
	if len(n.staged) == 0 {
		return nil
	}
	if err := n.withoutLock(n.flush); err != nil {
		return err
	}
	return n.commitStaged(len(n.staged))
}

// CommitUpTo is Pump for a node that is alone, and whose caller has synced the log up to a position. Later entries stay proposed.
func (n *Node) CommitUpTo(synced message.Position) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	count := 0
	for count < len(n.staged) && n.staged[count].end() <= synced {
		count++
	}
	return n.commitStaged(count)
}

// commitStaged applies the first count proposals. REQUIRES: mu held.
func (n *Node) commitStaged(count int) error {
	for _, d := range n.staged[:count] {
		n.st.add(d)
	}
	n.staged = append(n.staged[:0], n.staged[count:]...)
	for n.st.applied < n.st.last() {
		if err := n.commit(n.st.applied + 1); err != nil {
			return err
		}
	}
	return nil
}
