package raftlog

import (
	"math/rand/v2"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Heartbeats do not go through Pump, so a slow disk costs nobody the lead. A node whose Pump gets nowhere for two election timeouts falls silent, for it
// can store nothing; if it leads, it names a successor first.

// clock counts in ticks. The election timer is ours, because raft's cannot be seeded.
type clock struct {
	now     int
	silent  int // since a leader was heard, or a vote was given
	timeout int // of silence, after which the node campaigns; 0: not drawn yet
	stalled int // for which there was work, and Pump finished none
	pumping bool
	rand    *rand.Rand
}

func (n *Node) hangs() bool { return n.clock.stalled >= 2*n.opts.ElectionTicks }

// leads says what raft knows now; Node.leader follows with the next Pump.
func (n *Node) leads() bool { return n.rn.BasicStatus().RaftState == raft.StateLeader }

// Tick advances the clock and sends the leader's heartbeats. It reports whether there may be something for Pump. Any goroutine may call it.
func (n *Node) Tick() (ready bool) {
	if n.alone() {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	hung := n.hangs()
	n.clock.now++
	if n.clock.pumping || n.rn.HasReady() {
		n.clock.stalled++
	}
	if !n.leads() {
		n.tickElection()
		return n.rn.HasReady()
	}
	n.clock.silent = 0
	n.trackLags()
	if !n.hangs() {
		n.sendHeartbeats()
	} else if to := n.bestSuccessor(); !hung && to != 0 {
		n.send(Message{raft: n.message(raftpb.MsgTimeoutNow, to)})
	}
	n.rn.Tick() // checks the quorum, and gives up a transfer that takes too long
	return true
}

func (n *Node) tickElection() {
	c, ticks := &n.clock, n.opts.ElectionTicks
	if n.hangs() {
		return // it hears nobody, so silence means nothing
	}
	if c.silent++; c.silent < ticks {
		return
	}
	_ = n.rn.ForgetLeader() // others may have its vote now; neither this nor campaign can fail
	if c.timeout == 0 {
		c.timeout = ticks + c.rand.IntN(ticks)
	}
	if c.silent >= c.timeout {
		_ = n.campaign()
	}
}

// firstTimeout returns the ticks after which the node first campaigns if the leader falls silent. The timeouts of the voters are staggered
// by two ticks, because a split vote would double the outage. Later timeouts are random.
func (n *Node) firstTimeout(leader uint64) int {
	rank := 0
	for _, id := range n.replica.members.Voters {
		if id < n.opts.ID && id != leader {
			rank++
		}
	}
	return n.opts.ElectionTicks + 1 + 2*rank // plus one, because voters whose clocks are a tick behind would refuse
}

// Campaign asks for votes now, if the node is a voter.
func (n *Node) Campaign() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.campaign()
}

func (n *Node) campaign() error {
	n.clock.silent, n.clock.timeout = 0, 0
	if !n.replica.members.votes(n.opts.ID) {
		return nil
	}
	n.votes = nil
	return n.rn.Campaign()
}

func (n *Node) sendHeartbeats() {
	commit := n.rn.BasicStatus().GetCommit()
	n.eachFollower(func(id uint64, p tracker.Progress) {
		m := n.message(raftpb.MsgHeartbeat, id)
		m.Index, m.Commit = new(p.Match), new(min(commit, p.Match))
		n.send(Message{raft: m})
	})
}

// Hear handles a heartbeat of the current term, or the answer to one, and reports whether m was such a message. Pass other messages to
// Step. A Pump has to follow eventually. Any goroutine may call it.
func (n *Node) Hear(m Message) (taken bool) {
	if kind := m.raft.GetType(); kind != raftpb.MsgHeartbeat && kind != raftpb.MsgHeartbeatResp {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hangs() {
		return true
	}
	if m.raft.GetTerm() != n.rn.BasicStatus().GetTerm() {
		return false
	}
	_ = n.step(m) // the answer of one that is no member any more
	return true
}

func (n *Node) answerHeartbeat(m Message) error {
	n.clock.silent, n.clock.timeout = 0, n.firstTimeout(m.From())
	beat := m.raft
	if beat.GetIndex() > n.st.last() && n.doubt.id == 0 {
		n.beginDoubt("its log is shorter than what it has confirmed to the leader")
	}
	if n.doubt.id != 0 { // the commit index rests on what it has confirmed
		beat = &raftpb.Message{Type: beat.Type, From: beat.From, To: beat.To, Term: beat.Term}
	}
	if err := n.rn.Step(beat); err != nil {
		return err
	}
	answer := n.message(raftpb.MsgHeartbeatResp, m.From())
	answer.Index = new(n.st.applied)
	n.send(Message{raft: answer})
	if n.doubt.id == 0 && n.st.applied > beat.GetIndex() { // after a snapshot the leader has nothing to send that would make it ask
		confirmation := n.message(raftpb.MsgAppResp, m.From())
		term, _ := n.st.Term(n.st.applied) // 0 is not compared
		confirmation.Index, confirmation.LogTerm = answer.Index, &term
		n.send(Message{raft: confirmation})
	}
	return nil
}
