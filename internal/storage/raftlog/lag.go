package raftlog

import (
	"math"

	"go.etcd.io/raft/v3/tracker"
)

// A follower is in sync while it answers, is not in doubt, and has what was committed a moment ago. The limits are in election timeouts.
const maxSilence, maxLag = 2, 4

// lag is how far a follower is behind in time. Under load no follower ever has the newest entry, so each is given a goal.
type lag struct {
	term     uint64
	goal     uint64 // the commit index at goalAt
	goalAt   int    // clock.now
	caughtUp int    // goalAt of the last goal that the follower has reached
}

// trackLags gives each follower that has reached its goal the next one.
func (n *Node) trackLags() {
	const never = math.MinInt32
	status := n.rn.BasicStatus()
	n.eachFollower(func(id uint64, p tracker.Progress) {
		l := n.lags[id]
		if l.term != status.GetTerm() {
			l = lag{term: status.GetTerm(), goalAt: never, caughtUp: never}
		}
		if p.Match >= l.goal && n.Leading() {
			l.caughtUp, l.goal, l.goalAt = l.goalAt, status.GetCommit(), n.clock.now
		}
		n.lags[id] = l
	})
}

// eachTrailing calls f with the followers of a leader that are not in sync.
func (n *Node) eachTrailing(f func(id uint64)) {
	if !n.Leading() || n.quiescent() {
		return
	}
	now, ticks := n.clock.now, n.opts.ElectionTicks
	n.eachFollower(func(id uint64, p tracker.Progress) {
		known, l := n.followers[id], n.lags[id]
		answers := known != nil && known.term == n.term && known.doubt == 0 && now-known.heard <= maxSilence*ticks
		current := p.Match >= n.st.applied || l.term == n.term && now-l.caughtUp <= maxLag*ticks
		if !answers || !current {
			f(id)
		}
	})
}

// Trailing lists the members that a leader does not know to be in sync, in order. Any goroutine may call it.
func (n *Node) Trailing() (ids []uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.eachTrailing(func(id uint64) { ids = append(ids, id) })
	return ids
}

// Summary is a comparable value that changes whenever Status or Trailing does, except for the end of the log. It is cheap to compute.
type Summary struct {
	Term, Leader uint64
	members      uint64 // the entry that made them
	trailing     uint64 // a hash of the ids
	inDoubt      bool
}

// Summary returns the node's current [Summary]. Any goroutine may call it.
func (n *Node) Summary() Summary {
	n.mu.Lock()
	defer n.mu.Unlock()
	status := n.rn.BasicStatus()
	s := Summary{Term: status.GetTerm(), Leader: status.Lead, members: n.replica.since, inDoubt: n.doubt.id != 0}
	n.eachTrailing(func(id uint64) { s.trailing = s.trailing*1_000_003 + id })
	return s
}
