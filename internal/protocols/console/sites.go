package console

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// sites reports whether the loss of each zone is survived, and how far standby regions are behind.
func (v *view) sites(status *health.Status) (cards []ui.Block) {
	if len(status.Zones) > 0 {
		t := v.Table("Zone", "Nodes", "State")
		for _, z := range status.Zones {
			t.Add(kit.Text(z.Name), kit.Mono(strings.Join(z.Nodes, ", ")), v.zoneState(status, z))
		}
		cards = append(cards, v.Card("Zones", t))
	}
	if standby := v.sample.Standby; len(standby) > 0 {
		t := v.Table("Region", "Node", "Shard", "Behind")
		for _, x := range kit.Paged(v.Kit, t, "standby", kit.CardRows, standby) {
			t.Add(kit.Text(x.Region), kit.Mono(x.Node), kit.Text(x.Shard), v.Age(x.Lag.Milliseconds()))
		}
		cards = append(cards, v.Card("Standby regions", v.Note("The active region is %s.", v.sample.Region), t))
	}
	return cards
}

func (v *view) zoneState(status *health.Status, z health.ZoneStatus) ui.Cell {
	var down []string
	for _, n := range status.Nodes {
		if !n.Up && slices.Contains(z.Nodes, n.Address) {
			down = append(down, n.Address)
		}
	}
	switch {
	case z.Down:
		return v.Badge(ui.Bad, "Down")
	case !z.MayFail:
		return v.Badge(ui.Warn, "Must not fail").WithNote(v.T("These shards would stop: %s", strings.Join(z.Stops, ", ")))
	case down != nil:
		return v.Badge(ui.Warn, "Partly down").WithNote(v.T("These nodes did not answer: %s", strings.Join(down, ", ")))
	}
	return v.Badge(ui.Good, "Loss is survived")
}
