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
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// A shard that can no longer elect a leader is recovered by a fork: the layout names one replica as the source, which becomes the only
// voter. The other nodes quarantine their replicas and copy the source. Streams carry the fork number, so a replica of the old history
// never connects to a replica of the new one.

// forkFormat is the data format of a layout with a fork. An older release would take its old replica for one of the fork.
const forkFormat = 6

// dropSuperseded removes the replicas that a fork has given up from the state of a node that has not noticed yet.
func (s *state) dropSuperseded(l placement.Layout) {
	for _, shard := range l.Shards {
		if shard.Fork > 0 && s.Shards[shard.Name].Fork < shard.Fork {
			delete(s.Replicas, shard.Name)
		}
	}
}

func (n *Node) recoverShard(ctx context.Context, r wire.Request) (string, error) {
	l := n.opts.Layout()
	i := slices.Index(l.Names(), r.Shard)
	switch {
	case r.Shard == n.control.name:
		return "", fmt.Errorf("%s has a leader, so it needs no recovery. Without one, stop all nodes and run `metaq cluster recover DIR`", r.Shard)
	case i < 0:
		return "", fmt.Errorf("there is no shard %s: name one of %s", r.Shard, strings.Join(l.Grow(n.control.name, 1).Names(), ", "))
	}
	found := n.surveyMembers(ctx, n.state())
	status := n.shardStatus(r.Shard, n.newest(&l.Shards[i], found), found)
	switch {
	case status.Leader != "" && r.Again:
		return fmt.Sprintf("%s is led by %s", r.Shard, status.Leader), nil
	case status.Leader != "":
		return "", fmt.Errorf("%s is led by %s, so it needs no recovery: see `metaq cluster status`", r.Shard, status.Leader)
	case n.electionObstacle(viewOf(found), &l.Shards[i]) == "":
		return "", fmt.Errorf("enough replicas of %s run to elect a leader, so it needs no recovery: see `metaq cluster status` for broken links and full disks", r.Shard)
	}
	source, err := chooseSource(r, found)
	if err != nil {
		return "", err
	}
	if err := n.CheckFormat(forkFormat); err != nil { // a node cannot be removed while one of its shards has no leader
		return "", fmt.Errorf("%w. If that node is gone for good, stop all nodes and run `metaq cluster recover DIR` instead", err)
	}
	next := n.fork(l, i, source, found)
	statement := describeFork(&next.Shards[i], status, found)
	if r.DryRun {
		return outcome(statement, "%s would be recovered", r.Shard), nil
	}
	if err := n.saveFork(ctx, l, next); err != nil {
		return "", err
	}
	for period.Sleep(ctx, retryPause) {
		v := n.view.Load()
		if id, _ := v.leader(r.Shard); id != 0 && v.peers[id].replica(r.Shard).Leading {
			return outcome(statement, "%s is recovered", r.Shard), nil
		}
	}
	return "", fmt.Errorf("the recovery of %s has begun, but it has no leader yet: see `metaq cluster status`", r.Shard)
}

// viewOf builds a view from the nodes that have answered a survey.
func viewOf(found map[uint64]surveyResult) *view {
	v := &view{peers: map[uint64]peer{}}
	for id, s := range found {
		if s.err == nil {
			v.peers[id] = peer{state: &s.state}
		}
	}
	return v
}

// chooseSource returns the node that the request names, or else the node with the most complete log; 0 if no replica is open.
func chooseSource(r wire.Request, found map[uint64]surveyResult) (source uint64, err error) {
	var best replicaState
	for id, s := range found {
		if (s.err == nil || errors.Is(s.err, errStarting)) && s.opening(r.Shard) && (r.Node == "" || r.Node == s.address) {
			return 0, errOpening(s.address)
		}
		replica := s.replica(r.Shard)
		if s.err != nil || len(replica.Voters) == 0 || r.Node != "" && r.Node != s.address {
			continue
		}
		if source == 0 || cmp.Or(cmp.Compare(replica.LastTerm, best.LastTerm), cmp.Compare(replica.LogEnd, best.LogEnd), cmp.Compare(source, id)) > 0 {
			source, best = id, replica
		}
	}
	if source == 0 && r.Node != "" {
		return 0, fmt.Errorf("%s has no open replica of %s: name a node that `metaq cluster status` shows with one", r.Node, r.Shard)
	}
	return source, nil
}

