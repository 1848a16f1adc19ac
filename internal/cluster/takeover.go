package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// A takeover has two steps on each survivor, and the record keeps both. First the node takes the new cluster's ID and closes its replicas; the other
// survivors see that and follow. Then each node learns where all closed logs end, and makes the same plan.

// ErrTakeover ends the Run of a node that is to be closed and opened again, as a member of a new cluster.
var ErrTakeover = errors.New("this node takes part in a takeover")

// Takeovers contains the callbacks that a node needs from its server during a takeover.
type Takeovers struct {
	// Inspect reads where the log of a replica ends. The replica has applied a position.
	Inspect func(shard string, applied int64) (takeover.End, error)
	// Regroup makes voters the members of a closed replica. If this node is not among the voters, its replica is deleted or, if the replica
	// was not running, quarantined.
	Regroup func(shard string, voters []uint64, ran bool) error
	// Stored lists the takeovers in the control shard. Fenced records there that a node of a former cluster is stopping. Both are called
	// only after Attach.
	Stored func() []takeover.Takeover
	Fenced func(ctx context.Context, cluster, address string) error
}

// Takeovers returns the takeovers that have led to this cluster, oldest first. It may be called only after [Node.Attach].
func (n *Node) Takeovers() []takeover.Takeover {
	if n.opts.Takeovers.Stored == nil {
		return nil
	}
	all := takeover.Merge(n.record.Load().Takeovers, n.opts.Takeovers.Stored())
	for i := range all {
		all[i].Rejoined = nil
		for _, m := range n.Members() {
			if slices.Contains(all[i].GivenUp, m.Address) {
				all[i].Rejoined = append(all[i].Rejoined, m.Address)
			}
		}
	}
	return all
}

func (n *Node) takeOver(ctx context.Context, r wire.Request) (string, error) {
	own := n.state()
	if !own.canTakeOver() {
		return "", errStarting
	}
	found := n.survey(ctx, n.allAddresses()...)
	t, err := chooseSurvivors(own, found)
	if err != nil {
		return "", err
	}
	ends, shards := make([]map[string]takeover.End, len(t.Nodes)), []string{n.control.name}
	for i, node := range t.Nodes {
		if err := n.peerAt(node.Address).Call(ctx, wire.Request{Op: wire.OpEnds}, &ends[i]); err != nil {
			return "", fmt.Errorf("%s does not tell where its logs end, so nothing was changed. Upgrade or stop that node, and try again: %w", node.Address, err)
		}
		shards = slices.AppendSeq(shards, maps.Keys(ends[i]))
	}
	planned, survivors := t, strings.Join(t.Addresses(), ", ")
	planned.Forks = t.Plan(ends)
	statement := planned.Statement(slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(shards, maps.Keys(own.Shards))))))
	if r.DryRun {
		return outcome(statement, "%s would take over", survivors), nil
	}
	if t.Time, t.By = time.Now().UTC().Truncate(time.Millisecond), r.By; t.By == "" && r.From.IsValid() {
		t.By = r.From.String()
	}
	if err := n.enterTakeover(t.ClusterID(own.Cluster), append(slices.Clone(own.Former), own.Cluster), t); err != nil {
		return "", err
	}
	time.AfterFunc(urgentSurvey, n.leave) // the answer goes first
	return outcome(statement, "%s take over", survivors), nil
}

func (s *state) canTakeOver() bool { return s.Pending != nil || len(s.Voters) > 0 }

// chooseSurvivors finds the members of a node's region that run. It refuses while the cluster can elect a leader.
func chooseSurvivors(own *state, found []surveyResult) (t takeover.Takeover, err error) {
	t.From = own.Cluster
	known, reached, certain := own.replicaState, map[uint64]bool{}, map[uint64]bool{}
	for _, s := range found {
		switch {
		case errors.Is(s.err, handshake.ErrSecret), errors.Is(s.err, handshake.ErrNoSecret):
			return t, fmt.Errorf("%s runs, and may be a node of this cluster: %w", s.address, s.err)
		case s.err == nil && s.Cluster == own.Cluster && s.Pending == nil && s.opensAny():
			return t, errOpening(s.address)
		case s.err != nil || s.Cluster != own.Cluster || !s.canTakeOver():
			continue
		case s.Term > known.Term || s.Term == known.Term && s.Applied > known.Applied:
			known = s.replicaState
		}
		for _, id := range s.Hears { // this node alone may be cut off
			if !reached[id] {
				reached[id], certain[id] = true, true
			}
		}
		reached[s.Self.ID], certain[s.Self.ID] = true, !s.InDoubt
		if s.Self.Address == s.address && s.Self.Region == own.Self.Region {
			t.Nodes = append(t.Nodes, takeover.Node{ID: s.Self.ID, Address: s.address})
		}
	}
	up := countOf(known.Voters, reached)
	if len(known.Voters) > 0 && canElect(known.Voters, reached, certain) && canElect(known.Outgoing, reached, certain) {
		return t, fmt.Errorf("%d of the cluster's %d voters are in reach, which can elect a leader, so nothing was changed. See `metaq cluster status`; "+
			"`metaq cluster switchover` moves the service without a loss", up, len(known.Voters))
	}
	if !t.Includes(own.Self.ID) {
		return t, fmt.Errorf("%s does not reach itself at that address", own.Self.Address)
	}
	for _, id := range known.members() {
		if m, ok := own.Find(id); ok && !t.Includes(id) {
			t.GivenUp = append(t.GivenUp, m.Address)
		}
	}
	if p := own.Pending; p != nil { // a survivor has failed meanwhile
		missing := slices.DeleteFunc(p.Addresses(), func(address string) bool { return slices.Contains(t.Addresses(), address) })
		if len(missing) == 0 {
			return t, errors.New("a takeover is under way, and all its nodes answer: see `metaq cluster status`")
		}
		t.From, t.GivenUp = p.From, slices.Concat(p.GivenUp, missing)
	}
	slices.Sort(t.GivenUp)
	return t, nil
}

