package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/access"
)

var (
	decisions = map[string]kit.Phrase{admission.Allow: "Allow", admission.Deny: "Deny"}
	policies  = map[string]kit.Phrase{admission.Custom: "Custom", admission.Default: "Default"}
)

// ruleRow is a rule with its user.
type ruleRow struct {
	user string
	access.Rule
}

func (v *view) accessRules() (*ui.Page, error) {
	list, err := v.Access.Rules(v.caller, "")
	if err != nil {
		return nil, err
	}
	var rows []ruleRow
	for _, u := range list {
		for _, r := range u.Rules {
			if strings.Contains(strings.ToLower(u.User+" "+r.Resource+" "+names.ShownInText(r.Resource)), strings.ToLower(v.Param("q"))) {
				rows = append(rows, ruleRow{u.User, r})
			}
		}
	}
	t := v.Table("User", "Resource", "Decision", "Rights", "Client addresses", "Actions")
	t.Empty = v.Empty("There are no rules. A key may then use only what approved applications allow.", "metaq access rule set shop Topic:orders --actions pub", "q")
	for _, r := range kit.Paged(v.Kit, t, "page", kit.PageRows, rows) {
		decision := ui.Cell{Text: v.Named(decisions, r.Decision), Tone: ui.Good}
		if r.Decision == admission.Deny {
			decision.Tone = ui.Bad
		}
		if r.Dormant() {
			decision.Tone, decision.Note = ui.Warn, v.T("Not in force until it is set again")
		}
		t.Add(kit.Text(r.user), kit.Mono(names.ShownInText(r.Resource)).WithNote(v.Named(policies, r.Policy)), decision, kit.Text(strings.Join(r.Actions, ", ")), kit.Mono(strings.Join(r.Sources, ", ")),
			kit.Buttons(v.button(admission.ManageServices, "", "Edit", r.address("set")), v.button(admission.ManageServices, ui.Bad, "Delete", r.address("delete"))))
	}
	p := v.accessPage("Custom rules count first, then approved applications, then default rules. Among rules, the most specific resource decides.")
	if !v.Access.Enabled() {
		return p.Add(v.noUsers()), nil
	}
	p.Actions = []ui.Link{v.button(admission.ManageServices, ui.Accent, "Set rule", at("keys", "rules", "set"))}
	return p.Add(kit.Panel(v.Filters(v.Field("User or resource", "q", "")), t), v.why()), nil
}

// address returns the URL of an action on the rule.
func (r ruleRow) address(action string) string {
	resource := r.Resource // two rules may look alike, and a deletion must name one
	if action == "set" {
		resource = names.ShownInText(resource)
	}
	return kit.With(at("keys", "rules", action), "user", r.user, "policy", r.Policy, "resource", resource)
}

// why renders the form that asks which rule decides a request, and the answer to the submitted question.
func (v *view) why() ui.Block {
	form := ui.Form{Submit: v.Link("Check access", ""), Fields: []ui.Field{
		v.Field("User", "user", "").Needed(), v.Choice("Action", "action", "Pub", v.NamedOptions(nil, "Pub", "Sub", "Create", "Update", "Delete", "Get", "List")...),
		v.Field("Topic", "topic", ""), v.Field("Group", "group", ""), v.Field("Exchange", "exchange", ""), v.Field("Address", "from", ""),
	}}
	card := v.Card("May a user do this?", form)
	if v.Param("user") == "" {
		return card
	}
	e, err := v.Access.Why(v.caller, access.Question{User: v.Param("user"), Action: v.Param("action"), Topic: v.Param("topic"), Group: v.Param("group"), Exchange: v.Param("exchange"), From: v.Param("from")})
	if err != nil {
		card.Blocks = append(card.Blocks, v.errorBlock(err))
		return card
	}
	t := v.Table("Resource", "Action", "Result", "Reason")
	for _, s := range e.Steps {
		result := v.Badge(ui.Bad, "Refused")
		if s.Allowed {
			result = v.Badge(ui.Good, "Allowed")
		}
		t.Add(kit.Mono(names.ShownInText(s.Resource)), kit.Text(s.Action), result, kit.Text(v.withShownNames(s.Reason)))
	}
	t.Summary = strings.ReplaceAll(strings.Join(e.Notes, "; "), "`", "")
	card.Blocks = append(card.Blocks, t)
	return card
}

