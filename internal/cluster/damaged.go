package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// leaderSearchTime is how long a damaged replica looks for a leader to copy from.
const leaderSearchTime = 3 * time.Second

// DiscardDamaged deletes a replica that could not be opened because of [shard.ErrNeedsSnapshot], so that it is copied. It first waits until
// another node leads the shard, which then has every committed entry. Until then the log here may be the only good copy.
// If no leader appears, the caller is to open the replica again: the disk may have failed only for a while, and the shard may need this vote.
func (n *Node) DiscardDamaged(ctx context.Context, name string, o shard.Options, cause error) (discarded bool, err error) {
	leads := func(s surveyResult) bool {
		return n.obstacle(&s) == nil && s.Self.ID != n.Self().ID && s.replica(name).Leading
	}
	for end := time.Now().Add(leaderSearchTime); !slices.ContainsFunc(n.survey(ctx, n.allAddresses()...), leads); {
		n.opts.Throttled.Warn("a damaged replica waits until another node leads its shard: start the other nodes, or see `metaq cluster recover`",
			"shard", name, "error", cause)
		if !period.Sleep(ctx, urgentSurvey) || time.Now().After(end) {
			return false, context.Cause(ctx)
		}
	}
	n.opts.Log.Warn("a damaged replica is deleted, and copied from another node", "shard", name, "error", cause)
	return true, shard.Discard(o)
}
