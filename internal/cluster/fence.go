package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// ErrFenced means that this node's cluster has been replaced by a recovery or a takeover on other nodes.
var ErrFenced = errors.New("this node's cluster was given up by `metaq cluster recover` or `takeover` on other nodes. Its data folder may have messages " +
	"that the new cluster lacks, also in its spool: run `metaq cluster salvage` on it, and then `metaq cluster rejoin` to join the new cluster")

// fence reacts to a peer whose cluster has replaced this node's cluster. fence returns [ErrTakeover] if this node is one of the survivors.
// Otherwise it returns [ErrFenced], and so does every later start.
func (n *Node) fence(s *surveyResult) error {
	cluster := n.record.Load().Cluster
	if !slices.Contains(s.Former, cluster) {
		return nil
	}
	defer n.leave()
	if p, own := s.Pending, n.state(); p != nil && p.Includes(n.Self().ID) && own.canTakeOver() {
		if own.Pending == nil && own.opensAny() { // only open replicas take part, so the next survey enters the takeover
			return nil
		}
		return errors.Join(ErrTakeover, n.enterTakeover(s.Cluster, s.Former, p.Takeover))
	}
	return errors.Join(ErrFenced, n.recordFenced(cluster))
}

func (n *Node) recordFenced(cluster string) error {
	return n.commit(func(r *noderecord.Record) { r.Fenced = r.Fenced || r.Cluster == cluster })
}

// checkRefusal looks at once whether a member that refuses a stream has left the cluster.
func (n *Node) checkRefusal(ctx context.Context, id uint64, err error) {
	m, _ := n.Member(id)
	if errors.As(err, new(wire.Refusal)) {
		_ = n.fence(&n.survey(ctx, m.Address)[0]) // Run returns it
	}
}

// leave ends Run if the node's record shows that the node has left the cluster whose replicas are open.
func (n *Node) leave() {
	if r := n.record.Load(); n.control.shard.Load() != nil && (r.Pending != nil || r.Fenced) {
		n.left.end()
	}
}

// departureError returns the error of Run after this node has left the cluster. A fenced node first notifies all other nodes, because the nodes of its old cluster
// may be unable to reach the new cluster.
func (n *Node) departureError() error {
	r := n.record.Load()
	if r.Pending != nil && !r.Fenced {
		return ErrTakeover
	}
	ctx, cancel := context.WithTimeout(n.life, surveyTime)
	defer cancel()
	var telling sync.WaitGroup
	for _, address := range n.allAddresses() {
		telling.Go(func() {
			_ = n.peerAt(address).Call(ctx, wire.Request{Op: wire.OpFenced, Node: r.Self.Address, Cluster: r.Cluster}, new(string))
		})
	}
	telling.Wait()
	return ErrFenced
}

// handleFenced handles another node's notice that its cluster has been replaced.
func (n *Node) handleFenced(ctx context.Context, r wire.Request) error {
	switch own := n.state(); {
	case r.Cluster == "" || r.Node == own.Self.Address:
	case own.Cluster == r.Cluster && slices.Contains(own.Voters, own.Self.ID):
		for _, s := range n.survey(ctx, n.allAddresses()...) { // this node may be a survivor that has not noticed yet
			if err := n.fence(&s); errors.Is(err, ErrTakeover) || err == nil && slices.Contains(s.Former, r.Cluster) {
				return nil
			}
		}
		defer n.leave()
		return n.recordFenced(r.Cluster)
	case slices.Contains(own.Former, r.Cluster) && len(own.Voters) > 0 && n.opts.Takeovers.Fenced != nil:
		return n.opts.Takeovers.Fenced(ctx, r.Cluster, r.Node)
	}
	return nil
}
