package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// peerSearchTime is how long a damaged replica looks for the nodes that it needs, before it is opened again.
const peerSearchTime = 3 * time.Second

// Mend takes the next step in the repair of a replica that could not be opened because of cause. If Mend returns nil, the caller is to
// copy the replica if that is [shard.Discarded], and to open it again.
//
// An error that wraps cause says that nothing was changed, and what the repair waits for. The caller is to open the replica again in that
// case too: the disk may have failed only for a while, and the shard may need this vote.
func (n *Node) Mend(ctx context.Context, name string, o shard.Options, cause error) error {
	if !NeedsPeers(cause) {
		return cause
	}
	if n.RepairAtStart(ctx, name, o, cause) {
		return nil
	}
	step := n.setAside
	if errors.Is(cause, shard.ErrNeedsVote) || !shard.HasVote(o) {
		step = n.restoreVote
	}
	for end := time.Now().Add(peerSearchTime); ; {
		others, err := n.surveyReplicas(ctx, name)
		if err != nil {
			return err
		}
		obstacle, err := step(name, o, cause, others)
		if obstacle == "" {
			return err
		}
		if !period.Sleep(ctx, urgentSurvey) {
			return context.Cause(ctx)
		}
		if time.Now().After(end) {
			return fmt.Errorf("%w. Its repair waits until %s", cause, obstacle)
		}
	}
}

// NeedsPeers reports whether an error of opening a replica is damage that [Node.Mend] repairs.
func NeedsPeers(err error) bool {
	return errors.Is(err, shard.ErrNeedsSnapshot) || errors.Is(err, shard.ErrNeedsVote)
}

// surveyReplicas returns the states of the other nodes that answer, each for a shard. A node whose replica is closed, or belongs to
// another fork, has a zero replicaState.
func (n *Node) surveyReplicas(ctx context.Context, name string) (others []*state, err error) {
	for _, s := range n.survey(ctx, n.allAddresses()...) {
		if err := n.fence(&s); err != nil {
			return nil, err
		}
		err := n.obstacle(&s)
		n.report(s.address, err)
		if err != nil && !errors.Is(err, errStarting) || s.Process == n.process {
			continue
		}
		s.Self.Address = s.address
		if err == nil {
			n.learn(s.Self, s.Known)
		}
		if s.Shards[name].Fork != n.ShardRecord(name).Fork {
			delete(s.Replicas, name)
		}
		others = append(others, s.forShard(name))
	}
	return others, nil
}

// setAside gives up a replica for a snapshot.
func (n *Node) setAside(name string, o shard.Options, cause error, others []*state) (obstacle string, err error) {
	newest, _, unreadable := shard.Inspect(o)
	if obstacle = awaitedLeader(newest, others); obstacle != "" && (unreadable != nil || !isNeededAndSurpassed(o.ID, newest, others)) {
		return obstacle, nil
	}
	n.opts.Log.Warn("a damaged replica is set aside, and copied from another node", "shard", name, "error", cause)
	return "", shard.SetAside(o, cause)
}

// awaitedLeader is empty if there is a leader, which has every committed entry, and a replica without known damage. Until then a damaged
// replica's log, which ends with newest, may be the only good copy.
func awaitedLeader(newest commitlog.Header, others []*state) (obstacle string) {
	i := slices.IndexFunc(others, func(s *state) bool { return s.Leading })
	if i < 0 || newest.Term > others[i].Term { // a leader that was replaced may not know it yet
		return "another node leads the shard: start the other nodes, or see `metaq cluster recover`"
	}
	if !slices.ContainsFunc(others, func(s *state) bool { return s.Term == others[i].Term && !s.InDoubt && s.DamagedBytes == 0 }) {
		return "another replica has caught up, and has no damage in its log: start the other nodes"
	}
	return ""
}

