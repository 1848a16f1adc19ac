package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/discovery"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// retryPause is the polling interval while the node waits for a condition.
const retryPause = 100 * time.Millisecond

// maxID keeps ids exact in every reader of JSON.
const maxID = 1 << 53

// Form waits until the node belongs to a cluster, and returns the record with which to open the control shard. An existing member needs no
// other node for this, and a new node needs one member. If there is no member, all nodes of Options.Join must answer. A problem that
// waiting cannot resolve is an error, and leaves the data unchanged.
func (n *Node) Form(ctx context.Context) (noderecord.Record, error) {
	r, step := n.record.Load(), n.resume
	switch {
	case r.Fenced:
		return noderecord.Record{}, ErrFenced
	case r.Cluster == "" && r.Self.Learner && n.opts.HasData:
		return noderecord.Record{}, errLearnerFounds
	case r.Cluster == "":
		step = n.enter
		n.opts.Log.Info("looking for the cluster; a new one forms when all nodes answer", "join", strings.Join(n.opts.Join, ","))
		if err := n.commit(func(r *noderecord.Record) { r.Self.ID = cmp.Or(r.Self.ID, 1+mathrand.Uint64N(maxID)) }); err != nil {
			return noderecord.Record{}, err
		}
	case r.Opened && !n.opts.HasData && !n.confirmsSettings(ctx): // otherwise the shard is copied
		return noderecord.Record{}, errors.New("the data folder belongs to a cluster, but holds no such shard: correct --shard, or start the other nodes, which then provide a new copy")
	case !n.usesDiscovery() && !slices.Contains(n.opts.Join, r.Self.Address):
		return noderecord.Record{}, fmt.Errorf("the data folder is that of node %s, which --join does not name: add it, or run `metaq cluster rejoin` on the folder to join at a new address", r.Self.Address)
	}
	for {
		if done, err := step(ctx); err != nil {
			return *n.record.Load(), err
		} else if done {
			err = n.finishTakeover(ctx)
			return *n.record.Load(), err
		}
		if !period.Sleep(ctx, retryPause) {
			return noderecord.Record{}, context.Cause(ctx)
		}
	}
}

// confirmsSettings reports whether another node of the cluster runs with this node's shared settings, such as the name of the control shard.
func (n *Node) confirmsSettings(ctx context.Context) bool {
	return slices.ContainsFunc(n.survey(ctx, n.allAddresses()...), func(s surveyResult) bool { return n.obstacle(&s) == nil })
}

func copyError(address string) error {
	return fmt.Errorf("the data folder is that of node %s, which is another process: a node's id cannot be used twice, so give this one a new data folder", address)
}

// resume makes sure that the folder's address leads to this process: a copy elsewhere must never vote.
func (n *Node) resume(ctx context.Context) (done bool, err error) {
	s := n.survey(ctx, n.Self().Address)[0]
	switch {
	case s.err != nil:
		n.report(s.address, fmt.Errorf("this data folder is that node's, and runs only at its address; check --bind and --broker-port: %w", s.err))
		return false, nil
	case s.Process != n.process:
		return false, copyError(s.address)
	}
	return true, nil
}

// enter joins the other nodes' cluster, or founds a cluster if this node is the one to do so.
func (n *Node) enter(ctx context.Context) (done bool, err error) {
	var tooFew error
	if n.usesDiscovery() {
		tooFew = n.discover(ctx)
		n.report(n.opts.Join[0], tooFew)
	}
	var answers, members []surveyResult
	for _, s := range n.survey(ctx, n.joinAddresses()...) {
		if s.err == nil && s.Cluster == "" {
			s.err = n.checkFounder(&s)
		}
		n.report(s.address, s.err)
		if s.err != nil {
			continue
		}
		answers = append(answers, s)
		if s.Cluster != "" {
			members = append(members, s)
		}
	}
	address, err := n.findSelf(answers)
	switch {
	case address == "":
		return false, err
	case n.record.Load().Rejoin != nil:
		return n.rejoin(ctx, address, members)
	case len(members) > 0:
		return n.adopt(address, members)
	case len(answers) == len(n.joinAddresses()) && tooFew == nil:
		return n.found(address, answers)
	}
	return false, nil
}

