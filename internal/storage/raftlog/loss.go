package raftlog

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Loss describes an election that a replica won while a majority may have lost confirmed entries. Acknowledged entries beyond the end of
// the winner's log are lost.
type Loss struct {
	Elected int64            // ms; 0: there was none
	Entry   uint64           // the last one that was left
	End     message.Position // of that

	near message.Position // where Entry begins, or an earlier one
	term uint64           // of the election
}

// Fresh says that the node's folder had no file of members when the node was opened.
func (n *Node) Fresh() bool { return n.fresh }

// founding reports whether an election in a term is for a new shard, which has nothing to lose. Its first leader may have failed before any
// commit.
func (n *Node) founding(term uint64) bool {
	return n.fresh && n.rn.BasicStatus().GetCommit() == 0 || term == 1 && n.st.last() == 0
}

// recordFirstDoubts records the doubt ID with which each replica takes part in an election among empty logs. A replica that still has the
// same ID has run since the shard was created, and so has lost nothing.
func (n *Node) recordFirstDoubts(m Message) {
	kind := m.raft.GetType()
	if (kind == raftpb.MsgVote || kind == raftpb.MsgVoteResp) && !m.raft.GetReject() && m.raft.GetIndex() == 0 && n.fresh && n.st.last() == 0 {
		n.firstDoubts[n.opts.ID], n.firstDoubts[m.From()] = n.doubt.id, m.doubt
	}
}

// appendFirst appends the entry with which a leader begins its term. After a loss that entry records the loss, so nothing is committed without the
// record. A sole voter in doubt counts no votes and finds the loss here.
func (n *Node) appendFirst(e *raftpb.Entry) error {
	term, members := e.GetTerm(), n.replica.members
	others := slices.ContainsFunc(slices.Concat(members.Voters, members.Outgoing), func(id uint64) bool { return id != n.opts.ID })
	if n.opts.Refounded && n.st.last() == 0 || !others && n.doubt.id != 0 && !n.fresh && !n.founding(term) {
		n.recordLoss(term)
	}
	at := n.opts.Now()
	if n.loss.term == term {
		at = n.loss.Elected // identifies the loss in the reports of all voters
	} else if !n.opts.NameReused || n.st.last() > 0 {
		return n.appendOwn(e, commitlog.KindEmpty, at, nil)
	}
	return n.appendOwn(e, commitlog.KindMessages, at, entry.Append(nil, entry.PutLoss(n.opts.Log.Tail(), entry.LossMinutes)))
}

// detectRecordedLoss registers a loss if the next frame records an election in which this node has voted. The winner may fail before it
// reports the loss itself.
func (n *Node) detectRecordedLoss(f received) {
	last := n.st.last()
	newShard := last == 0 && !n.opts.Refounded // has that record for a reused name
	if f.kind != commitlog.KindMessages || f.term != n.state.term || n.state.vote == 0 || newShard {
		return
	}
	if previous, err := n.st.Term(last); err != nil || previous == f.term {
		return
	}
	if h, err := commitlog.ParseHeader(f.bytes); err == nil {
		n.loss = n.lossAtEnd(f.term, h.Time)
	}
}

// lossAtEnd describes a loss at the current end of the log.
func (n *Node) lossAtEnd(term uint64, elected int64) Loss {
	last := n.st.last()
	l := Loss{Elected: elected, Entry: last, End: n.opts.Log.Tail(), near: n.st.history.before(last).pos, term: term}
	if d, ok := n.st.find(last); ok {
		l.near = d.pos
	}
	return l
}

func (n *Node) recordLoss(term uint64) {
	n.loss = n.lossAtEnd(term, n.opts.Now())
	n.opts.Logger.Error("a majority of the replicas may have lost the end of the log. All voters chose this one as the most complete; "+
		"what was acknowledged behind its end, if anything, is missing", "last_entry", n.loss.Entry, "log_ends_at", int64(n.loss.End))
}

// Written is the time of Entry in ms; 0 if there is none, or it cannot be read. It may read a whole segment, which an election cannot wait for.
func (l Loss) Written(log *commitlog.Log) (ms int64) {
	_ = log.Iterate(l.near, func(f commitlog.Frame) error { // the position is worth reporting without
		if f.Index < l.Entry {
			return nil
		}
		if f.Index == l.Entry {
			ms = f.Time
		}
		return errEnough
	})
	return ms
}
