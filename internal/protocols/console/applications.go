package console

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/approval"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var (
	resourceKinds     = map[string]phrase{"topic": "Topic", "group": "Consumer group", "producer": "Producer group", "subscription": "Subscription"}
	applicationStates = map[string]phrase{"pending": "In review", "approved": "Approved", "rejected": "Rejected", "ended": "Ended"}
	applicationTones  = map[string]ui.Tone{"pending": ui.Warn, "approved": ui.Good, "rejected": ui.Bad, "ended": ui.Neutral}
	environments      = map[string]phrase{
		"open":       "This environment is open: nothing needs an application, but one names an owner for alarms.",
		"trial":      "This is a trial environment: what nobody adopts expires.",
		"controlled": "This environment is controlled: topics and groups need an approved application.",
	}
)

func applicationAt(kind approval.Kind, name string) string {
	return at("applications", string(kind), name)
}

func (v *view) adoptButton(kind approval.Kind, name string) ui.Cell {
	if !v.Approval.MayAdopt(v.caller, kind, name) {
		return text("")
	}
	return buttons(v.link("Adopt", with(at("applications", "adopt"), "kind", string(kind), "name", name)))
}

// owner leads to the application for a topic or group, or offers to adopt it.
func (v *view) owner(kind approval.Kind, name string) ui.Cell {
	if owner := v.Approval.Owner(kind, name); owner != "" {
		return text(owner).To(applicationAt(kind, name))
	}
	return v.adoptButton(kind, name)
}

func (v *view) owns(kind approval.Kind, name string) bool {
	return v.caller.User != "" && v.Approval.Owner(kind, name) == v.caller.User
}

func (v *view) applicationState(a *approval.Application) ui.Cell {
	return ui.Cell{Text: v.named(applicationStates, string(a.State)), Tone: applicationTones[string(a.State)]}
}

func (v *view) applicationsPage() *ui.Page {
	return &ui.Page{
		Title: v.T("Applications"), Lead: v.named(environments, string(v.Approval.Environment().Mode)),
		Tabs:    []ui.Link{v.tab("Applications", at("applications")), v.tab("Without an owner", at("applications", "unowned"))},
		Actions: []ui.Link{v.button(admission.Apply, ui.Accent, "Apply", at("applications", "new"))},
	}
}

func (v *view) applicationQuery() approval.Query {
	return approval.Query{Kind: approval.Kind(v.param("kind")), State: approval.State(v.param("state")), Owner: v.param("owner"), Cursor: v.param("cursor"), Limit: pageRows}
}

func (v *view) resourceFilter(more ...string) ui.Field {
	return v.anyOf("Kind", "kind", resourceKinds, append([]string{"topic", "group", "producer"}, more...)...)
}

func (v *view) applications() (*ui.Page, error) {
	list, next, err := v.Approval.List(v.caller, v.applicationQuery())
	if err != nil {
		return nil, err
	}
	t := v.table("Name", "State", "Owner", "Purpose", "Ends")
	t.Empty = v.empty("Nobody has applied for anything yet.", "metaq apply topic orders --owner team-shop --purpose 'Orders of the shop' --rate 200", "kind", "state", "owner")
	for i := range list {
		a := &list[i]
		t.Add(text(a.Name).To(applicationAt(a.Kind, a.Name)).Noting(v.named(resourceKinds, string(a.Kind))), v.applicationState(a), text(a.Owner),
			text(ui.Clip(previewBytes, a.Purpose)), v.when(a.Expires))
	}
	form := v.filters(v.anyOf("State", "state", applicationStates, "pending", "approved", "rejected", "ended"), v.resourceFilter("subscription"), v.field("Owner", "owner", ""))
	return v.applicationsPage().Add(panel(form, v.continued(t, next, 0))), nil
}

func (v *view) unowned() (*ui.Page, error) {
	list, next, err := v.Approval.Unowned(v.caller, v.applicationQuery())
	if err != nil {
		return nil, err
	}
	t := v.table("Name", "Kind", "Ends", "Actions")
	t.Empty = v.empty("Everything has an owner. What is created by use appears here.", "", "kind")
	for _, r := range list {
		t.Add(text(r.Name).To(subjectAt(string(r.Kind), r.Name)), text(v.named(resourceKinds, string(r.Kind))), v.when(r.Expires), v.adoptButton(r.Kind, r.Name))
	}
	return v.applicationsPage().Add(panel(v.filters(v.resourceFilter()), v.continued(t, next, 0))), nil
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
	p := &ui.Page{Title: a.Name, Lead: v.named(resourceKinds, string(a.Kind)), Parent: v.link("Applications", at("applications"))}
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
		v.card("Review", ui.Facts{
			v.fact("State", state), v.fact("Applicant", text(a.Applicant)), v.fact("Reviewer", text(a.Reviewer)), v.fact("Comment", prose(a.Comment)),
			v.fact("Changed", text(stamp(a.Updated))), v.fact("Ends", text(stamp(a.Expires))), v.fact("Version", mono(a.Version)),
		}),
	}, v.usageCard(&a)), nil
}

// applicationActions are those that the caller may perform on an application in its state.
func (v *view) applicationActions(a *approval.Application) (links []ui.Link) {
	address, mayChange := applicationAt(a.Kind, a.Name), v.Approval.MayChange(v.caller, a)
	if closed := a.State == approval.Ended || a.State == approval.Rejected; mayChange || closed {
		form := at("applications", "new")
		if v.Approval.NeedsAdoption(a) {
			form = at("applications", "adopt")
		}
		links = append(links, v.button(admission.Apply, "", "Apply again", with(form, "kind", string(a.Kind), "name", a.Name)))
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
