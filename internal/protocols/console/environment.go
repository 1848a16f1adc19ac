package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/approval"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var (
	environmentModes = map[string]phrase{approval.Open: "Open environment", approval.Trial: "Trial environment", approval.Controlled: "Controlled environment"}
	ruleOutcomes     = map[string]phrase{"review": "A reviewer decides", "refuse": "Refused"}
	ruleChecks       = map[string]phrase{
		"name": "The name matches a pattern", "owner-exists": "The owner is an active user", "manual": "Nothing passes without a reviewer",
		"adoption": "It is new, or has an owner", "quota": "Applications of one owner", "rate": "Messages per second", "message-bytes": "Bytes per message",
		"members": "Members", "queues": "Queues", "retention-hours": "Retention in hours", "broadcast-cost": "Broadcast deliveries per second",
	}
)

// environmentBadge names the environment in the frame of every page.
func (v *view) environmentBadge() ui.Environment {
	e := v.Approval.Environment()
	badge := ui.Environment{Name: e.Name, Label: v.T("Environment"), Production: e.IsProduction()}
	if badge.Production {
		badge.Label = v.T("Production")
	}
	return badge
}

func (v *view) environment() (*ui.Page, error) {
	e := v.Approval.Environment()
	days := func(n int) ui.Cell { return text(v.counted(int64(n), "%s day", "%s days")) }
	facts := ui.Facts{
		v.fact("Name", text(e.Name)), v.fact("Mode", text(v.named(environmentModes, e.Mode))), v.fact("Production", v.yesNo(e.IsProduction())),
		v.fact("Address in refusals", text(e.URL)), v.fact("An approval lasts", text(v.T("Without an end"))), v.fact("Warning before an end", days(e.WarnDays)),
	}
	if e.TermDays > 0 {
		facts[4].Value = days(e.TermDays)
	}
	if e.LimitPercent > 0 {
		facts = append(facts, v.fact("Limit, in percent of the declared rate", number(e.LimitPercent)))
	}
	if e.Mode == approval.Trial {
		facts = append(facts, v.fact("A trial lasts", days(e.TrialDays)))
	}
	t := v.table("Rule", "Check", "Kind", "Passes", "Otherwise", "Actions")
	t.Empty = v.empty("There are no rules, so applications are approved at once.", "")
	for i, r := range e.Rules {
		passes, remove := mono(r.Pattern), text("")
		if r.Max > 0 {
			passes = text(v.T("at most %s", count(r.Max)))
		}
		if v.may(admission.Configure) {
			remove = buttons(v.link("Remove", with(at("environment", "rules", "remove"), "rule", digits(i+1), "name", r.Name)))
		}
		t.Add(text(r.Name), text(v.named(ruleChecks, r.Check)), text(cmp.Or(v.named(resourceKinds, string(r.Kind)), v.T("All"))), passes.Noting(r.Hint),
			text(v.named(ruleOutcomes, r.Otherwise)), remove)
	}
	p := &ui.Page{Title: v.T("Environment"), Lead: v.named(environments, e.Mode), Actions: []ui.Link{v.button(admission.Configure, ui.Accent, "Edit", at("environment", "edit"))}}
	return p.Add(ui.Columns{v.card("Settings", facts), v.recentChanges("Recent changes", "environment", "")},
		v.card("Rules for applications", t).With(v.button(admission.Configure, "", "Add rule", at("environment", "rules", "new")))), nil
}

// admitEnvironmentChange comes before the checks of a form, so that nobody corrects input in vain.
func (v *view) admitEnvironmentChange() error {
	return v.Manage.Admit(v.caller, admission.Configure, admission.Cluster.Any())
}