// rejoin looks for the node's cluster, or its successor, also at the addresses that the node has known. seen are the members that --join names.
func (n *Node) rejoin(ctx context.Context, address string, seen []surveyResult) (done bool, err error) {
	j := n.record.Load().Rejoin
	others := slices.DeleteFunc(slices.Clone(j.Addresses), func(a string) bool { return slices.Contains(n.joinAddresses(), a) })
	seen = slices.DeleteFunc(append(seen, n.survey(ctx, others...)...), func(s surveyResult) bool { return s.err != nil || s.Fenced || !j.Accepts(&s.Record) })
	if len(seen) == 0 {
		n.opts.Throttled.Warn("this node waits for a member of its cluster, and founds no other: start one, or add its address to --join", "known", strings.Join(j.Addresses, ","))
		return false, nil
	}
	return n.adopt(address, seen)
}

// checkFounder returns an error if a cluster cannot be founded together with the surveyed node.
func (n *Node) checkFounder(s *surveyResult) error {
	if s.Self.ID == 0 {
		return errStarting
	}
	plan := func(s *state) Shared {
		return Shared{"join": strings.Join(s.Join, ","), "shards": strconv.Itoa(s.WantedShards)}
	}
	return cmp.Or(n.check(s.Self, s.Shared), plan(n.state()).check(plan(&s.state)))
}

// findSelf returns the address at which this process has answered, if any.
func (n *Node) findSelf(answers []surveyResult) (address string, err error) {
	for i, s := range answers {
		for _, o := range answers[:i] {
			switch {
			case o.Process == s.Process:
				return "", fmt.Errorf("%s and %s are the same node: name each one once in --join", o.address, s.address)
			case o.Self.ID == s.Self.ID:
				return "", fmt.Errorf("%s and %s have copies of one data folder: give one of them a new one", o.address, s.address)
			}
		}
		if s.Process == n.process {
			address = s.address
		}
	}
	switch {
	case address != "" || len(answers) < len(n.joinAddresses()):
	case n.usesDiscovery():
		n.opts.Throttled.Warn("the name in --join does not stand for this node yet", "join", n.opts.Join[0])
	default:
		return "", errors.New("no address of --join leads to this node: add its own host and broker port")
	}
	return address, nil
}

// adopt joins the cluster of the members in seen. Members of a cluster that was recovered elsewhere are ignored, because they are about to
// stop.
func (n *Node) adopt(address string, seen []surveyResult) (done bool, err error) {
	members := slices.DeleteFunc(slices.Clone(seen), func(s surveyResult) bool {
		return slices.ContainsFunc(seen, func(o surveyResult) bool { return slices.Contains(o.Former, s.Cluster) })
	})
	for _, s := range members {
		if s.Cluster != members[0].Cluster {
			return false, fmt.Errorf("%s and %s belong to different clusters: correct --join", members[0].address, s.address)
		}
		if m, ok := s.Find(n.Self().ID); ok && m.Address != address {
			return false, copyError(m.Address)
		}
	}
	if n.opts.HasData {
		return false, fmt.Errorf("this node has data of its own, and %s belongs to a cluster already: logs cannot be merged, so keep this data folder, and join with a new one", members[0].address)
	}
	i := slices.IndexFunc(members, func(s surveyResult) bool { return s.Opened }) // only then is the size of the segments known
	if i < 0 {
		return false, nil
	}
	s := members[i]
	if err := n.check(s.Self, s.Shared); err != nil {
		return false, fmt.Errorf("node %s: %w", s.address, err)
	}
	n.learn(s.Self, s.Known)
	n.opts.Log.Info("joining the cluster", "through", s.address, "as", address)
	return true, n.commit(func(r *noderecord.Record) {
		r.Self.Address, r.Cluster, r.Founders, r.SegmentBytes, r.FirstShards = address, s.Cluster, s.Founders, s.SegmentBytes, s.FirstShards
		r.FirstFormat, r.Former, r.Takeovers, r.Rejoin = s.FirstFormat, s.Former, s.Takeovers, nil
	})
}

