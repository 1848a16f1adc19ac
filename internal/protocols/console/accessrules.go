package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/access"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var (
	decisions = map[string]phrase{admission.Allow: "Allow", admission.Deny: "Deny"}
	policies  = map[string]phrase{admission.Custom: "Custom", admission.Default: "Default"}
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
			if strings.Contains(strings.ToLower(u.User+" "+r.Resource), strings.ToLower(v.param("q"))) {
				rows = append(rows, ruleRow{u.User, r})
			}
		}
	}
	t := v.table("User", "Resource", "Decision", "Rights", "Client addresses", "Actions")
	t.Empty = v.empty("There are no rules. A key may then use only what approved applications allow.", "metaq access rule set shop Topic:orders --actions pub", "q")
	for _, r := range paged(v, t, "page", pageRows, rows) {
		decision := ui.Cell{Text: v.named(decisions, r.Decision), Tone: ui.Good}
		if r.Decision == admission.Deny {
			decision.Tone = ui.Bad
		}
		t.Add(text(r.user), mono(r.Resource).Noting(v.named(policies, r.Policy)), decision, text(strings.Join(r.Actions, ", ")), mono(strings.Join(r.Sources, ", ")),
			buttons(v.button(admission.ManageServices, "", "Edit", r.address("set")), v.button(admission.ManageServices, ui.Bad, "Delete", r.address("delete"))))
	}
	p := v.accessPage("Custom rules count first, then approved applications, then default rules. Among rules, the most specific resource decides.")
	if !v.Access.Enabled() {
		return p.Add(v.noUsers()), nil
	}
	p.Actions = []ui.Link{v.button(admission.ManageServices, ui.Accent, "Set rule", at("keys", "rules", "set"))}
	return p.Add(panel(v.filters(v.field("User or resource", "q", "")), t), v.why()), nil
}

// address is that of an action on the rule.
func (r ruleRow) address(action string) string {
	return with(at("keys", "rules", action), "user", r.user, "policy", r.Policy, "resource", r.Resource)
}

// why is a form that asks for the deciding rule, with the answer to the last question.
func (v *view) why() ui.Block {
	form := ui.Form{Submit: v.link("Check access", ""), Fields: []ui.Field{
		v.field("User", "user", "").Needed(), v.choice("Action", "action", "Pub", v.options(nil, "Pub", "Sub", "Create", "Update", "Delete", "Get", "List")...),
		v.field("Topic", "topic", ""), v.field("Group", "group", ""), v.field("Address", "from", ""),
	}}
	card := v.card("May a user do this?", form)
	if v.param("user") == "" {
		return card
	}
	e, err := v.Access.Why(v.caller, access.Question{User: v.param("user"), Action: v.param("action"), Topic: v.param("topic"), Group: v.param("group"), From: v.param("from")})
	if err != nil {
		card.Blocks = append(card.Blocks, v.trouble(err))
		return card
	}
	t := v.table("Resource", "Action", "Result", "Reason")
	for _, s := range e.Steps {
		result := v.badge(ui.Bad, "Refused")
		if s.Allowed {
			result = v.badge(ui.Good, "Allowed")
		}
		t.Add(mono(s.Resource), text(s.Action), result, text(s.Reason))
	}
	t.Summary = strings.ReplaceAll(strings.Join(e.Notes, "; "), "`", "")
	card.Blocks = append(card.Blocks, t)
	return card
}

// words reads a field with commas or spaces between its values.
func (v *view) words(name string) []string {
	return strings.Fields(strings.NewReplacer(",", " ", "，", " ").Replace(v.param(name)))
}

// storedRule is the rule that the address names, or else the preset of a new one.
func (v *view) storedRule() access.Rule {
	list, _ := v.Access.Rules(v.caller, v.param("user")) // an unknown user is reported by the change
	for _, u := range list {
		for _, r := range u.Rules {
			if u.User == v.param("user") && r.Policy == v.param("policy") && r.Resource == v.param("resource") {
				return r
			}
		}
	}
	return access.Rule{Policy: admission.Custom, Decision: admission.Allow}
}

func (v *view) setAccessRule() (*action, error) {
	old := v.storedRule()
	rule := access.Rule{Policy: v.param("policy"), Resource: v.param("resource"), Actions: v.words("actions"), Sources: v.words("sources"), Decision: v.param("decision")}
	return &action{
		title: v.T("Set rule"), back: at("keys", "rules"), undo: v.T("Delete the rule, or enter the old values again. The history shows them."),
		effect: v.T("Replaces the user's rule with the same policy and resource. It counts at once, also on open connections."),
		fields: []ui.Field{
			v.field("User", "user", "").Needed(),
			v.field("Resource", "resource", "").Needed().Hinting(v.T("Such as Topic:orders, Group:billing, Topic:shop-*, Cluster:* or *.")),
			v.field("Rights", "actions", strings.Join(old.Actions, ", ")).Needed().
				Hinting(v.T("Pub, Sub, Create, Update, Delete, Get, List or All, with commas. Consuming needs Sub on the topic and on the group.")),
			v.choice("Decision", "decision", old.Decision, v.options(decisions, admission.Allow, admission.Deny)...),
			v.field("Client addresses", "sources", strings.Join(old.Sources, ", ")).Hinting(v.T("Such as 10.1.0.0/16, with commas. Empty means all.")),
			v.choice("Policy", "policy", old.Policy, v.options(policies, admission.Custom, admission.Default)...),
		},
		do: func() error { return v.Access.PutRules(v.ctx, v.caller, v.param("user"), []access.Rule{rule}) },
	}, nil
}

func (v *view) deleteAccessRule() (*action, error) {
	user, resource := v.param("user"), v.param("resource")
	if resource == "" { // which would select all rules
		return nil, errorOf(v.notFound())
	}
	return &action{
		title: v.T("Delete rule"), subject: user + " · " + resource, back: at("keys", "rules"), danger: true,
		effect: v.T("The user's other rules and approved applications decide from now on."), undo: v.T("Set the rule again. The history shows it."),
		do: func() error { return v.Access.DeleteRules(v.ctx, v.caller, user, v.param("policy"), resource) },
	}, nil
}
