package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// spools returns the card of the network partitions during which nodes spooled messages, if there were any.
func (v *view) spools() ui.Block {
	if v.Spool == nil {
		return nil
	}
	r, err := v.Spool.Report(v.ctx, v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	if len(r.Partitions)+len(r.Discarded) == 0 {
		return nil
	}
	t := v.Table("First message", "Nodes", "Kept on the node", "Entered the topic", "Refused by the leader", "Damaged data", "Not delivered yet")
	for _, p := range kit.Paged(v.Kit, t, "spools", kit.CardRows, r.Partitions) {
		refused := kit.Number(p.Refused)
		if p.Refused > 0 {
			refused = refused.To(kit.With(at("messages"), "topic", spooled.RefusedTopic)).WithNote(strings.Join(p.Refusals(), "; "))
		}
		t.Add(v.When(p.Began), kit.Mono(strings.Join(p.Nodes, " ")), kit.Number(p.Kept), kit.Number(p.Delivered), refused, kit.Number(p.Lost), kit.Number(p.Waiting))
	}
	card := v.Card("Messages kept during partitions")
	if len(r.Partitions) > 0 {
		card.Blocks = append(card.Blocks, t)
	}
	for _, d := range r.Discarded {
		card.Blocks = append(card.Blocks, ui.Notice{
			Tone: ui.Bad, Title: v.T("Node %s was removed with its spool, so messages may be lost.", d.Node),
			Facts: ui.Facts{v.Fact("Time", v.When(d.Time)), v.Fact("Next step", kit.Mono("metaq cluster salvage"))},
		})
	}
	if len(r.Unreported) > 0 {
		card.Blocks = append(card.Blocks, ui.Notice{Tone: ui.Warn, Title: v.T("These nodes have not reported, and may have more messages: %s", strings.Join(r.Unreported, ", "))})
	}
	return card
}
