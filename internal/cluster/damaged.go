package cluster

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// DiscardDamaged deletes a replica that could not be opened because of [shard.ErrNeedsSnapshot], so that it is copied. It first waits until
// another node leads the shard, which then has every committed entry. Until then the log here may be the only good copy.
func (n *Node) DiscardDamaged(ctx context.Context, name string, o shard.Options, cause error) error {
	leads := func(s sighting) bool {
		return n.obstacle(&s) == nil && s.Self.ID != n.Self().ID && s.replica(name).Leading
	}
	for !slices.ContainsFunc(n.survey(ctx, n.everywhere()...), leads) {
		n.opts.Throttled.Warn("a damaged replica waits until another node leads its shard: start the other nodes, or see `metaq cluster recover`",
			"shard", name, "error", cause)
		if !period.Sleep(ctx, urgentSurvey) {
			return context.Cause(ctx)
		}
	}
	n.opts.Log.Warn("a damaged replica is deleted, and copied from another node", "shard", name, "error", cause)
	return shard.Discard(o)
}