// found creates a new cluster if this node has the data or, if no node has data, the first address. A node with data is the only voter
// until other nodes have copied the data.
func (n *Node) found(address string, all []surveyResult) (done bool, err error) {
	if i := slices.IndexFunc(all, func(s surveyResult) bool { return s.Rejoin != nil }); i >= 0 {
		n.opts.Throttled.Warn("no cluster is founded, because a node of --join belongs to one: add a member of that to --join", "node", all[i].address)
		return false, nil
	}
	founders := slices.DeleteFunc(slices.Clone(all), func(s surveyResult) bool { return !s.HasData })
	switch len(founders) {
	case 0:
		if founders = slices.DeleteFunc(slices.Clone(all), func(s surveyResult) bool { return s.Self.Learner }); len(founders) == 0 {
			return false, errLearnerFounds
		}
	case 1:
	default:
		if n.opts.HasData {
			err = fmt.Errorf("%s and %s both have data: logs cannot be merged, so choose one. Keep the data folders of the others, and start them with new ones", founders[0].address, founders[1].address)
		}
		return false, err
	}
	shards, err := n.firstShards(founders)
	if err := cmp.Or(err, checkRegions(founders)); err != nil {
		n.opts.Throttled.Error("the cluster cannot be founded", "error", err)
		return false, nil // a node that ended would keep the others from saying why
	}
	if founders[0].address != address {
		return false, nil
	}
	var ids []uint64
	for _, s := range founders {
		s.Self.Address, ids = s.address, append(ids, s.Self.ID)
		n.learn(s.Self, nil)
	}
	n.opts.Log.Info("founding the cluster", "as", address)
	return true, n.commit(func(r *noderecord.Record) {
		r.Self.Address, r.Cluster, r.Founders, r.FirstShards, r.FirstFormat = address, rand.Text(), ids, shards, formatOfFounders(founders)
	})
}

// firstShards computes Record.FirstShards. A cluster that is founded on existing data keeps its single shard.
func (n *Node) firstShards(founders []surveyResult) (int, error) {
	limit := placement.FewShards
	if formatOfFounders(founders) >= entry.FormatScaleOut && n.opts.Scaling != nil && n.opts.Scaling(true).ScaleOut {
		limit = placement.MaxShards
	}
	switch shards := cmp.Or(n.opts.Shards, min(len(founders), limit)); {
	case shards == 1 || slices.ContainsFunc(founders, func(s surveyResult) bool { return s.HasData }):
		return 0, nil
	case shards > limit:
		return 0, fmt.Errorf("shards is %d, and more than %d need scale-out and this release on all nodes", shards, limit)
	default:
		return shards, nil
	}
}

// usesDiscovery reports whether Options.Join is one DNS name for all nodes.
func (n *Node) usesDiscovery() bool { return len(n.opts.Join) == 1 }

// joinAddresses returns the addresses that Options.Join resolves to, in order.
func (n *Node) joinAddresses() []string { return *n.join.Load() }

// discover looks up the nodes in DNS, and returns an error if they are not enough to found a cluster.
func (n *Node) discover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, wire.OpenTime)
	defer cancel()
	addresses, err := discovery.Lookup(ctx, n.opts.Resolver, n.opts.Join[0])
	if err != nil {
		return err
	}
	n.join.Store(&addresses)
	if len(addresses) < n.opts.Nodes {
		return fmt.Errorf("it stands for %d nodes, and a new cluster waits for %d (join-nodes): publish also those that are not ready", len(addresses), n.opts.Nodes)
	}
	return nil
}
