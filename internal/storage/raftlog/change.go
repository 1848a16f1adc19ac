package raftlog

import (
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// ChangeMembers makes the next Pump begin a membership change by joint consensus, which takes two entries. Once the first is committed, any
// leader completes the change; before that, an election may cancel it. [Node.Status] shows the result. A new voter must be a learner first,
// so that no commit waits for its snapshot. Errors: [ErrNotLeader], [ErrMembers]. Any goroutine may call it.
func (n *Node) ChangeMembers(voters, learners []uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.replica.members
	next := Members{Voters: sorted(voters), Learners: sorted(learners), Outgoing: now.Voters}
	switch err := next.validate(); {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrMembers, err)
	case n.alone():
		return fmt.Errorf("%w: this replica was started without a network", ErrMembers)
	case !n.Leading():
		return ErrNotLeader
	case n.wanted != nil || n.changing != nil || len(now.Outgoing) > 0:
		return fmt.Errorf("%w: another change is under way", ErrMembers)
	}
	for _, id := range voters {
		if !now.votes(id) && (!n.healthy(id) || n.match(id) < n.replica.since) {
			return fmt.Errorf("%w: replica %d has to be a learner that has caught up before it votes", ErrMembers, id)
		}
	}
	if !majority(voters, n.healthy) {
		return fmt.Errorf("%w: no majority of the voters %v answers and has caught up", ErrMembers, next.Voters)
	}
	n.wanted = &next
	return nil
}

// proposeMembers takes the next step of a change, when the one before is applied.
func (n *Node) proposeMembers() {
	now, next := n.replica.members, n.wanted
	if !n.Leading() || n.changing != nil || n.moving {
		return
	}
	if len(now.Outgoing) > 0 {
		if !slices.Contains(now.Voters, n.opts.ID) { // so the shard is never without a leader
			n.successor = n.bestSuccessor()
			return
		}
		next = &Members{Voters: now.Voters, Learners: now.Learners}
	}
	if next == nil || n.withoutLock(func() error { return n.opts.Log.EnsureSpace(int64(commitlog.HeaderSize + len(next.append(nil)))) }) != nil {
		return
	}
	if n.rn.ProposeConfChange(&raftpb.ConfChangeV2{}) == nil { // the frame says what changes
		n.wanted, n.changing = nil, next
	}
}

// adoptMembers makes a committed change count. It is on the disk first, behind its entry: retention takes that, and no start may go back to earlier members.
func (n *Node) adoptMembers(index uint64, d desc) error {
	r := n.replica
	err := n.withoutLock(func() error {
		f, err := n.opts.Log.FrameAt(d.pos)
		if err != nil {
			return err
		}
		if r.members, err = parseMembers(f.Payload); err != nil {
			return err
		}
		return n.opts.Log.Sync()
	})
	if err != nil {
		return err
	}
	change, err := n.replica.members.changeTo(r.members)
	if err != nil {
		return err
	}
	r.since = index
	if err := n.saveReplica(r); err != nil {
		return err
	}
	n.rn.ApplyConfChange(change)
	n.changing = nil
	maps.DeleteFunc(n.followers, func(id uint64, _ *follower) bool { return !r.members.has(id) })
	n.opts.Logger.Info("members changed", "voters", r.members.Voters, "learners", r.members.Learners, "outgoing", r.members.Outgoing)
	return nil
}

// learnCommitted takes from a message of an election that a change in this log is committed. Else a node could wait for ever for the vote of one that knows
// that it has left. raft takes a commit index only from a heartbeat.
func (n *Node) learnCommitted(m Message) error {
	d, ok := n.st.find(m.members.index)
	if !ok || d.term != m.members.term || len(n.frames) > 0 || m.members.index <= n.rn.BasicStatus().GetCommit() || n.rn.BasicStatus().Lead != 0 {
		return nil
	}
	beat := n.message(raftpb.MsgHeartbeat, n.opts.ID)
	beat.From, beat.Commit = new(m.From()), &m.members.index
	if err := n.rn.Step(beat); err != nil {
		return err
	}
	return n.rn.ForgetLeader()
}