// words reads a field with commas or spaces between its values.
func (v *view) words(name string) []string {
	return strings.Fields(strings.NewReplacer(",", " ", "，", " ").Replace(v.Param(name)))
}

// storedRule returns the rule that the URL names, or else the defaults for a new rule.
func (v *view) storedRule() access.Rule {
	named := v.r.URL.Query()                               // the form may name another
	list, _ := v.Access.Rules(v.caller, named.Get("user")) // an unknown user is reported by the change
	for _, u := range list {
		for _, r := range u.Rules {
			if u.User == named.Get("user") && r.Policy == named.Get("policy") && slices.Contains([]string{r.Resource, names.ShownInText(r.Resource)}, named.Get("resource")) {
				return r
			}
		}
	}
	return access.Rule{Policy: admission.Custom, Decision: admission.Allow}
}

// replaceRule sets a rule, and then deletes the one that was being edited if that has another user, policy or resource.
func (v *view) replaceRule(old, rule access.Rule) error {
	user := v.r.URL.Query().Get("user")
	err := v.Access.PutRules(v.ctx, v.caller, v.Param("user"), []access.Rule{rule})
	same := user == v.Param("user") && old.Policy == cmp.Or(rule.Policy, admission.Custom) && names.ShownInText(old.Resource) == names.ShownInText(rule.Resource)
	if err != nil || old.Resource == "" || same || v.storedRule().Resource == "" {
		return err
	}
	return v.Access.DeleteRules(v.ctx, v.caller, user, old.Policy, old.Resource)
}

func (v *view) setAccessRule() (*action, error) {
	old := v.storedRule()
	rule := access.Rule{Policy: v.Param("policy"), Resource: v.Param("resource"), Actions: v.words("actions"), Sources: v.words("sources"), Decision: v.Param("decision")}
	return &action{
		title: v.T("Set rule"), back: at("keys", "rules"), undo: v.T("Delete the rule, or enter the old values again. The history shows them."),
		effect: v.T("Replaces the rule that you edit, and the user's rule with the same policy and resource. It counts at once, also on open connections."),
		fields: []ui.Field{
			v.Field("User", "user", "").Needed(),
			v.Field("Resource", "resource", "").Needed().WithHint(v.T("Such as Topic:orders, Group:billing, Topic:shop-*, Cluster:* or *.")),
			v.Field("Rights", "actions", strings.Join(old.Actions, ", ")).Needed().
				WithHint(v.T("Pub, Sub, Create, Update, Delete, Get, List or All, with commas. Consuming needs Sub on the topic and on the group.")),
			v.Choice("Decision", "decision", old.Decision, v.NamedOptions(decisions, admission.Allow, admission.Deny)...),
			v.Field("Client addresses", "sources", strings.Join(old.Sources, ", ")).WithHint(v.T("Such as 10.1.0.0/16, with commas. Empty means all.")),
			v.Choice("Policy", "policy", old.Policy, v.NamedOptions(policies, admission.Custom, admission.Default)...),
		},
		do: func() error { return v.replaceRule(old, rule) },
	}, nil
}

func (v *view) deleteAccessRule() (*action, error) {
	user, resource := v.Param("user"), v.Param("resource")
	if resource == "" { // which would select all rules
		return nil, errorOf(v.notFound())
	}
	return &action{
		title: v.T("Delete rule"), subject: user + " · " + names.ShownInText(resource), back: at("keys", "rules"), danger: true,
		effect: v.T("The user's other rules and approved applications decide from now on."), undo: v.T("Set the rule again. The history shows it."),
		do: func() error { return v.Access.DeleteRules(v.ctx, v.caller, user, v.Param("policy"), resource) },
	}, nil
}
