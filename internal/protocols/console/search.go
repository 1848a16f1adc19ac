package console

import (
	"slices"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// search looks for topics and groups by a part of their names, and for a message by its ID or key.
func (v *view) search() (*ui.Page, error) {
	names, err := v.Manage.Names(v.ctx, v.caller)
	if err != nil {
		return nil, err
	}
	q := v.Param("q")
	topics, groups := kit.Containing(names.Topics, q), kit.Containing(names.Groups, q)
	p := &ui.Page{Title: v.T("Search"), Lead: ui.Clip(200, q)}
	if len(topics)+len(groups) > 0 {
		return p.Add(ui.Columns{v.Card("Topics", v.matches("topics", topics)), v.Card("Groups", v.matches("groups", groups))}), nil
	}
	found, err := v.Manage.FindIDOrKey(v.ctx, v.caller, q)
	byID := slices.DeleteFunc(slices.Clone(found.Items), func(m manage.Message) bool { return m.ID != q && slices.Contains(m.Keys, q) })
	switch {
	case err != nil:
		return p.Add(v.fail(err)), nil
	case len(byID) > 0:
		return v.redirect(messageAt(manage.Original(byID).Ref))
	case len(found.Items) > 0:
		return v.redirect(kit.With(at("messages"), "key", q))
	}
	inBodies := v.Filters(v.topicField().Needed(), v.Field("Text in the body", "text", q))
	inBodies.URL = at("messages")
	return p.Add(v.Card("Not found", v.Note("No topic or group has such a name, and no message has such an ID or key. To search in bodies, name a topic."), inBodies)), nil
}

func (v *view) matches(list string, names []string) *ui.Table {
	t := v.Table("Name")
	t.Empty = v.Empty("Nothing matches. Try a wider filter.", "")
	for _, name := range kit.Paged(v.Kit, t, list, kit.PageRows, names) {
		t.Add(kit.Text(name).To(at(list, name)))
	}
	return t
}
