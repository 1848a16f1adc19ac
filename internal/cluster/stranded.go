package cluster

import (
	"context"
	"errors"
	"time"
)

// ErrStranded ends the Run of a replica that cannot catch up by the log. Its shard is to be closed, discarded and copied.
var ErrStranded = errors.New("retention has deleted entries that it lacks, so it takes a snapshot")

const (
	// stillTime is how long a replica has to stand still before it asks its leader why.
	stillTime = time.Second
	// stuckTime is how long a replica has to stand still if its log may yet turn out to connect with the leader's log.
	stuckTime = 30 * time.Second
)

// overtaken reports whether a leader can no longer send the entries after a position, because it lacks the last entry that both logs share.
// The leader need not have committed anything, because its majority may depend on the asking replica.
func (s *state) overtaken(position int64) bool {
	return s.Leader == s.Self.ID && s.LogStart > 0 && position <= s.LogStart && position < s.LogEnd
}

// checkGap returns an error if a node cannot catch up with a leader by the log.
func (s *state) checkGap(leader *state) error {
	if leader.overtaken(s.LogEnd) {
		return ErrStranded
	}
	return nil
}

// standstill distinguishes a replica that cannot catch up by the log from one that is merely idle.
type standstill struct {
	at      replicaState
	ask     time.Time // when to ask the leader next
	suspect time.Time // since when what it has applied is overtaken
}

// stranded takes a look at the replica, and now and then one at its leader.
func (w *standstill) stranded(own replicaState, leader func() *state) bool {
	if own.Leader == 0 || own.Leading || own.Leader != w.at.Leader || own.Applied != w.at.Applied || own.LogEnd != w.at.LogEnd {
		*w = standstill{at: own, ask: time.Now().Add(stillTime)}
	}
	if time.Now().Before(w.ask) {
		return false
	}
	l := leader()
	w.ask = time.Now().Add(routineSurvey)
	if !l.overtaken(own.Applied) {
		w.suspect = time.Time{}
		return false
	}
	if w.suspect.IsZero() {
		w.suspect, w.ask = time.Now(), time.Now().Add(stillTime) // the replica may have moved while the leader was asked
		return false
	}
	return l.overtaken(own.LogEnd) || time.Since(w.suspect) >= stuckTime // its tail has diverged, or it is in doubt
}

// leaderState returns the state of a follower's leader. The leader is asked only if the view does not show that it has the entries that the
// follower needs.
func (r *Replica) leaderState(ctx context.Context, v *view, own replicaState) *state {
	if p, heard := v.peers[own.Leader]; heard && !p.forShard(r.name).overtaken(own.Applied) {
		return p.forShard(r.name)
	}
	return r.stateAt(ctx, own.Leader)
}

// stateAt asks another node about its replica of the shard; zero if it does not tell.
func (r *Replica) stateAt(ctx context.Context, id uint64) *state {
	m, known := r.node.Member(id)
	if !known || id == r.node.Self().ID {
		return new(state)
	}
	if s := r.node.survey(ctx, m.Address)[0]; r.node.obstacle(&s) == nil && s.Self.ID == id {
		return s.forShard(r.name)
	}
	return new(state)
}

// Stranded reports whether [Node.Run] has ended with [ErrStranded].
func (n *Node) Stranded() bool { return n.stranded.Load() }
