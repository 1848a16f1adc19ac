package raftlog

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// entryID names an entry. The index alone does not: leaders of several terms may have sent one with it.
type entryID struct{ term, index uint64 }

// received is a frame that came with a message.
type received struct {
	desc
	bytes []byte
}

// Step processes a message from another node. A refused message changes nothing; [commitlog.ErrFull] means that the disk has no space for
// its entries.
func (n *Node) Step(m Message) error {
	if m.parsed {
		n.lent = append(n.lent, m.lent...)
	}
	if err := n.keepFrames(m); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if m.isVote() {
		n.recordFirstDoubts(m)
		if err := n.learnCommitted(m); err != nil {
			return err
		}
	}
	return n.step(m)
}

// keepFrames verifies the frames of a message and keeps them for Pump.
func (n *Node) keepFrames(m Message) error {
	if len(m.Frames) != len(m.raft.GetEntries()) {
		return fmt.Errorf("message with %d entries carries %d frames", len(m.raft.GetEntries()), len(m.Frames))
	}
	for i, e := range m.raft.GetEntries() {
		f, err := commitlog.ParseFrame(m.Frames[i])
		if err != nil {
			return fmt.Errorf("frame of entry %d: %w", e.GetIndex(), err)
		}
		if f.Index != e.GetIndex() || f.Term != e.GetTerm() {
			return fmt.Errorf("frame of entry %d term %d says entry %d term %d", e.GetIndex(), e.GetTerm(), f.Index, f.Term)
		}
		d := describe(f.Header)
		if err := n.ensureSpace(d.end()); err != nil {
			return err
		}
		n.frames[entryID{f.Term, f.Index}] = received{d, m.Frames[i]}
	}
	return nil
}

// step gives a message to raft. REQUIRES: mu held, as for all that follows.
func (n *Node) step(m Message) error {
	if m.raft.GetTerm() < n.rn.BasicStatus().GetTerm() {
		return n.rn.Step(m.raft)
	}
	switch m.raft.GetType() {
	case raftpb.MsgHeartbeat:
		return n.answerHeartbeat(m)
	case raftpb.MsgTimeoutNow:
		n.offer = m.raft
		return nil
	case raftpb.MsgApp:
		n.clock.silent = 0
		if n.diverged = n.diverged || n.conflictsWithApplied(m.raft); n.diverged {
			return nil
		}
		n.doubt.aim(m)
	case raftpb.MsgHeartbeatResp, raftpb.MsgAppResp:
		if n.confirmsUnknownEntry(m.raft) || !n.recordAnswer(m) {
			return nil
		}
	case raftpb.MsgPreVoteResp, raftpb.MsgVoteResp:
		if !m.raft.GetReject() {
			return n.countVote(m)
		}
	}
	return n.rn.Step(m.raft)
}

// sendAll sends the messages that vouch for what is on the disk (answers), or the others. Heartbeats have gone their own way.
func (n *Node) sendAll(messages []*raftpb.Message, answers bool) {
	for i, m := range messages {
		switch m.GetType() {
		case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		case raftpb.MsgAppResp, raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
			if m.GetType() == raftpb.MsgVoteResp && !m.GetReject() {
				n.clock.silent = 0 // the candidate gets its time
			}
			if answers && (i+1 == len(messages) || !n.repeats(messages[i+1], m)) {
				n.send(Message{raft: m})
			}
		default:
			if !answers {
				if n.isLargeProbe(m) {
					n.omitEntriesInFlight(m)
				}
				n.send(Message{raft: m, spare: len(m.GetEntries()) > 0 && n.spare(m.GetTo())})
			}
		}
	}
}

// repeats says that an answer tells all that the one before it does.
func (n *Node) repeats(answer, before *raftpb.Message) bool {
	return answer.GetTo() == before.GetTo() && (&Message{raft: answer}).Supersedes(&Message{raft: before, doubt: n.doubt.id})
}

