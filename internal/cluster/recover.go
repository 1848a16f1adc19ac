package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/takeover"
)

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

// Secede makes the record that of the sole founder of a new cluster, which has some shards. Their forks are kept for a salvage.
func (r *Record) Secede(held map[string]bool, forks ...takeover.Fork) {
	t := takeover.Takeover{From: r.Cluster, Time: time.Now().UTC(), Nodes: []takeover.Node{{ID: r.Self.ID, Address: r.Self.Address}}, Forks: forks, Complete: true}
	for _, m := range r.Known {
		t.GivenUp = append(t.GivenUp, m.Address)
	}
	if r.Pending != nil {
		t.From = r.Pending.From
	}
	r.Takeovers, r.Pending = append(r.Takeovers, t), nil
	r.Former, r.Cluster, r.Founders, r.Known = append(r.Former, r.Cluster), rand.Text(), []uint64{r.Self.ID}, nil
	r.Self.Learner, r.Promoted, r.Fenced = false, false, false
	for name, h := range r.Shards {
		h.Held = held[name]
		r.Shards[name] = h
	}
}
