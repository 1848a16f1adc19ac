package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

// CheckAlone makes sure that no other node of a record's cluster answers.
func CheckAlone(ctx context.Context, r noderecord.Record, secret string) error {
	n := New(Options{Record: r, Secret: secret})
	defer n.end()
	for _, s := range n.survey(ctx, n.allAddresses()...) {
		switch {
		case errors.Is(s.err, handshake.ErrSecret), errors.Is(s.err, handshake.ErrNoSecret):
			return fmt.Errorf("%s runs, and may be a node of this cluster: %w", s.address, s.err)
		case s.Cluster == r.Cluster:
			return fmt.Errorf("node %s still runs. A cluster with a majority needs no recovery: see `metaq cluster status`. Else stop all its nodes first", s.address)
		case slices.Contains(s.Former, r.Cluster):
			return fmt.Errorf("the cluster was recovered already, and runs on %s: run `metaq cluster salvage` on this folder, and then `metaq cluster rejoin`", s.address)
		}
	}
	return ctx.Err()
}