// isNeededAndSurpassed reports whether an election lacks only the vote of a damaged replica, whose log ends with newest, and an intact log
// is at least as complete. The replica's snapshot can then vote, and the winner has whatever the damaged log has committed.
func isNeededAndSurpassed(self uint64, newest commitlog.Header, others []*state) bool {
	var voters []uint64
	for _, s := range others {
		voters = slices.Concat(voters, s.Voters, s.Outgoing)
	}
	voters = slices.Compact(slices.Sorted(slices.Values(voters)))
	sure, surpassed := 0, false
	for _, id := range voters {
		i := slices.IndexFunc(others, func(s *state) bool { return s.Self.ID == id && len(s.Voters) > 0 })
		if id == self {
			continue
		} else if i < 0 {
			return false
		}
		s := others[i]
		if !s.InDoubt {
			sure++
		}
		ahead := cmp.Or(cmp.Compare(s.LastTerm, newest.Term), cmp.Compare(s.LogEnd, int64(newest.Position)+int64(newest.Size)))
		surpassed = surpassed || ahead >= 0 && s.DamagedBytes == 0
	}
	return surpassed && sure <= len(voters)/2 && slices.Contains(voters, self)
}

// restoreVote gives a replica a term after which it has not voted.
func (n *Node) restoreVote(name string, o shard.Options, cause error, others []*state) (obstacle string, err error) {
	own := shard.Members(o)
	term, obstacle := highestTerm(n.record.Load(), slices.Concat(own.Voters, own.Outgoing), others)
	if obstacle != "" {
		return obstacle, nil
	}
	n.opts.Log.Warn("the file of term and vote is made anew from the terms of the other nodes", "shard", name, "term", term, "error", cause)
	return "", shard.RestoreVote(o, term, cause)
}

// highestTerm returns a term that is at least the highest in which a node's lost vote can matter. voters are those that the node knows of.
//
// A candidate stores its term before it asks for votes, so each running candidate shows the term if all voters answer. A closed replica is
// no candidate, but may have won an election; then a majority has stored that term.
func highestTerm(self *noderecord.Record, voters []uint64, others []*state) (term uint64, obstacle string) {
	newest := new(state)
	for _, s := range others {
		if s.Term > newest.Term || s.Term == newest.Term && !newest.Leading && (s.Leading || s.Applied >= newest.Applied) {
			newest = s
		}
	}
	if newest.Leading { // the own list may name nodes that were removed long ago
		voters = nil
	}
	voters = slices.Compact(slices.Sorted(slices.Values(slices.Concat(voters, newest.Voters, newest.Outgoing))))
	if len(voters) == 0 {
		return 0, "another replica runs: start the other nodes"
	}
	var silent, closed []string
	open := 0
	for _, id := range voters {
		m, _ := self.Find(id)
		switch i := slices.IndexFunc(others, func(s *state) bool { return s.Self.Address == m.Address }); {
		case id == self.Self.ID:
		case i < 0:
			silent = append(silent, m.Address)
		case others[i].Self.ID != id || len(others[i].Voters) == 0:
			closed = append(closed, m.Address)
		default:
			open++
		}
	}
	switch {
	case len(silent) > 0:
		return 0, "all voters answer: start or remove " + strings.Join(silent, ", ")
	case len(closed) > 0 && open <= len(voters)/2:
		return 0, "more voters run their replicas: repair " + strings.Join(closed, ", ") + ", or see `metaq cluster recover`"
	}
	return newest.Term, ""
}

// RecordRepair adds a repair to the node's record, which [Node.Run] saves soon. It does not block.
func (n *Node) RecordRepair(repair noderecord.Repair) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := *n.record.Load()
	r.Repairs = r.Repairs.With(repair)
	n.record.Store(&r)
}

// Repairs returns what this node has repaired.
func (n *Node) Repairs() noderecord.Repairs { return n.record.Load().Repairs }

// recentRepairs computes Status.Repairs.
func recentRepairs(found map[uint64]surveyResult) (all []noderecord.Repair) {
	for _, s := range found {
		for _, r := range s.Repairs.Recent(time.Now()) {
			r.Node = s.address
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b noderecord.Repair) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Part, b.Part))
	})
	return all
}
