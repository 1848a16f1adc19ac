package console

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/browse"
)

// search looks for topics and groups by a part of their names, and for a message by its ID or key.
func (v *view) search() (*ui.Page, error) {
	all, err := v.Manage.Names(v.ctx, v.caller)
	if err != nil {
		return nil, err
	}
	q := v.Param("q")
	topics, groups := kit.Containing(all.Topics, names.StoredTopic(q)), kit.Containing(all.Groups, names.StoredGroup(q))
	p := &ui.Page{Title: v.T("Search"), Lead: ui.Clip(200, q)}
	if len(topics)+len(groups) > 0 {
		return p.Add(ui.Columns{v.Card("Topics", v.matches("topics", topics)), v.Card("Groups", v.matches("groups", groups))}), nil
	}
	found, err := v.Browse.FindIDOrKey(v.ctx, v.caller, q)
	byID := slices.DeleteFunc(slices.Clone(found.Items), func(m browse.Message) bool { return m.ID != q && hasKey(&m, q) })
	switch {
	case err != nil:
		return p.Add(v.fail(err)), nil
	case len(byID) > 0:
		return v.redirect(messageAt(browse.Original(byID).Ref))
	case len(found.Items) > 0:
		return v.redirect(kit.With(at("messages"), "key", q))
	}
	inBodies := v.Filters(v.topicField().Needed(), v.Field("Text in the body", "text", q))
	inBodies.URL = at("messages")
	remark := v.Note("No topic or group has such a name, and no message has such an ID or key. To search in bodies, name a topic.")
	return p.Add(v.nearNames(q), v.Card("Not found", remark, inBodies)), nil
}

// hasKey reports whether a message has each word of a key. Kafka's keys may have several.
func hasKey(m *browse.Message, key string) bool {
	return !slices.ContainsFunc(strings.Fields(key), func(word string) bool { return !slices.Contains(m.Keys, word) })
}

// nearNames offers the topic and the group that are most like a text, if there are any.
func (v *view) nearNames(text string) ui.Block {
	var facts ui.Facts
	if topic := v.nearest("topic", text); topic != "" {
		facts = append(facts, v.Fact("Topic", topicLink(topic)))
	}
	if group := v.nearest("group", text); group != "" {
		facts = append(facts, v.Fact("Group", groupLink(group)))
	}
	if facts == nil {
		return nil
	}
	return ui.Notice{Tone: ui.Accent, Title: v.T("Did you mean one of these?"), Facts: facts}
}

func (v *view) matches(list string, stored []string) *ui.Table {
	t := v.Table("Name")
	t.Empty = v.Empty("Nothing matches. Try a wider filter.", "")
	for _, name := range kit.Paged(v.Kit, t, list, kit.PageRows, stored) {
		t.Add(kit.Text(names.Shown(sectionKinds[list], name)).To(at(list, name)))
	}
	return t
}
