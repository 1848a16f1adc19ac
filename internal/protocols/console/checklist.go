package console

import (
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/checklist"
)

func (v *view) checklist() (*ui.Page, error) {
	list, err := v.Checklist.Check(v.ctx, v.caller)
	if err != nil {
		return nil, err
	}
	t := v.Table("Check", "Result", "Found", "Next step")
	for _, f := range kit.HighestFirst(list, func(f checklist.Finding) float64 { return map[string]float64{checklist.Fail: 1}[f.State] }) {
		result := v.Badge(ui.Good, "Passed")
		if f.State == checklist.Fail {
			result = v.Badge(ui.Bad, "Missed")
		}
		t.Add(kit.Mono(f.Check), result, kit.Prose(f.Found), kit.Prose(f.Do))
	}
	p := &ui.Page{Title: v.T("Checklist for production"), Lead: v.T("The manual has further points, which only you can check.")}
	return p.Add(kit.Panel(t)), nil
}
