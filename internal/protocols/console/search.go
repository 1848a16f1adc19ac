package console

import (
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// search looks for topics and groups by a part of their names, and for a message by its offset ID.
func (v *view) search() (*ui.Page, error) {
	names, err := v.Manage.Names(v.ctx, v.caller)
	if err != nil {
		return nil, err
	}
	q := v.param("q")
	topics, groups := containing(names.Topics, q), containing(names.Groups, q)
	p := &ui.Page{Title: v.T("Search"), Lead: ui.Clip(200, q)}
	if len(topics)+len(groups) > 0 {
		return p.Add(ui.Columns{v.card("Topics", v.matches("topics", topics)), v.card("Groups", v.matches("groups", groups))}), nil
	}
	m, err := v.Manage.FindMessage(v.ctx, v.caller, q, "")
	if err == nil {
		return v.redirect(messageAt(m.Ref))
	}
	if refusal.Of(err).Reason != refusal.NoMessage { // a shard that did not answer may have it
		return p.Add(v.fail(err)), nil
	}
	byID := v.filters(v.field("Topic", "topic", "").Needed(), v.field("Message ID", "id", q))
	byID.URL = at("messages")
	return p.Add(v.card("Not found", v.note("No topic or group has such a name. To find a message by the ID that its producer gave it, name its topic."), byID)), nil
}

func (v *view) matches(list string, names []string) *ui.Table {
	t := v.table("Name")
	t.Empty = v.empty("Nothing matches. Try a wider filter.", "")
	for _, name := range paged(v, t, list, pageRows, names) {
		t.Add(text(name).To(at(list, name)))
	}
	return t
}
