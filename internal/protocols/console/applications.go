package console

import (
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

var (
	resourceKinds     = map[string]kit.Phrase{"topic": "Topic", "group": "Consumer group", "producer": "Producer group", "subscription": "Subscription"}
	applicationStates = map[string]kit.Phrase{"pending": "In review", "approved": "Approved", "rejected": "Rejected", "ended": "Ended"}
	applicationTones  = map[string]ui.Tone{"pending": ui.Warn, "approved": ui.Good, "rejected": ui.Bad, "ended": ui.Neutral}
	environments      = map[string]kit.Phrase{
		"open":       "This environment is open: nothing needs an application, but one names an owner for alarms.",
		"trial":      "This is a trial environment: what nobody adopts expires.",
		"controlled": "This environment is controlled: topics and groups need an approved application.",
	}
)

func applicationAt(kind approval.Kind, name string) string {
	return at("applications", string(kind), name)
}

func applicationName(a *approval.Application) string { return names.Shown(string(a.Kind), a.Name) }

func (v *view) adoptButton(kind approval.Kind, name string) ui.Cell {
	if !v.Approval.MayAdopt(v.caller, kind, name) {
		return kit.Text("")
	}
	return kit.Buttons(v.Link("Adopt", kit.With(at("applications", "adopt"), "kind", string(kind), "name", names.Shown(string(kind), name))))
}

// owner returns a cell that links to the application for a topic or group, or offers to adopt the topic or group.
func (v *view) owner(kind approval.Kind, name string) ui.Cell {
	if owner := v.Approval.Owner(kind, name); owner != "" {
		return kit.Text(owner).To(applicationAt(kind, name))
	}
	return v.adoptButton(kind, name)
}

func (v *view) owns(kind approval.Kind, name string) bool {
	return v.caller.User != "" && v.Approval.Owner(kind, name) == v.caller.User
}

func (v *view) applicationState(a *approval.Application) ui.Cell {
	return ui.Cell{Text: v.Named(applicationStates, string(a.State)), Tone: applicationTones[string(a.State)]}
}

func (v *view) applicationsPage() *ui.Page {
	return &ui.Page{
		Title: v.T("Approvals"), Lead: v.Named(environments, string(v.Approval.Environment().Mode)),
		Tabs:    []ui.Link{v.Tab("Requested approvals", at("applications")), v.Tab("Without an owner", at("applications", "unowned"))},
		Actions: []ui.Link{v.button(admission.Apply, ui.Accent, "Request approval", at("applications", "new"))},
	}
}

func (v *view) applicationQuery() approval.Query {
	return approval.Query{Kind: approval.Kind(v.Param("kind")), State: approval.State(v.Param("state")), Owner: v.Param("owner"), Cursor: v.Param("cursor"), Limit: v.Rows(kit.PageRows)}
}

func (v *view) resourceFilter(more ...string) ui.Field {
	return v.AnyOf("Kind", "kind", resourceKinds, append([]string{"topic", "group", "producer"}, more...)...)
}

func (v *view) applications() (*ui.Page, error) {
	list, next, err := v.Approval.List(v.caller, v.applicationQuery())
	if err != nil {
		return nil, err
	}
	t := v.Table("Name", "State", "Owner", "Purpose", "Ends")
	t.Empty = v.Empty("Nobody has applied for anything yet.", "metaq apply topic orders --owner team-shop --purpose 'Orders of the shop' --rate 200", "kind", "state", "owner")
	for i := range list {
		a := &list[i]
		t.Add(kit.Text(applicationName(a)).To(applicationAt(a.Kind, a.Name)).WithNote(v.Named(resourceKinds, string(a.Kind))), v.applicationState(a), kit.Text(a.Owner),
			kit.Text(ui.Clip(previewBytes, a.Purpose)), v.When(a.Expires))
	}
	form := v.Filters(v.AnyOf("State", "state", applicationStates, "pending", "approved", "rejected", "ended"), v.resourceFilter("subscription"), v.Field("Owner", "owner", ""))
	return v.applicationsPage().Add(kit.Panel(form, v.Continued(t, next, 0))), nil
}

func (v *view) unowned() (*ui.Page, error) {
	list, next, err := v.Approval.Unowned(v.caller, v.applicationQuery())
	if err != nil {
		return nil, err
	}
	t := v.Table("Name", "Kind", "Ends", "Actions")
	t.Empty = v.Empty("Everything has an owner. What is created by use appears here.", "", "kind")
	for _, r := range list {
		t.Add(kit.Text(names.Shown(string(r.Kind), r.Name)).To(subjectAt(string(r.Kind), r.Name)), kit.Text(v.Named(resourceKinds, string(r.Kind))), v.When(r.Expires), v.adoptButton(r.Kind, r.Name))
	}
	return v.applicationsPage().Add(kit.Panel(v.Filters(v.resourceFilter()), v.Continued(t, next, 0))), nil
}

func (v *view) chosenApplication() (approval.Application, error) {
	return v.Approval.Get(v.caller, approval.Kind(v.r.PathValue("kind")), v.name())
}

func (v *view) application() (*ui.Page, error) {
	a, err := v.chosenApplication()
	if err != nil {
		return nil, err
	}
	address := applicationAt(a.Kind, a.Name)
	p := &ui.Page{Title: applicationName(&a), Lead: v.Named(resourceKinds, string(a.Kind)), Parent: v.Link("Approvals", at("applications"))}
	p.Actions = v.applicationActions(&a)
	if a.AwaitsRights() {
		p.Add(ui.Notice{
			Tone: ui.Warn, Title: v.T("The rights are withheld"), Actions: []ui.Link{v.button(admission.Review, ui.Accent, "Approve", address+"/approve")},
			Text: v.T("It was taken over without a review. Once authentication is required, the services of its owner can use it only if an operator approves."),
		})
	}
	state := v.applicationState(&a)
	if a.State == approval.Approved && a.Decision == approval.Rejected {
		state.Note = v.T("The last change was rejected.")
	}
	return p.Add(v.reviewBlocks(&a)...).Add(ui.Columns{
		v.requestCard(&a),
		v.Card("Review", ui.Facts{
			v.Fact("State", state), v.Fact("Applicant", kit.Text(a.Applicant)), v.Fact("Reviewer", kit.Text(a.Reviewer)), v.Fact("Comment", kit.Prose(a.Comment)),
			v.Fact("Changed", kit.Text(kit.Stamp(a.Updated))), v.Fact("Ends", kit.Text(kit.Stamp(a.Expires))), v.Fact("Version", kit.Mono(a.Version)),
		}),
	}, v.usageCard(&a)), nil
}

// applicationActions returns links to the actions that the caller may perform on an application in its current state.
func (v *view) applicationActions(a *approval.Application) (links []ui.Link) {
	address, mayChange := applicationAt(a.Kind, a.Name), v.Approval.MayChange(v.caller, a)
	if closed := a.State == approval.Ended || a.State == approval.Rejected; mayChange || closed {
		form := at("applications", "new")
		if v.Approval.NeedsAdoption(a) {
			form = at("applications", "adopt")
		}
		links = append(links, v.button(admission.Apply, "", "Request approval again", kit.With(form, "kind", string(a.Kind), "name", applicationName(a))))
	}
	end := v.button(admission.Apply, ui.Bad, "End application", address+"/end")
	switch {
	case !mayChange:
	case a.State == approval.Pending && v.may(admission.Review):
		links = append(links, v.button(admission.Review, ui.Bad, "Reject", address+"/reject"), v.button(admission.Review, ui.Accent, "Approve", address+"/approve"))
	case a.State == approval.Pending:
		links = append(links, end)
	case a.State == approval.Ended:
		links = append(links, v.button(admission.Apply, ui.Accent, "Renew", address+"/renew"))
	case a.State == approval.Approved:
		links = append(links, v.button(admission.Apply, "", "Renew", address+"/renew"), v.button(admission.Apply, "", "Transfer", address+"/transfer"), end)
	}
	return links
}
