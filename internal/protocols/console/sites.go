package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// sites says which zones may fail, and how far standby regions are behind.
func (v *view) sites() (cards []ui.Block) {
	if zones := v.sample.Zones; len(zones) > 0 {
		t := v.Table("Zone", "Nodes", "State")
		for _, z := range zones {
			state := v.Badge(ui.Good, "May fail")
			if stops := strings.Join(z.Stops, ", "); stops != "" {
				state = v.Badge(ui.Warn, "Must not fail").Noting(v.T("These shards would stop: %s", stops))
			}
			t.Add(kit.Text(z.Name), kit.Mono(strings.Join(z.Nodes, ", ")), state)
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
