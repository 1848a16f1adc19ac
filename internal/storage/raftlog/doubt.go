package raftlog

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft assumes that a replica keeps what it has confirmed. After a power cut with durability async it may not have, and with its vote a leader could be elected
// that lacks committed entries. Such a replica is in doubt until it has applied everything that a leader had after the loss. Meanwhile its vote counts
// only if all voters agree, which they do on the most complete log that is left. A new replica begins in doubt too: it may be an old one that lost its disk.

// doubt is the state of a replica that may have lost confirmed entries.
type doubt struct {
	id    uint64 // random, so that late messages about an earlier doubt do not end this one; 0: there is none
	until uint64 // the entry with which it ends
}

func newDoubt() doubt { return doubt{id: rand.Uint64() | 1, until: math.MaxUint64} }

func (n *Node) beginDoubt(why string) {
	n.doubt = newDoubt()
	n.opts.Logger.Warn("this replica may have lost entries that it confirmed: until it has caught up, its vote counts only if all voters agree", "reason", why)
}

// aim sets the entry that ends the doubt from a leader's message.
func (d *doubt) aim(m Message) {
	if m.ends.id == d.id {
		d.until = min(d.until, m.ends.until)
	}
}

// reviewDoubt ends the doubt when it is time, and keeps on the disk whether a start has to begin with one.
func (n *Node) reviewDoubt() error {
	if n.doubt.id != 0 && (n.leader || n.st.applied >= n.doubt.until) {
		n.doubt = doubt{}
		n.opts.Logger.Info("this replica has caught up", "entry", n.st.applied)
	}
	if trusted := n.trustsCache(); trusted != n.bootRecorded {
		if err := n.store(func() error { return n.recordBoot(trusted) }); err != nil {
			return err
		}
	}
	r := n.replica
	if r.unsure = n.unsure(); r.unsure == n.replica.unsure {
		return nil
	}
	return n.saveReplica(r)
}

// unsure reports whether a power cut at this moment would leave the replica in doubt.
func (n *Node) unsure() bool { return n.doubt.id != 0 || n.opts.Sync == nil }

// countVote gives raft a vote or pre-vote for this node when it counts.
func (n *Node) countVote(m Message) error {
	status, pre := n.rn.BasicStatus(), m.raft.GetType() == raftpb.MsgPreVoteResp
	state, term := raft.StateCandidate, status.GetTerm()
	if pre {
		state, term = raft.StatePreCandidate, term+1
	}
	if status.RaftState != state || m.raft.GetTerm() != term || !n.replica.members.votes(m.From()) {
		return nil
	}
	n.votes = append(slices.DeleteFunc(n.votes, func(v Message) bool {
		return v.From() == m.From() || v.raft.GetTerm() != term || v.raft.GetType() != m.raft.GetType()
	}), m)
	doubtOf := map[uint64]uint64{n.opts.ID: n.doubt.id}
	for _, v := range n.votes {
		doubtOf[v.From()] = v.doubt
	}
	members := n.replica.members
	if slices.ContainsFunc(slices.Concat(members.Voters, members.Outgoing), func(id uint64) bool { _, voted := doubtOf[id]; return !voted }) {
		if n.doubt.id != 0 || m.doubt != 0 {
			return nil
		}
		return n.rn.Step(m.raft)
	}
	doubts := func(id uint64) bool { return doubtOf[id] != 0 && doubtOf[id] != n.firstDoubts[id] }
	if !pre && !n.founding(term) && (majority(members.Voters, doubts) || majority(members.Outgoing, doubts)) {
		n.recordLoss(term)
	}
	for _, v := range n.votes {
		if err := n.rn.Step(v.raft); err != nil {
			return err
		}
	}
	return nil
}

// follower is what a leader knows of another member, besides what raft does.
type follower struct {
	term  uint64 // in which that was so
	heard int    // clock.now at its last answer
	doubt uint64 // see doubt.id
	// For refill: it has the entries up to has, was sent those up to sent, and waits for more.
	has, sent uint64
	waits     bool
	probe     probe
}

// recordAnswer updates a follower's state from its answer, and reports whether to pass the answer to raft.
func (n *Node) recordAnswer(m Message) (forRaft bool) {
	term, index := n.rn.BasicStatus().GetTerm(), m.raft.GetIndex()
	if !n.leads() || m.raft.GetTerm() != term || !n.replica.members.has(m.From()) {
		return true
	}
	f := n.followers[m.From()]
	if f == nil || f.term != term {
		f = &follower{term: term}
		n.followers[m.From()] = f
	}
	n.detectLostProbe(f, m)
	switch f.heard, f.doubt = n.clock.now, m.doubt; {
	case m.doubt == 0:
	case m.raft.GetReject():
		if index == f.sent {
			f.sent = 0 // the entries were lost, so the next refill repeats them
		}
		return index > n.match(m.From()) // else raft would send the same again and again
	case m.raft.GetType() == raftpb.MsgHeartbeatResp, index == f.sent && index < n.match(m.From()):
		if !f.waits || index > f.has { // the answer to a heartbeat may be older than a confirmation
			f.has = index
		}
		f.waits, n.refills = true, true
	}
	return true
}

// refill sends followers in doubt what they had confirmed, which raft never sends again, and tells them where their doubt ends.
func (n *Node) refill() {
	if !n.refills {
		return
	}
	n.refills = false
	for _, id := range slices.Sorted(maps.Keys(n.followers)) {
		f, status := n.followers[id], n.rn.BasicStatus()
		if !f.waits || !n.leads() || f.term != status.GetTerm() {
			continue
		}
		f.waits = false
		m := n.message(raftpb.MsgApp, id)
		previous := max(f.has, f.sent) // while entries are in flight, an empty message asks whether they have arrived
		term, err := n.st.Term(previous)
		if match := n.match(id); err == nil && f.has == previous && f.has < match {
			m.Entries, err = n.st.Entries(f.has+1, match+1, maxMessage)
		}
		if err != nil {
			continue // it asks again with the next heartbeat
		}
		m.Index, m.LogTerm, m.Commit = &previous, &term, new(status.GetCommit())
		f.sent = previous + uint64(len(m.Entries))
		n.send(Message{raft: m, ends: doubt{f.doubt, n.st.last()}})
	}
}
