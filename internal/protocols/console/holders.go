package console

import (
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// holders lists for whom retention leaves messages.
func (v *view) holders(list []manage.Holder) *ui.Table {
	t := v.Table("Topic", "Messages stay for", "Messages", "Size", "Absent for")
	t.Empty = v.Empty("Nobody waits for a stored message.", "metaq topic holders")
	for _, h := range kit.Paged(v.Kit, t, "holders", kit.CardRows, list) {
		absent := kit.Figure("")
		if h.AbsentMillis > 0 {
			absent = v.Age(h.AbsentMillis)
		}
		if h.Lapsed {
			absent = absent.WithNote(v.T("Holds no more"))
		}
		t.Add(topicName(h.Topic).To(v.existingAt("topic", h.Topic)), v.holder(&h), kit.Number(h.Messages), bytesOf(h.Bytes), absent)
	}
	return t
}

func (v *view) holder(h *manage.Holder) ui.Cell {
	group := kit.Text(names.ShownGroup(h.Name)).To(v.existingAt("group", h.Name))
	switch h.Kind {
	case sample.HeldByGroup:
		return group.WithNote(v.T("Group"))
	case sample.HeldByQueue:
		return group.WithNote(v.T("Queue"))
	case sample.HeldByBinding:
		return kit.Text(h.Name).WithNote(v.T("Binding"))
	case sample.HeldAsDeadLetters:
		return group.WithNote(v.T("Dead letters"))
	case sample.HeldByRetention:
		return kit.Text(v.T("The topic's own retention"))
	}
	return kit.Text(v.T("A first consumer"))
}