// fork returns the layout in which shard i continues from the source's log, or starts empty if there is no source. Nodes that are up
// replace the nodes that are down.
func (n *Node) fork(l placement.Layout, i int, source uint64, found map[uint64]surveyResult) placement.Layout {
	next := l.Clone()
	s := &next.Shards[i]
	rank := func(address string) int {
		id := n.voterAt(address)
		switch seen, member := found[id]; {
		case id == source:
			return 0
		case !member || seen.err != nil:
			return 3
		case slices.Contains(s.Nodes, address):
			return 1
		}
		return 2
	}
	nodes := n.hosts(l)
	slices.SortStableFunc(nodes, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	if len(nodes) > 0 {
		up := slices.DeleteFunc(slices.Clone(nodes), func(address string) bool { return rank(address) == 3 })
		if len(up) < placement.Replicas {
			up = nodes[:min(len(nodes), placement.Replicas)]
		}
		s.Preferred, s.Nodes = nodes[0], slices.Sorted(slices.Values(l.Pick(up)))
	}
	n.foundShard(s)
	if source != 0 {
		s.Founders = []uint64{source}
	}
	s.Fork, s.Source = s.Epoch, source
	return next
}

// describeFork says what a fork keeps, and what may be missing.
func describeFork(s *placement.Shard, before health.ShardStatus, found map[uint64]surveyResult) []string {
	lines := []string{"no node that runs has an open replica, so it begins empty: ALL its messages are missing"}
	source := found[s.Source]
	if s.Source != 0 {
		r := source.replica(s.Name)
		lines = []string{fmt.Sprintf("it goes on with the log of %s, which ends at position %d in term %d: whatever was acknowledged after that is missing",
			source.address, r.LogEnd, r.LastTerm)}
	}
	for _, node := range before.Nodes {
		if !node.Up {
			lines = append(lines, fmt.Sprintf("the disk of %s may have more: %s", node.Address, node.Problem))
		}
	}
	return append(lines,
		"consumers may get messages again, new messages take the offsets of missing ones, and sends that were never acknowledged may appear",
		fmt.Sprintf("it is kept on %s; other replicas are set aside in the folder %s+abandoned-%d of their nodes", strings.Join(s.Nodes, ", "), s.Name, s.Fork))
}

func (n *Node) saveFork(ctx context.Context, old, next placement.Layout) error {
	if err := n.RequireFormat(forkFormat); err != nil {
		return err
	}
	return n.replaceLayout(ctx, old, next)
}

// neverCommitted reports whether a shard waits for the vote of a founder that is no longer a member, while the other founders, a majority,
// have empty logs. Founders wait for all votes after a power cut, or in a folder that an older release has started.
func (n *Node) neverCommitted(v *view, s *placement.Shard) bool {
	members, empty, gone := n.control.state().members(), 0, 0
	for _, id := range s.Founders {
		p, up := v.peers[id]
		switch {
		case !slices.Contains(members, id):
			gone++
		case up && p.replica(s.Name).InDoubt && p.replica(s.Name).LogEnd == 0 && p.replica(s.Name).Leader == 0:
			empty++
		default:
			return false
		}
	}
	return gone > 0 && empty > gone
}

// refound founds again the shards that have never committed an entry and never will. suspects records since when each shard has appeared
// so.
func (n *Node) refound(ctx context.Context, l placement.Layout, v *view, suspects map[string]time.Time) error {
	for i := 1; i < len(l.Shards); i++ {
		name := l.Shards[i].Name
		switch id, _ := v.namedLeader(name); {
		case id != 0 || !n.neverCommitted(v, &l.Shards[i]):
			delete(suspects, name)
		case suspects[name].IsZero():
			suspects[name] = time.Now()
		case time.Since(suspects[name]) > 2*forgetTime: // every state in the view is newer than the founder's last vote
			delete(suspects, name)
			return n.saveFork(ctx, l, n.fork(l, i, 0, n.surveyMembers(ctx, n.state())))
		}
	}
	return nil
}
