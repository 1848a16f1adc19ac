package console

import (
	"slices"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// repairedParts has the display texts of what a node can repair.
var repairedParts = map[string]kit.Phrase{
	"log": "A part of the log", "views": "The views", "vote": "The term and vote", "replica": "The whole replica", "record": "The node's record",
}

// repairs lists what the nodes have repaired, the most recent first.
func (v *view) repairs(status *health.Status) ui.Block {
	if len(status.Repairs) == 0 {
		return nil
	}
	return v.Card("Repairs", v.repairTable(status))
}

func (v *view) repairTable(status *health.Status) *ui.Table {
	list := slices.Clone(status.Repairs)
	slices.Reverse(list)
	t := v.Table("Node", "Shard", "What was repaired", "Repairs", "Restored data", "Last repair")
	for _, r := range kit.Paged(v.Kit, t, "repairs", kit.CardRows, list) {
		restored := ""
		if r.Bytes > 0 {
			restored = kit.Size(float64(r.Bytes))
		}
		t.Add(kit.Mono(r.Node), kit.Text(r.Shard), kit.Text(v.Named(repairedParts, r.Part)).WithNote(r.Cause), kit.Number(r.Count), kit.Figure(restored), v.When(r.Time))
	}
	return t
}
