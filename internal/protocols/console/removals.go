package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// removals is the card of the shards that are being removed, if there are any.
func (v *view) removals() ui.Block {
	waiting := v.Topology.Removals(v.caller)
	if len(waiting) == 0 {
		return nil
	}
	t := v.Table("Shard", "Waits for")
	for _, shard := range slices.Sorted(maps.Keys(waiting)) {
		t.Add(kit.Mono(shard), kit.Text(strings.Join(waiting[shard], "; ")))
	}
	return v.Card("Shards that are being removed", t)
}