// spare reports whether the next commit does not need a follower, because enough other followers are ahead of it. If every entry is synced,
// no follower is spare, because any disk may be the faster one.
func (n *Node) spare(follower uint64) bool {
	members := &n.replica.members
	if n.opts.Sync != nil || len(members.Outgoing) > 0 {
		return false
	}
	var own tracker.Progress
	others := make([]uint64, 0, maxMembers)
	n.eachFollower(func(id uint64, p tracker.Progress) {
		if id == follower {
			own = p
		} else if !p.IsLearner {
			others = append(others, p.Match)
		}
	})
	ahead := slices.DeleteFunc(others, func(match uint64) bool { return match <= own.Match })
	return own.State == tracker.StateReplicate && len(ahead) >= max(len(members.Voters)/2, 1)
}

// send completes a message and gives it to the network. One whose frames cannot be had is dropped, as the network might have done. Only the
// log writer sends entries.
func (n *Node) send(m Message) {
	for _, e := range m.raft.GetEntries() {
		d, err := n.st.lookup(e.GetIndex())
		if err != nil || d.term != e.GetTerm() { // a later leader has replaced it
			return
		}
		err = n.withoutLock(func() error {
			frame, err := n.opts.Log.Read(m.Buffer(int(d.size))[:0], d.pos, int(d.size))
			m.Frames = append(m.Frames, frame)
			return err
		})
		if err != nil {
			n.st.history.logUnreadable(e.GetIndex(), err)
			return
		}
	}
	if m.isVote() {
		d, _ := n.st.lookup(n.replica.since) // without its term it tells nothing
		m.members = entryID{d.term, n.replica.since}
	}
	m.doubt = n.doubt.id
	n.opts.Send(m)
}

// message begins one of the current term.
func (n *Node) message(kind raftpb.MessageType, to uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, From: new(n.opts.ID), To: &to, Term: new(n.rn.BasicStatus().GetTerm())}
}

// eachFollower calls f with what the leader knows of the other members, in the order of their ids.
func (n *Node) eachFollower(f func(id uint64, p tracker.Progress)) {
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != n.opts.ID {
			f(id, p)
		}
	})
}

// match is the newest entry that a follower has confirmed to this leader.
func (n *Node) match(follower uint64) (index uint64) {
	n.eachFollower(func(id uint64, p tracker.Progress) {
		if id == follower {
			index = p.Match
		}
	})
	return index
}

// Confirmed gives the newest entry that each other member has confirmed to this leader; 0 if it has not answered yet. Any goroutine may
// call it.
func (n *Node) Confirmed() map[uint64]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	confirmed := map[uint64]uint64{}
	n.eachFollower(func(id uint64, p tracker.Progress) { confirmed[id] = p.Match })
	return confirmed
}

// ConfirmedEnd is where the newest entry ends that a member has confirmed to this leader; 0 if that is not known without reading the log.
// Any goroutine may call it.
func (n *Node) ConfirmedEnd(id uint64) message.Position {
	n.mu.Lock()
	defer n.mu.Unlock()
	d, _ := n.st.find(n.match(id))
	return d.end()
}

// promiseStep is how many bytes a follower that is behind may append for each sync.
const promiseStep = 1 << 20

// Promise returns the position up to which new frames may claim that the log is synced ([commitlog.Header.Group]). A follower must sync
// that far before it appends them, so the result is a position that all followers have confirmed. They then need one sync for all frames
// that arrive together. The result lags by at most promiseStep.
func (n *Node) Promise() message.Position {
	tail := n.opts.Log.Tail()
	if n.alone() {
		return tail
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	confirmed := tail
	n.eachFollower(func(_ uint64, p tracker.Progress) {
		d, _ := n.st.find(p.Match)
		confirmed = min(confirmed, d.end())
	})
	return max(confirmed, tail/promiseStep*promiseStep)
}
