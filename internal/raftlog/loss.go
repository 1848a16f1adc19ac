package raftlog

import (
	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/message"
)

// Loss is an election that a replica won while a majority was in doubt. What was acknowledged behind its log of that moment is missing.
type Loss struct {
	Elected int64            // ms; 0: there was none
	Entry   uint64           // the last one that was left
	End     message.Position // of that

	near message.Position // where Entry begins, or an earlier one
}

func (n *Node) noteLoss() {
	last := n.st.last()
	n.loss = Loss{Elected: n.opts.Now(), Entry: last, End: n.opts.Log.Tail(), near: n.st.history.before(last).pos}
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
