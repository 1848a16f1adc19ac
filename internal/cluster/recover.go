package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/handshake"
)

// ErrFenced says that the node's cluster has been given up.
var ErrFenced = errors.New("this node's cluster was given up by `metaq cluster recover` on another node. Its data folder may have messages that the " +
	"recovered cluster lacks, so keep it; to join again, start with an empty one")

// CheckAlone makes sure that no other node of the cluster answers.
func (r *Record) CheckAlone(ctx context.Context, secret string) error {
	n := New(Options{Record: *r, Secret: secret})
	defer n.end()
	for _, s := range n.survey(ctx, n.everywhere()...) {
		switch {
		case errors.Is(s.err, handshake.ErrSecret), errors.Is(s.err, handshake.ErrNoSecret):
			return fmt.Errorf("%s runs, and may be a node of this cluster: %w", s.address, s.err)
		case s.Cluster == r.Cluster:
			return fmt.Errorf("node %s still runs. A cluster with a majority needs no recovery: see `metaq cluster status`. Else stop all its nodes first", s.address)
		case slices.Contains(s.Former, r.Cluster):
			return fmt.Errorf("the cluster was recovered already, and runs on %s: join it with an empty data folder", s.address)
		}
	}
	return ctx.Err()
}

// Secede makes the record that of the sole founder of a new cluster, which has some shards.
func (r *Record) Secede(held map[string]bool) {
	r.Former, r.Cluster, r.Founders, r.Known = append(r.Former, r.Cluster), rand.Text(), []uint64{r.Self.ID}, nil
	r.Self.Learner, r.Promoted, r.Fenced = false, false, false
	for name, h := range r.Shards {
		h.Held = held[name]
		r.Shards[name] = h
	}
}

// fence returns [ErrFenced], now and at every start, if a node was seen whose cluster has taken the place of this one's.
func (n *Node) fence(s *sighting) error {
	if !slices.Contains(s.Former, n.record.Load().Cluster) {
		return nil
	}
	return errors.Join(ErrFenced, n.commit(func(r *Record) { r.Fenced = true }))
}
