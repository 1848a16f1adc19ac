package raftlog

import "go.etcd.io/raft/v3"

// An idle shard is quiescent: its leader sends no heartbeats of its own. Instead, each pair of nodes exchanges one heartbeat, with a [Beat] for each shard.
// A beat changes nothing in raft; it only keeps the election timer and the quorum check from expiring. When a follower's beats stop, or are about another
// entry, the leader returns to raft's heartbeats. It never leaves them for a follower whose release sends no beats.

// beatTicks is for how long a beat is valid: two of them may be late.
const beatTicks = 5

// Beat says that a replica leads or follows in a term, and has applied its whole log.
type Beat struct {
	Term, Index uint64
	Leads       bool
}

// idle says that all entries are applied, and that nothing else waits for Pump.
func (n *Node) idle() bool {
	return !n.clock.pumping && n.clock.stalled == 0 && n.doubt.id == 0 && n.st.applied == n.st.last() && len(n.replica.members.Outgoing) == 0 &&
		n.wanted == nil && n.changing == nil && n.successor == 0 && !n.moving && !n.refills && !n.rn.HasReady()
}

// beatLately says that a valid beat about the last entry has arrived.
func (n *Node) beatLately(b heardBeat) bool {
	return b.term != 0 && b.term == n.term && b.index == n.st.last() && n.clock.now-b.at <= beatTicks
}

// heardBeat is the last beat of another replica that agreed with this one.
type heardBeat struct {
	term, index uint64
	leads       bool
	at          int // clock.now
}

// quiescent says that a leader need not send heartbeats.
func (n *Node) quiescent() bool {
	for _, ids := range [][]uint64{n.replica.members.Voters, n.replica.members.Learners} {
		for _, id := range ids {
			if id != n.opts.ID && !n.beatLately(n.beats[id]) {
				return false
			}
		}
	}
	return n.Leading() && n.idle()
}

// TickQuiescent advances the clock of an idle replica for which beats have replaced heartbeats, so that no timer is about to expire. For
// any other replica it returns false, and the caller must call Tick. Tick is also required while the log writer is active, because only
// Tick notices a hanging disk. Any goroutine may call it.
func (n *Node) TickQuiescent(ticks int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.leader && n.quiescent():
	case !n.leader && n.followsByBeats() && n.idle():
		n.clock.silent += ticks
	default:
		return false
	}
	n.clock.now += ticks
	return true
}

// followsByBeats says that the beats of a leader arrive.
func (n *Node) followsByBeats() bool {
	for _, id := range n.replica.members.Voters {
		if b := n.beats[id]; b.leads && n.beatLately(b) {
			return true
		}
	}
	return false
}

// Beat is what this replica has to tell another node, if anything. A follower only answers: its beats prove that the leader's arrive. Any
// goroutine may call it.
func (n *Node) Beat(to uint64) (b Beat, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leader {
		ok = n.Leading() && n.replica.members.has(to)
	} else {
		ok = n.beatLately(n.beats[to])
	}
	return Beat{n.term, n.st.last(), n.leader}, ok && n.idle()
}

// HearBeat takes the beat of another replica. No Pump has to follow. Any goroutine may call it.
func (n *Node) HearBeat(from uint64, b Beat) {
	n.mu.Lock()
	defer n.mu.Unlock()
	status := n.rn.BasicStatus()
	if b.Term != status.GetTerm() || b.Index != n.st.last() || n.hangs() {
		return
	}
	switch f := n.followers[from]; {
	case b.Leads && status.Lead == from && n.idle():
		n.clock.silent, n.clock.timeout = 0, n.firstTimeout(from)
	case !b.Leads && status.RaftState == raft.StateLeader && f != nil && f.term == b.Term && f.doubt == 0 && n.match(from) == b.Index:
		f.heard = n.clock.now
		n.lags[from] = lag{term: b.Term, goal: b.Index, goalAt: n.clock.now, caughtUp: n.clock.now}
	default:
		return
	}
	n.beats[from] = heardBeat{b.Term, b.Index, b.Leads, n.clock.now}
}
