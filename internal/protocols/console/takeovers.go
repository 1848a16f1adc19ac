package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// takeovers shows where the history has forked, and what was salvaged. Most clusters have none.
func (v *view) takeovers() ui.Block {
	all, err := v.Topology.Takeovers(v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	if len(all) == 0 {
		return nil
	}
	t := v.Table("Taken over", "Shard", "Log kept from", "Fork position", "Missing after", "Salvaged messages")
	for _, over := range all {
		for _, f := range over.Forks {
			salvaged := v.Badge(ui.Warn, "Not yet")
			if s, ok := over.Salvaged[f.Shard]; ok {
				salvaged = kit.Number(s.Messages)
			}
			t.Add(v.When(over.Time), kit.Text(f.Shard), kit.Mono(f.Source), kit.Number(f.Position), kit.Text(kit.Stamp(f.Written)), salvaged)
		}
	}
	card := v.Card("Takeovers", t)
	if last := &all[len(all)-1]; len(last.Unfenced()) > 0 && len(last.Salvaged) == 0 {
		card.Blocks = append(card.Blocks, ui.Notice{
			Tone: ui.Warn, Title: v.T("Some nodes of a former cluster have not been in reach since the takeover."),
			Facts: ui.Facts{v.Fact("May still serve", kit.Mono(strings.Join(last.Unfenced(), ", "))), v.Fact("Next step", kit.Mono("metaq cluster salvage"))},
		})
	}
	return card
}
