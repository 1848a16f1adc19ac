package cluster

import (
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Scaling contains the settings for large clusters.
type Scaling struct {
	ScaleOut      bool
	RebuildAfter  time.Duration // 0: never
	RebuildShards int           // at a time
}

// scaling returns the settings, as far as all members can follow them.
func (n *Node) scaling() Scaling {
	if n.opts.Scaling == nil || n.CheckFormat(entry.FormatScaleOut) != nil {
		return Scaling{}
	}
	return n.opts.Scaling(n.record.Load().FirstFormat >= entry.FormatScaleOut)
}

// ScalesOut reports whether the cluster follows the rules for large clusters, or will once it is large. It may be called only after
// [Node.Attach].
func (n *Node) ScalesOut() bool { return n.opts.Layout().ScaleOut || n.scaling().ScaleOut }

// maxShards returns how many shards the cluster may have with its present settings.
func (n *Node) maxShards() int {
	if n.ScalesOut() {
		return placement.MaxShards
	}
	return placement.FewShards
}

// checkShardCount refuses a number of shards that the cluster cannot have.
func (n *Node) checkShardCount(shards int) error {
	switch {
	case shards < 0 || shards > placement.MaxShards:
		return fmt.Errorf("1 to %d shards are possible, not %d", placement.MaxShards, shards)
	case shards <= n.maxShards():
		return nil
	}
	if err := n.CheckFormat(entry.FormatScaleOut); err != nil {
		return fmt.Errorf("more than %d shards: %w", placement.FewShards, err)
	}
	return fmt.Errorf("more than %d shards need the setting scale-out=on", placement.FewShards)
}

// formatOfFounders computes Record.FirstFormat.
func formatOfFounders(founders []surveyResult) int {
	format := newestFormat(founders[0].Self)
	for _, s := range founders {
		format = min(format, newestFormat(s.Self))
		if s.HasData {
			return 0
		}
	}
	return format
}