func countOf(ids []uint64, set map[uint64]bool) int {
	return len(slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return !set[id] }))
}

// canElect reports whether the voters can elect a leader: all of them are reached, or a majority that is not in doubt.
func canElect(voters []uint64, reached, certain map[uint64]bool) bool {
	return countOf(voters, reached) == len(voters) || countOf(voters, certain) > len(voters)/2
}

// openReplicas returns the applied position of each open replica, for [takeover.Pending.Open].
func (n *Node) openReplicas() map[string]int64 {
	if p := n.record.Load().Pending; p != nil {
		return p.Open
	}
	open := map[string]int64{}
	for _, r := range n.attached() {
		open[r.name] = r.state().Applied
	}
	return open
}

// logEnds returns where the logs end of the replicas that were open when the takeover began.
func (n *Node) logEnds() (map[string]takeover.End, error) {
	ends := map[string]takeover.End{}
	for name, applied := range n.openReplicas() {
		end, err := n.opts.Takeovers.Inspect(name, applied)
		if err != nil {
			return nil, fmt.Errorf("read the log of %s: %w", name, err)
		}
		recorded := n.ShardRecord(name)
		end.Recovery, end.Epoch = recorded.Fork, recorded.Epoch
		ends[name] = end
	}
	return ends, nil
}

// enterTakeover performs the first step of a takeover. From then on, no node of the former cluster accepts a stream from this node.
func (n *Node) enterTakeover(cluster string, former []string, t takeover.Takeover) error {
	open := n.openReplicas()
	return n.commit(func(r *noderecord.Record) {
		if slices.Contains(former, r.Cluster) && !r.Fenced {
			r.Cluster, r.Former, r.Pending = cluster, former, &takeover.Pending{Takeover: t, Open: open}
			n.opts.Log.Warn("this node leaves its cluster in a takeover", "survivors", strings.Join(t.Addresses(), ","), "by", t.By)
		}
	})
}

// finishTakeover performs the second step of a takeover, if one is pending. It waits for the other survivors. REQUIRES: the replicas are
// closed.
func (n *Node) finishTakeover(ctx context.Context) error {
	for p := n.record.Load().Pending; p != nil; p = n.record.Load().Pending {
		if p.Ends == nil {
			ends, err := n.logEnds()
			if err != nil {
				return err
			}
			if err := n.commit(func(r *noderecord.Record) {
				r.Pending = &takeover.Pending{Takeover: r.Pending.Takeover, Open: p.Open, Ends: ends}
			}); err != nil {
				return err
			}
			continue
		}
		cluster := n.record.Load().Cluster
		t, err := n.agree(ctx, cluster, p.Takeover)
		if err == nil && t.Forks != nil {
			err = n.applyTakeover(cluster, t, p.Open)
		} else if err == nil && !period.Sleep(ctx, retryPause) {
			err = context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// agree returns the takeover with its forks, if all survivors have told where their logs end or one has its plan already.
func (n *Node) agree(ctx context.Context, cluster string, t takeover.Takeover) (takeover.Takeover, error) {
	var ends []map[string]takeover.End
	for i, s := range n.survey(ctx, t.Addresses()...) {
		if err := n.fence(&s); errors.Is(err, ErrFenced) {
			return t, err
		}
		switch joined := s.err == nil && s.Cluster == cluster && s.Self.ID == t.Nodes[i].ID; {
		case joined && s.Pending == nil && len(s.Takeovers) > 0:
			return s.Takeovers[len(s.Takeovers)-1], nil
		case joined && s.Pending != nil && s.Pending.Ends != nil:
			ends = append(ends, s.Pending.Ends)
			if i == 0 {
				t = s.Pending.Takeover // two operators may have started it
			}
			n.report(s.address, nil)
		case s.err != nil || s.Self.ID != t.Nodes[i].ID:
			n.report(s.address, fmt.Errorf("the takeover waits for it. If it is gone, repeat `metaq cluster takeover`: %w", cmp.Or(s.err, errReplaced)))
		}
	}
	if len(ends) == len(t.Nodes) {
		t.Forks = t.Plan(ends)
	}
	return t, nil
}

// applyTakeover gives the replicas their new members. It can be repeated after a crash.
func (n *Node) applyTakeover(cluster string, t takeover.Takeover, open map[string]int64) error {
	for _, f := range t.Forks {
		_, ran := open[f.Shard]
		if err := n.opts.Takeovers.Regroup(f.Shard, f.Voters, ran); err != nil {
			return fmt.Errorf("the takeover of shard %s goes on at the next start: %w", f.Shard, err)
		}
	}
	voters := t.Fork(n.control.name).Voters
	return n.commit(func(r *noderecord.Record) {
		if r.Cluster != cluster { // the command was repeated meanwhile
			return
		}
		r.Pending, r.Takeovers, r.Founders = nil, append(slices.Clone(r.Takeovers), t), voters
		r.Self.Learner, r.Promoted, r.Admitted = false, false, slices.Contains(voters, r.Self.ID)
		r.Shards = maps.Clone(r.Shards)
		for _, f := range t.Forks {
			if h, ok := r.Shards[f.Shard]; ok {
				h.Held = slices.Contains(f.Voters, r.Self.ID)
				r.Shards[f.Shard] = h
			}
		}
		n.opts.Log.Warn("this node is a member of a new cluster", "takeover", t.String())
	})
}
