package console

import (
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// imports is the card of the brokers that are being imported, if there are any.
func (v *view) imports() ui.Block {
	all, err := v.Imports.Imports(v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	if len(all) == 0 {
		return nil
	}
	t := v.Table("Broker", "Phase", "Progress", "Lag", "Expired at the source", "Taken over", "Last report")
	var problems ui.Facts
	for _, i := range all { // no more than there are shards
		p, share := i.Progress, copiedShare(&i)
		t.Add(kit.Text(i.Shard).WithNote(i.Address), v.importPhase(&i), ui.Cell{Text: kit.Percent(share), Share: &share},
			kit.Number(p.Lag), kit.Number(p.Expired), kit.Number(p.Adopted), v.When(i.Reported))
		if p.Problem != "" {
			problems = append(problems, ui.Fact{Label: i.Shard, Value: kit.Prose(p.Problem)})
		}
	}
	card := v.Card("Imports", t)
	if len(problems) > 0 {
		card.Blocks = append(card.Blocks, ui.Notice{Tone: ui.Warn, Title: v.T("The importer reports a problem."), Facts: problems})
	}
	return card
}

// copiedShare returns the progress of an import in whole percent, rounded down so that 100 % means complete. It is 0 before the first
// report.
func copiedShare(i *importing.Import) float64 {
	switch p := i.Progress; {
	case p.Messages > 0:
		return min(max(math.Floor(100*float64(p.Messages-p.Lag)/float64(p.Messages))/100, 0), 1)
	case i.Phase == importing.Following && !i.Reported.After(i.Begun):
		return 0
	}
	return 1
}

func (v *view) importPhase(i *importing.Import) ui.Cell {
	switch i.Phase {
	case importing.Following:
		return v.Badge(ui.Neutral, "Following").WithNote(v.T("RocketMQ serves the clients"))
	case importing.Switching:
		return v.Badge(ui.Warn, "Switching").WithNote(v.T("Consumers wait"))
	case importing.Sweeping:
		return v.Badge(ui.Accent, "Sweeping").WithNote(v.T("MetaQ serves, and takes over late messages"))
	}
	return v.Badge(ui.Good, "Moved").WithNote(v.T("The old broker is no longer needed"))
}

// importNotice says on the overview that there are imports.
func (v *view) importNotice() ui.Block {
	all, _ := v.Imports.Imports(v.caller) // the card shows the error
	if len(all) == 0 {
		return nil
	}
	var names []string
	for _, i := range all {
		names = append(names, i.Shard)
	}
	n := ui.Notice{
		Tone: ui.Neutral, Title: v.T("Being imported from RocketMQ: %s", strings.Join(names, ", ")),
		Actions: []ui.Link{v.Link("See the progress", at("nodes"))},
	}
	if slices.ContainsFunc(all, func(i importing.Import) bool { return i.Progress.Problem != "" }) {
		n.Tone, n.Text = ui.Warn, v.T("The importer reports a problem.")
	}
	return n
}
