package raftlog

import (
	"errors"
	"fmt"
	"slices"
)

// ErrNoSuccessor means that no voter can take over the leadership.
var ErrNoSuccessor = errors.New("no voter can take the lead")

// MoveLead makes the next Pump begin a leadership transfer to a voter; 0 means the voter with the longest log. If the transfer does not
// succeed within an election timeout, this node remains the leader. Errors: [ErrNotLeader], [ErrNoSuccessor]. Any goroutine may call it.
func (n *Node) MoveLead(to uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case !n.leader:
		return ErrNotLeader
	case to == 0:
		if to = n.bestSuccessor(); to == 0 {
			return fmt.Errorf("%w: no other one answers and has caught up", ErrNoSuccessor)
		}
	case !slices.Contains(n.replica.members.Voters, to):
		return fmt.Errorf("%w: replica %d is not among the voters %v", ErrNoSuccessor, to, n.replica.members.Voters)
	case !n.healthy(to):
		return fmt.Errorf("%w: replica %d does not answer, or has not caught up", ErrNoSuccessor, to)
	}
	n.successor = to
	return nil
}

// Moving reports whether a leadership transfer is in progress. Proposals have to wait meanwhile.
func (n *Node) Moving() bool { return n.moving }

func (n *Node) beginMove() {
	if n.successor != 0 && n.leads() {
		n.rn.TransferLeader(n.successor)
	}
	n.successor, n.moving = 0, n.rn.BasicStatus().LeadTransferee != 0
}

// takeLead campaigns if a leader has asked for it. That waits for Pump, because raft declines while a change of members is committed and not applied.
func (n *Node) takeLead() error {
	offer := n.offer
	if offer == nil {
		return nil
	}
	n.offer, n.clock.silent = nil, 0
	return n.rn.Step(offer)
}

// healthy reports whether a member has answered this leader lately, and is not in doubt.
func (n *Node) healthy(id uint64) bool {
	f := n.followers[id]
	return id == n.opts.ID || f != nil && f.term == n.term && f.doubt == 0 && n.clock.now-f.heard <= n.opts.ElectionTicks
}

// bestSuccessor is the healthy voter with the longest log, or 0.
func (n *Node) bestSuccessor() (best uint64) {
	for _, id := range n.replica.members.Voters {
		if id != n.opts.ID && n.healthy(id) && n.match(id) > n.match(best) {
			best = id
		}
	}
	return best
}
