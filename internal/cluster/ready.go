package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// Only a leader knows whether a follower is in sync, so a node's readiness depends on the leaders' reports. A report is valid for
// forgetTime, which is longer than an election.

// leadTime is how long a starting node that is otherwise ready waits for all shards to have leaders, and for the preferred nodes to lead.
const leadTime = 5 * time.Second

// verdict is a leader's latest confirmation that this node's replica is in sync.
type verdict struct {
	term uint64
	at   time.Time
}

// recordVerdicts records whether another node finds this node in sync, in the shards that the other node leads. REQUIRES: mu held.
func (n *Node) recordVerdicts(s *state) {
	self, now := n.Self().ID, time.Now()
	for _, r := range n.attached() {
		leader := s.replica(r.name)
		if !leader.Leading {
			continue
		}
		if r.expected == 0 || leader.Applied < r.expected {
			r.expected = leader.Applied
		}
		if leader.has(self) && !slices.Contains(leader.Trailing, self) {
			r.verdict = verdict{leader.Term, now}
		} else if r.verdict.term == leader.Term {
			r.verdict = verdict{}
		}
	}
}

// inSync reports whether this node has a replica of a shard that a leader has recently found in sync.
func (n *Node) inSync(shard string) bool {
	r := n.attachedReplica(shard)
	if r == nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Since(r.verdict.at) <= forgetTime
}

// kept names the shards of which this node should have a replica.
func (n *Node) kept(l placement.Layout) []string {
	names := []string{n.control.name}
	for i := 1; i < len(l.Shards); i++ {
		if n.Keeps(l, &l.Shards[i]) {
			names = append(names, l.Shards[i].Name)
		}
	}
	return names
}

// CaughtUp returns an error if this node trails a live leader in some shard. A shard without a leader is no error, because that would take
// all nodes out of a load balancer.
func (n *Node) CaughtUp() error {
	v, own := n.view.Load(), n.state()
	for _, name := range n.kept(n.opts.Layout()) {
		id, _ := v.namedLeader(name)
		if id == 0 && own.replica(name).Leader == 0 || n.inSync(name) {
			continue
		}
		leader, heard := v.peers[id]
		switch {
		case own.Failed[name] != "":
			return fmt.Errorf("its replica of shard %s has failed: %s", name, own.Failed[name])
		case !heard:
			return fmt.Errorf("it does not reach the leader of shard %s", name)
		default:
			return fmt.Errorf("it trails the leader of shard %s, and has %d %% of its log", name, own.percentOf(name, leader.replica(name)))
		}
	}
	return nil
}

// RecordFailure records, for operators and other nodes, why this node's replica of a shard is closed. A nil error clears the failure.
func (n *Node) RecordFailure(shard string, err error) {
	defer n.Refresh()
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		delete(n.failed, shard)
	} else {
		n.failed[shard] = err.Error()
	}
}

// Failures returns the errors recorded by [Node.RecordFailure], by shard.
func (n *Node) Failures() map[string]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.failed)
}

// matchesLayout reports whether all replicas that this node should have are serving, and whether all shards have leaders, with this node
// leading the shards that prefer it.
func (n *Node) matchesLayout() (replicas, leads bool) {
	l, v, own := n.opts.Layout(), n.view.Load(), n.state()
	replicas = own.serves() && own.Admitted && n.inSync(n.control.name) &&
		(len(l.Shards) > 0 || own.FirstShards < 2) && (len(l.Shards) == 0 || (l.Sparse() || len(own.Shards) == len(l.Shards)-1) && n.layoutIsCurrent(l))
	leads = v.heardByAll(own.Self.ID)
	for i := range l.Shards {
		s := &l.Shards[i]
		id, _ := v.namedLeader(s.Name)
		if r := own.forShard(s.Name); i > 0 && n.Keeps(l, s) && (id != 0 || r.Leader != 0 || r.LogEnd == 0 && n.electionObstacle(v, s) == "") {
			replicas = replicas && r.serves() && n.inSync(s.Name)
		}
		leads = leads && id != 0 && (s.Preferred != own.Self.Address || id == own.Self.ID)
	}
	return replicas, leads
}

// watchReadiness closes n.ready once the node is ready, unless ctx ends first.
func (n *Node) watchReadiness(ctx context.Context) {
	for since := time.Now(); period.Sleep(ctx, retryPause); {
		if replicas, leads := n.matchesLayout(); !replicas {
			since = time.Now()
		} else if leads || time.Since(since) > leadTime {
			close(n.ready)
			return
		}
	}
}

// AwaitReady returns when [Node.Ready] is closed or ctx ends. It also returns if a node of Options.Join is not running, because the caller
// may be about to start that node.
func (n *Node) AwaitReady(ctx context.Context) {
	down := func(s surveyResult) bool { return errors.Is(s.err, syscall.ECONNREFUSED) }
	for !slices.ContainsFunc(n.survey(ctx, n.joinAddresses()...), down) {
		select {
		case <-n.ready:
			return
		case <-ctx.Done():
			return
		case <-time.After(urgentSurvey):
		}
	}
}

// WaitReason returns what the node is waiting for in Form or Copy, or "".
func (n *Node) WaitReason() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if bytes := n.copied[n.control.name]; bytes > 0 {
		return fmt.Sprintf("it copies shard %s, and has %.1f MiB of it", n.control.name, float64(bytes)/(1<<20))
	}
	if cause := n.failed[n.control.name]; cause != "" {
		return cause
	}
	var problems []string
	for _, address := range slices.Sorted(maps.Keys(n.problems)) {
		problems = append(problems, address+": "+n.problems[address])
	}
	if len(problems) == 0 && n.record.Load().Cluster != "" {
		return ""
	}
	return strings.Join(append([]string{"it waits for its cluster"}, problems...), "; ")
}
