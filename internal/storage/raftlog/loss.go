package raftlog

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Loss is an election that a replica won while a majority was in doubt. What was acknowledged behind its log of that moment is missing.
type Loss struct {
	Elected int64            // ms; 0: there was none
	Entry   uint64           // the last one that was left
	End     message.Position // of that

	near message.Position // where Entry begins, or an earlier one
	term uint64           // of the election
}

// Fresh says that the node's folder had no file of members when the node was opened.
func (n *Node) Fresh() bool { return n.fresh }

// founding says whether an election in a term is for a new shard, which has nothing to lose. Its first leader may have failed before any commit.
func (n *Node) founding(term uint64) bool {
	return n.fresh && n.rn.BasicStatus().GetCommit() == 0 || term == 1 && n.st.last() == 0
}

// appendFirst appends the entry with which a leader begins its term. After a loss that entry records the loss, so nothing is committed without the
// record. A sole voter in doubt counts no votes and finds the loss here.
func (n *Node) appendFirst(e *raftpb.Entry) error {
	term, members := e.GetTerm(), n.replica.members
	others := slices.ContainsFunc(slices.Concat(members.Voters, members.Outgoing), func(id uint64) bool { return id != n.opts.ID })
	if n.opts.Refounded && n.st.last() == 0 || !others && n.doubt.id != 0 && !n.fresh && !n.founding(term) {
		n.noteLoss(term)
	}
	if n.loss.term != term && (!n.opts.NameReused || n.st.last() > 0) {
		return n.appendOwn(e, commitlog.KindEmpty, nil)
	}
	return n.appendOwn(e, commitlog.KindMessages, entry.Append(nil, entry.PutLoss(n.opts.Log.Tail(), entry.LossMinutes)))
}

func (n *Node) noteLoss(term uint64) {
	last := n.st.last()
	n.loss = Loss{Elected: n.opts.Now(), Entry: last, End: n.opts.Log.Tail(), near: n.st.history.before(last).pos, term: term}
	if d, ok := n.st.find(last); ok {
		n.loss.near = d.pos
	}
	n.opts.Logger.Error("a majority of the replicas may have lost the end of the log. All voters chose this one as the most complete; "+
		"what was acknowledged behind its end, if anything, is missing", "last_entry", last, "log_ends_at", int64(n.loss.End))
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