func (v *view) editEnvironment() (*action, error) {
	if err := v.admitEnvironmentChange(); err != nil {
		return nil, err
	}
	old := v.Approval.Environment()
	e := old
	if v.r.Method == http.MethodPost {
		e.Name, e.Mode, e.URL, e.Production = v.param("name"), v.param("mode"), v.param("url"), v.flag("production")
		e.TrialDays, e.TermDays, e.WarnDays = int(v.whole("trial")), int(v.whole("term")), int(v.whole("warn"))
		e.LimitPercent = int(v.whole("limit"))
	}
	if e.Name == old.Mode && old.Name == old.Mode { // the default name follows the mode
		e.Name = ""
	}
	if e.Mode != old.Mode && v.param("confirm") != old.Name {
		v.reject("To change the mode, type the present name of the environment: %s", old.Name)
	}
	production := ""
	if old.Production != nil {
		production = strconv.FormatBool(*old.Production)
	}
	return &action{
		title: v.T("Edit"), subject: old.Name, back: at("environment"), undo: v.T("Set the old values again; the page Changes has them. What a trial has deleted stays deleted."),
		effect: v.T("A trial deletes the topics and groups that nobody adopts, existing ones too.") + " " +
			v.T("In a controlled environment, whatever is new needs an approval, and so do producer groups that are not connected now."),
		fields: []ui.Field{
			v.field("Name", "name", old.Name), v.choice("Mode", "mode", old.Mode, v.options(environmentModes, approval.Open, approval.Trial, approval.Controlled)...),
			v.choice("Production", "production", production, v.option("If it is controlled, or its name begins with prod", ""), v.option("Yes", "true"), v.option("No", "false")),
			v.field("Address in refusals", "url", old.URL).Hinting(v.T("Empty stands for the server's own address.")),
			v.numberField("Days that an approval lasts", "term", int64(old.TermDays)).Hinting(v.T("0 stands for no end.")),
			v.numberField("Days that a trial lasts", "trial", int64(old.TrialDays)), v.numberField("Days of warning before an end", "warn", int64(old.WarnDays)),
			v.numberField("Limit, in percent of the declared rate", "limit", int64(old.LimitPercent)).Hinting(v.T("For topics that are approved from now on. 0 stands for no limit.")),
			v.field("Confirmation", "confirm", "").Hinting(v.T("To change the mode, type the present name of the environment: %s", old.Name)),
		},
		do: func() error { return errorOf(v.Approval.SetEnvironment(v.ctx, v.caller, e)) },
	}, nil
}

func (v *view) addEnvironmentRule() (*action, error) {
	if err := v.admitEnvironmentChange(); err != nil {
		return nil, err
	}
	e := v.Approval.Environment()
	e.Rules = append(slices.Clone(e.Rules), approval.Rule{
		Name: v.param("name"), Check: v.param("check"), Kind: approval.Kind(v.param("kind")), Pattern: v.param("pattern"), Max: v.whole("max"),
		Otherwise: v.param("otherwise"), Hint: v.param("hint"),
	})
	return &action{
		title: v.T("Add rule"), subject: e.Name, back: at("environment"), undo: v.T("Remove the rule."),
		effect: v.T("Applications that do not pass the rule go to a reviewer, or are refused. What is approved stays so."),
		fields: []ui.Field{
			v.choice("Check", "check", "rate", v.options(ruleChecks, slices.Sorted(maps.Keys(ruleChecks))...)...), v.resourceFilter("subscription"),
			v.field("Limit", "max", "").As("number").Hinting(v.T("For a check of a number: the most that passes.")),
			v.field("Pattern", "pattern", "").Hinting(v.T("For the check of the name: a regular expression for all of it.")),
			v.choice("Otherwise", "otherwise", "review", v.options(ruleOutcomes, "review", "refuse")...),
			v.field("Name", "name", ""), v.field("Hint for the applicant", "hint", ""),
		},
		do: func() error { return errorOf(v.Approval.SetEnvironment(v.ctx, v.caller, e)) },
	}, nil
}

func (v *view) removeEnvironmentRule() (*action, error) {
	if err := v.admitEnvironmentChange(); err != nil {
		return nil, err
	}
	e, i := v.Approval.Environment(), int(v.whole("rule"))-1
	if i < 0 || i >= len(e.Rules) || e.Rules[i].Name != v.param("name") {
		return nil, v.conflict("The rules have changed, so nothing was removed.", "Go back and look at the current state.")
	}
	name := e.Rules[i].Name
	e.Rules = slices.Delete(slices.Clone(e.Rules), i, i+1)
	return &action{
		title: v.T("Remove"), subject: name, back: at("environment"), danger: true,
		effect: v.T("Applications no longer have to pass this rule."), undo: v.T("Add the rule again; the page Changes has it."),
		do: func() error { return errorOf(v.Approval.SetEnvironment(v.ctx, v.caller, e)) },
	}, nil
}
