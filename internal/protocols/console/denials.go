package console

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var (
	modeTitles = map[string]kit.Phrase{"false": "Authentication is off", "observe": "Authentication is observed", "true": "Authentication is required"}
	modeTexts  = map[string]kit.Phrase{
		"false":   "Classic clients send and consume without a key.",
		"observe": "Classic clients without a key or a right are still served, and are listed as refused clients.",
		"true":    "Every client needs a key, and a rule or an approved application.",
	}
	modeTones = map[string]ui.Tone{"false": ui.Warn, "observe": ui.Accent, "true": ui.Good}
)

// mode shows the setting require-authentication.
func (v *view) mode() ui.Block {
	a, err := v.Manage.Authentication(v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	n := ui.Notice{Tone: modeTones[a.Mode], Title: v.Named(modeTitles, a.Mode), Text: v.Named(modeTexts, a.Mode)}
	if a.Mode != "false" && !a.EnforceRules {
		n.Tone, n.Text = ui.Warn, v.T("The setting enforce-rules is false, so every valid key may do all that a rule could allow.")
	}
	if v.may(admission.Configure) {
		n.Actions = []ui.Link{v.Link("Change mode", at("keys", "mode"))}
	}
	return n
}

func (v *view) changeMode() (*action, error) {
	now, err := v.Manage.Authentication(v.caller)
	change := manage.AuthenticationChange{Mode: v.Param("mode"), Force: v.On("force")}
	return &action{
		title: v.T("Change mode"), back: at("keys", "denials"), danger: true, undo: v.T("Choose the old mode again."),
		effect:  v.T("Counts at once on all nodes. Observe first, and require authentication when no client would be refused."),
		preview: v.dependents(v.Queues.DependentsOfOpenAccess(v.caller, manage.Paging{})),
		fields: []ui.Field{
			v.Choice("Mode", "mode", now.Mode, v.NamedOptions(modeTitles, "false", "observe", "true")...), v.Toggle("Also if active clients will be refused, or bindings will stop", "force", false),
		},
		do: func() error { return v.Manage.SetAuthentication(v.ctx, v.caller, change) },
	}, err
}

func (v *view) denials() (*ui.Page, error) {
	list, err := v.Manage.Denials(v.ctx, v.caller)
	if err != nil {
		return nil, err
	}
	t := v.Table("When", "Client", "Result", "Requests", "Reason")
	t.Empty = v.Empty("No client has been refused, and none would have been.", "")
	if a, _ := v.Manage.Authentication(v.caller); a.Mode == "false" { // the notice shows an error
		t.Empty = v.Empty("Classic clients are not checked. This command lists them without refusing any.", "metaq access enable --observe")
	}
	for _, d := range kit.Paged(v.Kit, t, "page", kit.PageRows, list.Items) {
		result := v.Badge(ui.Warn, "Would be refused")
		if d.Enforced {
			result = v.Badge(ui.Bad, "Refused")
		}
		client := kit.Mono(d.Address)
		if d.Binding != "" {
			client = kit.Text(d.Binding).To(bindingAt(d.Binding))
		}
		t.Add(v.When(d.Last), client.WithNote(d.User), result.WithNote(d.Protocol), kit.Number(d.Count), kit.Prose(v.withShownNames(d.Reason)))
	}
	p := v.accessPage("The clients that were refused in the last day, or would have been. A restart or a new leader begins the list again.")
	p.Refresh = kit.Refresh
	return p.Add(v.missing(list.Missing, t), kit.Panel(t)), nil
}
