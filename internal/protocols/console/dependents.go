package console

import (
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// dependents shows the bindings and dead-letter exchanges that a change of rights concerns, if there are any.
func (v *view) dependents(page manage.Page[queues.Dependent], err error) []ui.Block {
	if err != nil {
		return []ui.Block{v.errorBlock(err)}
	}
	if page.Total == 0 {
		return nil
	}
	t := v.Table("Made with the rights that end", "Source", "Destination", "Result")
	for _, d := range page.Items {
		name := kit.Text(d.Name).WithNote(v.T("Dead-letter exchange"))
		if d.Kind == queues.DependentBinding {
			name = kit.Text(d.Name).To(bindingAt(d.Name))
		}
		result := v.Badge(ui.Good, "Goes on")
		if d.Stops {
			result = v.Badge(ui.Bad, "Stops")
		}
		t.Add(name, kit.Text(d.From), kit.Text(d.To), result)
	}
	t.Summary = v.LeftOut(page.Total - len(page.Items))
	return []ui.Block{kit.Panel(t)}
}
