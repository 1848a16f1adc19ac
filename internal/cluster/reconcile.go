package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// The leader of each shard changes the shard's members and leadership to match the layout. Each step starts from the current state, so any
// leader can continue.

// A lead is offered to its preferred node after a pause. That doubles while the same process keeps losing it, as one with a bad disk does.
const (
	minReturnPause, maxReturnPause = 500 * time.Millisecond, time.Minute
	// maxLag is about how far the preferred node may be behind: sends wait while it catches up.
	maxLag = 2 * publishTime
)

// Run follows the layout until ctx ends, or returns [ErrMoved], [ErrForked] or [ErrStranded].
func (r *Replica) Run(ctx context.Context) error {
	var back handBack
	var still standstill
	var cutOff time.Time
	defer r.reportLoss()
	for n := r.node; ; {
		r.reportLoss()
		v, progressed := n.view.Load(), r.shard.Load().Progressed()
		own, l, busy := r.state(), n.opts.Layout(), false
		if own.Leading && (!own.hasDiskSpace() || own.Unrepaired) {
			r.leaveBadDisk(ctx, own)
			own = r.state()
		}
		if own.Leading {
			r.leaveBrokenLink(own, v, &cutOff)
		} else {
			cutOff = time.Time{}
		}
		switch s := l.Find(r.name); {
		case s != nil && s.Fork > r.fork:
			return ErrForked
		case r.shard.Load().Status().Diverged:
			if r.mayDiscardDiverged(l) {
				return ErrStranded
			}
		case still.stranded(own, func() *state { return r.leaderState(ctx, v, own) }):
			n.opts.Log.Warn("this replica cannot catch up by the log", "shard", r.name, "reason", ErrStranded)
			return ErrStranded
		case s == nil:
		case own.Leading:
			busy = r.reconcile(own, v, l)
			busy = r.returnLead(own, v, s.Preferred, l.Version, &back) || busy
		case r != n.control && !n.Keeps(l, s) && r.dismissed(v):
			return ErrMoved
		}
		switch rest := time.Until(still.ask); {
		case busy || !cutOff.IsZero():
			period.Sleep(ctx, retryPause)
		case rest > stillTime: // an idle follower, which has lately asked its leader
			select {
			case <-ctx.Done():
			case <-v.changed:
			case <-progressed:
			case <-time.After(period.Round(rest)):
			}
		default:
			v.awaitNews(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// returnLead offers leadership to the preferred node when that is due, and reports whether the transfer is still outstanding.
func (r *Replica) returnLead(own replicaState, v *view, address string, layout uint64, back *handBack) bool {
	id := r.node.voterAt(address)
	p, up := v.peers[id]
	if !up || id == own.Leader || p.Failed[r.name] != "" || v.worseConnected(r.name, id, own.Leader) {
		return false
	}
	if back.due(own, p.forShard(r.name), layout, time.Now()) && r.shard.Load().MoveLead(id) == nil {
		back.offered(time.Now())
		r.node.opts.Log.Info("the lead goes to the preferred node", "shard", r.name, "node", address)
	}
	return true
}

// dismissed reports whether the shard's leader has removed this replica from the shard's members.
func (r *Replica) dismissed(v *view) bool {
	id, _ := v.leader(r.name)
	if id == 0 {
		return false
	}
	leader := v.peers[id].replica(r.name)
	return leader.Leading && !slices.Contains(leader.members(), r.node.Self().ID)
}

// voterAt returns the id of the node at an address that may vote in shards, or 0: a voter of the control shard, or a learner that the
// layout makes a host.
func (n *Node) voterAt(address string) (learner uint64) {
	own, r := n.control.state(), n.record.Load()
	for i := -1; i < len(r.Known); i++ {
		m := &r.Self
		if i >= 0 {
			m = &r.Known[i]
		}
		switch {
		case m.Address != address:
		case slices.Contains(own.Voters, m.ID):
			return m.ID
		case learner == 0 && !m.Learner && slices.Contains(own.Learners, m.ID):
			learner = m.ID
		}
	}
	if learner != 0 {
		if l := n.opts.Layout(); l.AssignsVotes() && slices.Contains(l.Shards[0].Nodes, address) {
			return learner
		}
	}
	return 0
}

// votersOf returns the ids of a shard's voters, in order; 0 stands for one that is not known.
func (n *Node) votersOf(s *placement.Shard) (ids []uint64) {
	for _, address := range s.Voters() {
		ids = append(ids, n.voterAt(address))
	}
	slices.Sort(ids)
	return ids
}

// reconcile takes one step: nodes that have their copy become learners, and when all have caught up they replace the old voters at once. It
// reports whether there was a step to take.
func (r *Replica) reconcile(own replicaState, v *view, l placement.Layout) bool {
	if r == r.node.control {
		return r.node.reconcileControl(l)
	}
	voters := r.node.votersOf(l.Find(r.name))
	var learners, permanent []uint64
	for _, id := range r.node.control.state().members() {
		p, up := v.peers[id]
		copied := slices.Contains(own.Learners, id) || up && len(p.replica(r.name).Voters) > 0
		switch m, _ := r.node.Member(id); {
		case slices.Contains(own.Voters, id) && l.IsStandby(m.Address):
			permanent = append(permanent, id)
		case !copied || slices.Contains(own.Voters, id):
		case slices.Contains(voters, id):
			learners = append(learners, id)
		case m.Learner || l.IsStandby(m.Address):
			learners, permanent = append(learners, id), append(permanent, id)
		}
	}
	var err error
	switch {
	case !slices.Equal(learners, own.Learners):
		err = r.shard.Load().ChangeMembers(own.Voters, learners)
	case !slices.Equal(voters, own.Voters):
		err = r.shard.Load().ChangeMembers(voters, permanent)
	default:
		return false
	}
	if err != nil {
		r.node.opts.Throttled.Info("a shard waits to move", "shard", r.name, "reason", err)
	}
	return true
}

// handBack decides when a leader offers the lead to the preferred node.
type handBack struct {
	term    uint64
	layout  uint64        // version of the layout
	process string        // of the preferred node
	pause   time.Duration // after since
	since   time.Time     // when the term began, or leadership was last offered
	offer   time.Time     // time of the last offer

	sampledApplied int64 // the leader's applied position at sampledAt
	sampledAt      time.Time
}

func (h *handBack) due(own replicaState, preferred *state, layout uint64, now time.Time) bool {
	if h.term != own.Term {
		h.term, h.since = own.Term, now
	}
	if h.layout != layout || h.process != preferred.Process || now.Sub(h.offer) > 5*maxReturnPause {
		h.layout, h.process, h.pause = layout, preferred.Process, minReturnPause
	}
	if now.Sub(h.sampledAt) > maxLag {
		h.sampledApplied, h.sampledAt = own.Applied, now
	}
	return preferred.Self.ID != own.Leader && preferred.fitToLead(h.sampledApplied) && now.Sub(h.since) >= h.pause
}

func (h *handBack) offered(now time.Time) {
	h.since, h.offer, h.pause = now, now, min(2*h.pause, maxReturnPause)
}
