package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Setting is a server setting, under the name that the manual uses.
type Setting struct {
	Name, Value, Source, Default, Help, Range string
	Aliases                                   []string // RocketMQ's keys
	Choices                                   []string // empty: any text
	Changeable                                bool     // while the server runs
}

const overridden = "set over the network by "

func (v *view) settingHelp(s *Setting) string { return v.Lookup("setting/"+s.Name, s.Help) }

func (v *view) settingSource(s *Setting) string {
	if rest, ok := strings.CutPrefix(s.Source, overridden); ok {
		who, _, _ := strings.Cut(rest, " on ")
		return v.T("Changed by %s", who)
	}
	return v.Named(map[string]kit.Phrase{"default": "Default"}, s.Source)
}

// settings lists all settings, or the settings that match the search. Settings with non-default values come first.
func (v *view) settings() (*ui.Page, error) {
	q := strings.ToLower(v.Param("q"))
	all := slices.DeleteFunc(v.Settings(), func(s Setting) bool {
		return !strings.Contains(strings.ToLower(s.Name+" "+strings.Join(s.Aliases, " ")), q)
	})
	all = kit.HighestFirst(all, func(s Setting) float64 { return map[bool]float64{false: 1}[s.Source == "default"] })
	t := v.Table("Setting", "Value", "Default", "Meaning", "Actions")
	t.Empty = v.Empty("Nothing matches. Try a wider filter.", "")
	for _, s := range kit.Paged(v.Kit, t, "page", kit.PageRows, all) {
		change := v.buttonIf(s.Changeable && v.may(admission.Configure), "", "Edit", at("settings", s.Name, "edit"))
		t.Add(kit.Mono(s.Name).WithNote(strings.Join(s.Aliases, ", ")), kit.Mono(s.Value).WithNote(v.settingSource(&s)), kit.Mono(s.Default),
			kit.Prose(v.settingHelp(&s)), kit.Buttons(change))
	}
	p := &ui.Page{Title: v.T("Settings"), Lead: v.T("These are the values of the node that leads the control shard. RocketMQ's names are found too.")}
	p.Actions = []ui.Link{v.Link("Checklist for production", at("settings", "checklist"))}
	return p.Add(kit.Panel(v.Filters(v.Field("Name", "q", "")), t), v.shardSettings()), nil
}

// shardSettings lists the values that single shards have of their own.
func (v *view) shardSettings() ui.Block {
	all, err := v.Manage.Settings(v.ctx, v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	t := v.Table("Setting", "Shard", "Value")
	for _, s := range all {
		if name, shard, own := strings.Cut(s.Name, "@"); own {
			t.Add(kit.Mono(name), kit.Text(shard), kit.Mono(s.Value))
		}
	}
	if len(t.Rows) == 0 {
		return nil
	}
	return v.Card("Values of single shards", t)
}

func (v *view) setting(name string) Setting {
	all := v.Settings()
	if i := slices.IndexFunc(all, func(s Setting) bool { return s.Name == name }); i >= 0 {
		return all[i]
	}
	return Setting{}
}

func (v *view) editSetting() (*action, error) {
	s := v.setting(v.name())
	if !s.Changeable {
		return &action{}, errorOf(v.notFound())
	}
	field := v.Field("Value", "value", s.Value)
	if s.Choices != nil {
		field.Options = append(v.NamedOptions(nil, s.Choices...), v.Option("As configured", ""))
	}
	changes := map[string]string{s.Name: cmp.Or(v.Param("value"), "unset")}
	a := &action{
		title: v.T("Change setting"), subject: s.Name, back: kit.With(at("settings"), "q", s.Name),
		effect: v.T("Changes the setting on all nodes at once. The change outlasts restarts."), undo: v.T("Leave the value empty to return to the configured one."),
		preview: []ui.Block{kit.Panel(ui.Facts{v.Fact("Meaning", kit.Prose(v.settingHelp(&s))), v.Fact("Default", kit.Mono(s.Default)),
			v.Fact("Range", kit.Mono(strings.Replace(s.Range, " to ", " … ", 1)))})},
		fields: []ui.Field{field},
		do:     func() error { return v.Manage.ChangeSettings(v.ctx, v.caller, changes, false) },
	}
	switch {
	case s.Name == "require-authentication" && changes[s.Name] == "true":
		a.do = func() error {
			return v.Manage.SetAuthentication(v.ctx, v.caller, manage.AuthenticationChange{Mode: "true"})
		}
	case slices.Contains(retentionSettings, s.Name):
		a.danger, a.undo = true, v.T("Enter the old value again. What was deleted meanwhile does not come back.")
		a.fields = append(a.fields, v.Toggle("Delete what the new value does not keep", "discard", false).WithHint(v.T("Otherwise those messages are counted first.")))
		a.do = func() error { return v.changeRetention(changes) }
	}
	return a, nil
}

// retentionSettings decide what the server deletes.
var retentionSettings = []string{"retention-time", "retention-bytes", "retention-unconsumed", "group-absence-time"}

// changeRetention refuses a change that deletes messages, with their count, until the reader has agreed.
func (v *view) changeRetention(changes map[string]string) error {
	if v.isOn("discard") {
		return v.Manage.ChangeSettings(v.ctx, v.caller, changes, true)
	}
	losses, err := v.Manage.PlanSettings(v.ctx, v.caller, changes)
	if err != nil {
		return err
	}
	if len(losses) == 0 {
		return v.Manage.ChangeSettings(v.ctx, v.caller, changes, false)
	}
	var all, awaited int64
	for _, l := range losses {
		all, awaited = all+max(l.Deleted, l.Awaited), awaited+l.Awaited
	}
	return &refusal.Error{
		Reason: refusal.Conflict, Next: v.T("To go on, choose Yes below."),
		Text: v.T("This deletes about %s messages in %s topics. Somebody waits for %s of them.", kit.Count(all), kit.Count(len(losses)), kit.Count(awaited)),
	}
}
